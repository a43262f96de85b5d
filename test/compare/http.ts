/**
 * Benchmarks HTTP with and without keep-alive: latency while some requests block, and throughput
 * under wrk and ab.
 */

import type { Arguments } from './arguments.js'
import { ab, askKept, atRate, closing, latenciesOf, NewConnections, wrk } from './clients.js'
import { type Figures, hold } from './contest.js'
import { cpuOf, type Running, usualContestants } from './servers.js'

const rate = 300
/** The fraction of requests that block their process. */
const slow = 0.1

export async function http(given: Arguments): Promise<void> {
  const { seconds, warmUp } = given
  const client = new NewConnections('http')
  try {
    await hold(given, {
      title: '8 kids x 1 slot, 300 requests/s, 10 % block 50 ms',
      contestants: usualContestants(given, { protocol: 'http', kids: 8, slots: 1 }),
      warmUp: (server) => client.warmUp(server, warmUp),
      async measure(server: Running, round) {
        const fresh = latenciesOf(await client.make(server, atRate(rate, slow), seconds, round))
        return {
          ...named('new', fresh),
          ...named('kept', await askKept(server, { rate, slow, seconds, settle: 1 })),
        }
      },
    })
    for (const slots of [8, 1]) {
      await hold(given, {
        title: `4 kids x ${slots} slots, 32 clients in a closed loop`,
        contestants: usualContestants(given, { protocol: 'http', kids: 4, slots }),
        async warmUp(server) {
          await wrk(server, warmUp)
          await wrk(server, warmUp, closing)
        },
        async measure(server: Running, round) {
          const figures: Record<string, number> = {}
          for (const [name, load, flags] of [
            ['ab', ab, []],
            ['ab -k', ab, ['-k']],
            ['wrk, new', wrk, closing],
            ['wrk, kept', wrk, []],
          ] as const) {
            const before = cpuOf(server)
            const { perSecond, failed } = await load(server, seconds, flags)
            const after = cpuOf(server)
            figures[`${name}: requests/s`] = perSecond
            figures[`${name}: us of CPU, parent`] =
              (after.parent - before.parent) / perSecond / seconds
            figures[`${name}: us of CPU, all`] = (after.all - before.all) / perSecond / seconds
            figures[`${name}: failed`] = failed
          }
          const beside = wrk(server, seconds)
          const newcomers = latenciesOf(await client.make(server, atRate(20), seconds, round))
          await beside
          return { ...figures, ...named('new beside kept', newcomers) }
        },
      })
    }
  } finally {
    await client.stop()
  }
}

function named(what: string, figures: Figures): Figures {
  return Object.fromEntries(
    Object.entries(figures).map(([name, value]) => [`${what}: ${name}`, value]),
  )
}
