/**
 * `npm run suite -- overlaps [--seed N] [--count N] [--jobs N]`: checks that two copies of an app
 * never run at once. The sequences have consecutive seeds, which fix their steps but not the races.
 */

import { randomInt } from 'node:crypto'
import { availableParallelism } from 'node:os'
import { parseArgs } from 'node:util'
import { runSequence, type SequenceResult } from './sequence.js'

const { values } = parseArgs({
  options: {
    seed: { type: 'string', default: `${randomInt(1, 1e6)}` },
    count: { type: 'string', default: '100' },
    jobs: { type: 'string', default: `${2 * availableParallelism()}` },
  },
})

function readInteger(flag: keyof typeof values): number {
  if (!/^[1-9]\d*$/.test(values[flag])) throw new Error(`--${flag} must be a positive integer`)
  return Number(values[flag])
}

const seeds = Array.from(
  { length: readInteger('count') },
  (_, index) => readInteger('seed') + index,
)
const results: SequenceResult[] = []

// The new parent of an upgrade would outlive this process, so running sequences get their cleanup.
for (const name of ['SIGINT', 'SIGTERM']) process.on(name, () => seeds.splice(0))

async function runQueue(): Promise<void> {
  for (let seed = seeds.shift(); seed !== undefined; seed = seeds.shift()) {
    const result = await runSequence(seed)
    results.push(result)
    console.log(`${result.problem ? 'FAILED' : 'ok'} seed ${seed}: ${result.steps}`)
    if (result.problem) console.log(result.problem)
  }
}

await Promise.all(Array.from({ length: readInteger('jobs') }, runQueue))
const sumOf = (field: 'copyCount' | 'stepsInWait'): number =>
  results.reduce((sum, result) => sum + result[field], 0)
const passedCount = results.filter(({ problem }) => problem === undefined).length
console.log(
  `${passedCount} of ${values.count} sequences passed in ${Math.round(process.uptime())} s, with ${sumOf('copyCount')} copies, and ${sumOf('stepsInWait')} steps during a wait`,
)
if (passedCount < readInteger('count')) process.exitCode = 1
