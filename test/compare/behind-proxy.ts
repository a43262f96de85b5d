/**
 * Benchmarks an unmodified app behind a keep-alive reverse proxy: with requests that block, and
 * while its processes are replaced.
 */

import { placeOf } from '../clients/tcp.js'
import { pass } from '../harness/processes.js'
import { Clients } from '../outside/clients.js'
import type { Arguments } from './arguments.js'
import { again, askKept, closing, wrk } from './clients.js'
import { type Contestant, hold } from './contest.js'
import { type ProxyName, startProxy } from './proxies.js'
import type { Running } from './servers.js'
import { type Up, unchanged } from './unchanged.js'

/** If one request in ten blocks, this rate keeps one of the four processes busy with those. */
const rate = 200
/**
 * Initial time that is not measured, in which preforkd adapts the number of keep-alive connections.
 */
const settle = 5
/** The number of reloads per round. Each takes about two seconds. */
const times = 5
const between = 3_000

/** A server behind a proxy. */
interface Served {
  readonly app: Up
  readonly front: Running
  stop(): Promise<void>
}

function contestantsBehind(
  proxy: ProxyName,
  starts: ReturnType<typeof unchanged>,
  workers?: number,
): Contestant<Served>[] {
  return Object.entries(starts).map(([name, startApp]) => ({
    name,
    async start() {
      const app = await startApp()
      try {
        const front = await startProxy(proxy, app.ports, workers)
        return { app, front, stop: () => front.stop().finally(app.stop) }
      } catch (error) {
        await app.stop()
        throw error
      }
    },
  }))
}

export async function behindProxy(given: Arguments): Promise<void> {
  const { seconds, warmUp } = given
  const starts = unchanged(given)
  // Each nginx worker has its own pool of keep-alive connections.
  for (const workers of [1, 4]) {
    await hold(given, {
      title: `${given.app} behind nginx with ${workers} workers, ${rate} requests/s`,
      contestants: contestantsBehind('nginx', starts, workers),
      warmUp: ({ front }) => wrk(front, warmUp),
      async measure({ app, front }) {
        const figures: Record<string, number> = {}
        for (const slow of [0, 0.1]) {
          const found = await askKept(front, { rate, slow, seconds, settle })
          for (const [name, value] of Object.entries(found))
            figures[`${100 * slow} % block 50 ms: ${name}`] = value
        }
        const direct = { port: app.ports[0] as number }
        for (const [name, served, flags] of [
          ['requests/s', front, []],
          ['without nginx, new connections: requests/s', direct, closing],
        ] as const) {
          await wrk(served, again, flags)
          figures[name] = (await wrk(served, seconds, flags)).perSecond
        }
        return figures
      },
    })
  }
}

export async function reloads(given: Arguments): Promise<void> {
  const all = Object.entries(unchanged(given))
  const starts = Object.fromEntries(all.filter(([name]) => /preforkd|cluster|pm2/.test(name)))
  for (const proxy of ['nginx', 'haproxy'] as const) {
    await hold(given, {
      title: `POST requests to ${given.app} behind ${proxy}`,
      contestants: contestantsBehind(proxy, starts),
      async measure({ app: { reload, endOne }, front }) {
        const figures: Record<string, number> = {}
        for (const [name, act] of [
          [`${times} reloads`, reload],
          [`${times} processes told to end`, endOne],
        ] as const) {
          const plan = { rate: 100, seconds: 120, keeps: true, posts: 1 }
          const clients = new Clients({ to: [placeOf(front.port)], ...plan })
          for (let i = 0; i < times; i++) {
            await pass(between)
            await act?.()
          }
          await pass(between)
          await clients.end()
          const { sent, answered } = clients.ledger.sums
          figures[`${name}: requests`] = sent
          figures[`${name}: lost`] = sent - answered
        }
        return figures
      },
    })
  }
}
