/**
 * `npm run suite -- operators [--seed N] [--count N] [--steps N] [--jobs N] [CHECKOUT]`: runs seeded
 * sequences of deploys and commands against the model, with this build or another. The sequences
 * have consecutive seeds. `--replay SEQUENCE`, which may be repeated, runs those instead.
 */

import { randomInt } from 'node:crypto'
import { availableParallelism } from 'node:os'
import { resolve } from 'node:path'
import { parseArgs } from 'node:util'
import { cliPathOf, currentCheckout } from '../../integration/release/releases.js'
import { generateSequence } from './generate.js'
import { runSequence } from './run-sequence.js'
import { formatSequence, parseSequence } from './sequence.js'

const { values, positionals } = parseArgs({
  options: {
    seed: { type: 'string', default: `${randomInt(1, 1e6)}` },
    count: { type: 'string', default: '100' },
    steps: { type: 'string', default: '8' },
    jobs: { type: 'string', default: `${2 * availableParallelism()}` },
    replay: { type: 'string', multiple: true },
  },
  allowPositionals: true,
})

function readInteger(flag: 'seed' | 'count' | 'steps' | 'jobs'): number {
  if (!/^[1-9]\d*$/.test(values[flag])) throw new Error(`--${flag} must be a positive integer`)
  return Number(values[flag])
}

const cliPath = cliPathOf(resolve(positionals[0] ?? currentCheckout))
const queue =
  values.replay?.map((text) => ({ label: 'replay', sequence: parseSequence(text) })) ??
  Array.from({ length: readInteger('count') }, (_, index) => {
    const seed = readInteger('seed') + index
    return { label: `seed ${seed}`, sequence: generateSequence(seed, readInteger('steps')) }
  })
const totalCount = queue.length
let passedCount = 0

// Daemons would outlive this process, so the running sequences must get to their cleanup.
for (const name of ['SIGINT', 'SIGTERM']) process.on(name, () => queue.splice(0))

async function runQueue(): Promise<void> {
  for (let next = queue.shift(); next !== undefined; next = queue.shift()) {
    const failure = await runSequence(next.sequence, cliPath)
    console.log(`${failure ? 'FAILED' : 'ok'} ${next.label}: ${formatSequence(next.sequence)}`)
    if (failure === undefined) passedCount++
    else {
      const replay = ['npm run suite -- operators --replay', `'${failure.replay}'`, ...positionals]
      console.log(`${failure.transcript}\n${failure.problem}\n${replay.join(' ')}\n`)
    }
  }
}

await Promise.all(Array.from({ length: readInteger('jobs') }, runQueue))
console.log(`${passedCount} of ${totalCount} sequences passed in ${Math.round(process.uptime())} s`)
if (passedCount < totalCount) process.exitCode = 1
