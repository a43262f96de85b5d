/**
 * Generates probes: random requests from the HTTP grammar, most of them mutated. A seed always
 * yields the same probe.
 */

import { randomFrom } from '../../src/tools/herd/statistics/random.js'
import { between, oneOf, type Random } from '../faults/words.js'
import { changed } from './changes.js'
import { request } from './grammar.js'
import type { Probe } from './probe.js'

/** Generates `count` probes from consecutive seeds. */
export function generate(seed: number, count: number): Probe[] {
  return Array.from({ length: count }, (_, i) => probeOf(seed + i))
}

function probeOf(seed: number): Probe {
  const random = randomFrom(seed)
  let text = ''
  for (let left = oneOf(random, [1, 1, 1, 2, 3]); left > 0; left--) text += request(random)
  const changes = oneOf(random, [0, 0, 1, 1, 2, 3])
  for (let left = changes; left > 0; left--) text = changed(random, text)
  const source = changes === 0 ? 'lawful' : 'changed'
  return { source, name: `--seed ${seed} --count 1`, parts: cut(random, text) }
}

/** Splits some probes into parts that are sent separately. */
function cut(random: Random, text: string): Buffer[] {
  const parts: Buffer[] = []
  let rest = Buffer.from(text, 'latin1')
  for (let cuts = oneOf(random, [0, 0, 0, 1, 2]); cuts > 0 && rest.length > 1; cuts--) {
    const at = between(random, 1, rest.length - 1)
    parts.push(rest.subarray(0, at))
    rest = rest.subarray(at)
  }
  return [...parts, rest]
}
