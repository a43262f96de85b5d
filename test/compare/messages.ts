/** Benchmarks messaging between a parent program and its kids. */

import { fork } from 'node:child_process'
import { once } from 'node:events'
import { percentile } from '../../src/tools/herd/statistics/statistics.js'
import { withTimeout } from '../harness/processes.js'
import type { BenchOptions } from './arguments.js'
import { runComparison } from './comparison.js'
import { siblingPath } from './servers.js'

const kidCount = 4

interface MessageStats {
  readonly perSecond: number
  readonly lost: number
  /** The round-trip time of each request, in microseconds. */
  readonly times: readonly number[]
}

/** Starts served/messages.mjs and its kids. */
async function start(kind: string, dist: string) {
  const program = fork(siblingPath('./served/messages.mjs'), [kind, dist, `${kidCount}`], {
    execArgv: [],
  })
  await withTimeout(once(program, 'message'), `${kind} to start`)
  return {
    async measure(seconds: number): Promise<MessageStats> {
      const answer = once(program, 'message')
      program.send(seconds * 1_000)
      return (await withTimeout(answer, 'the figures', (2 * seconds + 60) * 1_000))[0]
    },
    async stop() {
      const exit = once(program, 'exit')
      program.disconnect()
      await exit
    },
  }
}

export function benchMessages(options: BenchOptions): Promise<void> {
  const kinds = { preforkd: 'preforkd', 'node:cluster, round-robin': 'rr', SCHED_NONE: 'none' }
  return runComparison(options, {
    title: `messages of ${kidCount} kids, and questions one after another`,
    candidates: Object.entries(kinds).map(([name, kind]) => ({
      name,
      start: () => start(kind, options.dist),
    })),
    warmUp: (program) => program.measure(options.warmUpSeconds / 10),
    async measure(program) {
      const { perSecond, lost, times } = await program.measure(options.seconds)
      return {
        'messages/s': perSecond,
        lost,
        'question and answer: p50 us': percentile(times, 0.5),
      }
    },
  })
}
