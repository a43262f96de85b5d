/**
 * Generates probes: random requests from the HTTP grammar, most of them mutated. A seed always
 * yields the same probe.
 */

import { seededRandom } from '../../../src/tools/herd/statistics/random.js'
import { oneOf, type Random, randomInt } from '../faults/random-lines.js'
import { randomRequest } from './grammar.js'
import { mutate } from './mutations.js'
import type { Probe } from './probe.js'

/** Generates `count` probes from consecutive seeds. */
export function generateProbes(seed: number, count: number): Probe[] {
  return Array.from({ length: count }, (_, i) => probeFromSeed(seed + i))
}

function probeFromSeed(seed: number): Probe {
  const random = seededRandom(seed)
  let text = ''
  for (let requestsLeft = oneOf(random, [1, 1, 1, 2, 3]); requestsLeft > 0; requestsLeft--)
    text += randomRequest(random)
  const mutationCount = oneOf(random, [0, 0, 1, 1, 2, 3])
  for (let mutationsLeft = mutationCount; mutationsLeft > 0; mutationsLeft--)
    text = mutate(random, text)
  const source = mutationCount === 0 ? 'lawful' : 'changed'
  return { source, name: `--seed ${seed} --count 1`, parts: splitIntoParts(random, text) }
}

/** Splits some probes into parts that are sent separately. */
function splitIntoParts(random: Random, text: string): Buffer[] {
  const parts: Buffer[] = []
  let rest = Buffer.from(text, 'latin1')
  for (let cutsLeft = oneOf(random, [0, 0, 0, 1, 2]); cutsLeft > 0 && rest.length > 1; cutsLeft--) {
    const cutIndex = randomInt(random, 1, rest.length - 1)
    parts.push(rest.subarray(0, cutIndex))
    rest = rest.subarray(cutIndex)
  }
  return [...parts, rest]
}
