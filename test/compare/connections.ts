/**
 * Benchmarks new TCP connections: latency while some of them block their process, and maximum
 * throughput.
 */

import type { Arguments } from './arguments.js'
import { atRate, closedLoop, latenciesOf, NewConnections } from './clients.js'
import { hold } from './contest.js'
import { cpuOf, type Running, usualContestants } from './servers.js'

/** A short load before each measurement that is not counted. */
const settle = 0.3

const scenes = [
  ['8 kids x 1 slot, 300/s, 10 % block 50 ms', 8, 1, atRate(300, 0.1)],
  ['4 kids x 8 slots, 300/s, 20 % block 50 ms', 4, 8, atRate(300, 0.2)],
  ['4 kids x 1 slot, 32 clients in a closed loop', 4, 1, closedLoop],
  ['4 kids x 8 slots, 32 clients in a closed loop', 4, 8, closedLoop],
] as const

export async function connections(given: Arguments): Promise<void> {
  const client = new NewConnections('tcp')
  try {
    for (const [title, kids, slots, load] of scenes) {
      await hold(given, {
        title,
        contestants: usualContestants(given, { protocol: 'tcp', kids, slots }),
        warmUp: (server) => client.warmUp(server, given.warmUp),
        async measure(server: Running, round) {
          await client.make(server, load, settle, round)
          const before = cpuOf(server)
          const result = await client.make(server, load, given.seconds, round)
          const after = cpuOf(server)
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
