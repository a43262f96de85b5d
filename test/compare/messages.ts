/** Benchmarks messaging between a parent program and its kids. */

import { fork } from 'node:child_process'
import { once } from 'node:events'
import { percentile } from '../../src/tools/herd/statistics/statistics.js'
import { within } from '../harness/processes.js'
import type { Arguments } from './arguments.js'
import { hold } from './contest.js'
import { beside } from './servers.js'

const kids = 4

interface Found {
  readonly perSecond: number
  readonly lost: number
  /** The round-trip time of each request, in microseconds. */
  readonly times: readonly number[]
}

/** Starts served/messages.mjs and its kids. */
async function start(kind: string, dist: string) {
  const program = fork(beside('./served/messages.mjs'), [kind, dist, `${kids}`], { execArgv: [] })
  await within(once(program, 'message'), `${kind} to start`)
  return {
    async measure(seconds: number): Promise<Found> {
      const answer = once(program, 'message')
      program.send(seconds * 1_000)
      return (await within(answer, 'the figures', (2 * seconds + 60) * 1_000))[0]
    },
    async stop() {
      const exit = once(program, 'exit')
      program.disconnect()
      await exit
    },
  }
}

export function messages(given: Arguments): Promise<void> {
  const kinds = { preforkd: 'preforkd', 'node:cluster, round-robin': 'rr', SCHED_NONE: 'none' }
  return hold(given, {
    title: `messages of ${kids} kids, and questions one after another`,
    contestants: Object.entries(kinds).map(([name, kind]) => ({
      name,
      start: () => start(kind, given.dist),
    })),
    warmUp: (program) => program.measure(given.warmUp / 10),
    async measure(program) {
      const { perSecond, lost, times } = await program.measure(given.seconds)
      return {
        'messages/s': perSecond,
        lost,
        'question and answer: p50 us': percentile(times, 0.5),
      }
    },
  })
}
