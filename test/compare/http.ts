/**
 * Benchmarks HTTP with and without keep-alive: latency while some requests block, and throughput
 * under wrk and ab.
 */

import type { BenchOptions } from './arguments.js'
import {
  ab,
  connectionCloseFlags,
  latenciesOf,
  measureKeepAlive,
  NewConnectionClient,
  poissonLoad,
  wrk,
} from './clients.js'
import { type Measurements, runComparison } from './comparison.js'
import { cpuTimeUs, type RunningServer, standardCandidates } from './servers.js'

const requestsPerSecond = 300
/** The fraction of requests that block their process. */
const slowFraction = 0.1

export async function benchHttp(options: BenchOptions): Promise<void> {
  const { seconds, warmUpSeconds } = options
  const client = new NewConnectionClient('http')
  try {
    await runComparison(options, {
      title: '8 kids x 1 slot, 300 requests/s, 10 % block 50 ms',
      candidates: standardCandidates(options, { protocol: 'http', kids: 8, slots: 1 }),
      warmUp: (server) => client.warmUp(server, warmUpSeconds),
      async measure(server: RunningServer, round) {
        const freshLatencies = latenciesOf(
          await client.generateLoad(
            server,
            poissonLoad(requestsPerSecond, slowFraction),
            seconds,
            round,
          ),
        )
        return {
          ...withPrefix('new', freshLatencies),
          ...withPrefix(
            'kept',
            await measureKeepAlive(server, {
              rate: requestsPerSecond,
              slow: slowFraction,
              seconds,
              settle: 1,
            }),
          ),
        }
      },
    })
    for (const slots of [8, 1]) {
      await runComparison(options, {
        title: `4 kids x ${slots} slots, 32 clients in a closed loop`,
        candidates: standardCandidates(options, { protocol: 'http', kids: 4, slots }),
        async warmUp(server) {
          await wrk(server, warmUpSeconds)
          await wrk(server, warmUpSeconds, connectionCloseFlags)
        },
        async measure(server: RunningServer, round) {
          const figures: Record<string, number> = {}
          for (const [name, load, flags] of [
            ['ab', ab, []],
            ['ab -k', ab, ['-k']],
            ['wrk, new', wrk, connectionCloseFlags],
            ['wrk, kept', wrk, []],
          ] as const) {
            const before = cpuTimeUs(server)
            const { perSecond, failed } = await load(server, seconds, flags)
            const after = cpuTimeUs(server)
            figures[`${name}: requests/s`] = perSecond
            figures[`${name}: us of CPU, parent`] =
              (after.parent - before.parent) / perSecond / seconds
            figures[`${name}: us of CPU, all`] = (after.all - before.all) / perSecond / seconds
            figures[`${name}: failed`] = failed
          }
          const backgroundLoad = wrk(server, seconds)
          const newcomerLatencies = latenciesOf(
            await client.generateLoad(server, poissonLoad(20), seconds, round),
          )
          await backgroundLoad
          return { ...figures, ...withPrefix('new beside kept', newcomerLatencies) }
        },
      })
    }
  } finally {
    await client.stop()
  }
}

function withPrefix(prefix: string, figures: Measurements): Measurements {
  return Object.fromEntries(
    Object.entries(figures).map(([name, value]) => [`${prefix}: ${name}`, value]),
  )
}
