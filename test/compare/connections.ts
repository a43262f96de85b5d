/**
 * Benchmarks new TCP connections: latency while some of them block their process, and maximum
 * throughput.
 */

import type { BenchOptions } from './arguments.js'
import { closedLoop, latenciesOf, NewConnectionClient, poissonLoad } from './clients.js'
import { runComparison } from './comparison.js'
import { cpuTimeUs, type RunningServer, standardCandidates } from './servers.js'

/** A short load before each measurement that is not counted. */
const settleSeconds = 0.3

const scenarios = [
  ['8 kids x 1 slot, 300/s, 10 % block 50 ms', 8, 1, poissonLoad(300, 0.1)],
  ['4 kids x 8 slots, 300/s, 20 % block 50 ms', 4, 8, poissonLoad(300, 0.2)],
  ['4 kids x 1 slot, 32 clients in a closed loop', 4, 1, closedLoop],
  ['4 kids x 8 slots, 32 clients in a closed loop', 4, 8, closedLoop],
] as const

export async function benchConnections(options: BenchOptions): Promise<void> {
  const client = new NewConnectionClient('tcp')
  try {
    for (const [title, kids, slots, load] of scenarios) {
      await runComparison(options, {
        title,
        candidates: standardCandidates(options, { protocol: 'tcp', kids, slots }),
        warmUp: (server) => client.warmUp(server, options.warmUpSeconds),
        async measure(server: RunningServer, round) {
          await client.generateLoad(server, load, settleSeconds, round)
          const before = cpuTimeUs(server)
          const result = await client.generateLoad(server, load, options.seconds, round)
          const after = cpuTimeUs(server)
          const { answered, seconds } = result
          return {
            'connections/s': answered / seconds,
            ...latenciesOf(result),
            'us of CPU, parent': (after.parent - before.parent) / answered,
            'us of CPU, all': (after.all - before.all) / answered,
          }
        },
      })
    }
  } finally {
    await client.stop()
  }
}
