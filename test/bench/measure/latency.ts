/** Measures the latency of fast requests while other requests block the event loop. */

import { seededRandom } from '../../../src/tools/herd/statistics/random.js'
import { percentile } from '../../../src/tools/herd/statistics/statistics.js'
import { type Arrival, countFailures, generateArrivals, latenciesMs } from '../arrivals.js'
import type { Bench } from '../bench.js'
import type { App } from '../candidates.js'
import { offerLoad, sendRequests } from '../load.js'
import { putBehindNginx } from '../nginx.js'
import type { Server } from '../results.js'
import { headlineServers, latencyPercentiles, latencyRoutes, type Route } from '../scenarios.js'

/** At this rate, the slow requests keep one of the four workers busy. */
const perSecond = 200
const slowShare = 0.1

/** All servers get the same arrivals in a round. */
function arrivalsOf(round: number, seconds: number): Arrival[] {
  const random = seededRandom(round + 1)
  return generateArrivals([{ perSecond, seconds }], random, () =>
    random() < slowShare ? 'GET /slow' : 'GET /',
  )
}

export function measureLatency(bench: Bench): Promise<void> {
  return measureRoutes(bench, Object.values(latencyRoutes))
}

/** Only the route and the servers of the README's table. */
export function measureTailLatency(bench: Bench): Promise<void> {
  return measureRoutes(bench, [{ ...latencyRoutes.fourWorkers, servers: headlineServers }])
}

async function measureRoutes(bench: Bench, routes: readonly Route[]): Promise<void> {
  const { rounds, seconds, settleSeconds } = bench.plan.latency
  const settle = ({ server, port }: App) =>
    bench.attempt(server, () => offerLoad(port, arrivalsOf(rounds, settleSeconds)))
  const measure = async ({ port }: App, round: number) => {
    const outcomes = await offerLoad(port, arrivalsOf(round, seconds))
    const latencies = latenciesMs(outcomes.filter(({ request }) => request === 'GET /'))
    const percentiles = latencyPercentiles.map((p) => [`p${p}Ms`, percentile(latencies, p / 100)])
    return { ...Object.fromEntries(percentiles), failed: countFailures(outcomes) }
  }
  const warmUp = async ({ ports }: App) => {
    const count = (1_000 * bench.plan.warmUpSeconds) / ports.length
    for (const port of ports) await sendRequests(port, count, 16)
  }

  // The routes share the apps, each time behind a new nginx.
  const start = (server: Server) => bench.startApp(server, { file: 'express.mjs', workers: 4 })
  const allServers = [...new Set(routes.flatMap(({ servers }) => servers))]
  await bench.withApps(allServers, start, async (apps) => {
    for (const app of apps) await bench.attempt(app.server, () => warmUp(app))
    for (const { title, nginxWorkers, servers } of routes) {
      const startFront = async (server: Server) => {
        const app = {
          ...(apps.find((each) => each.server === server) as App),
          stop: async () => {},
        }
        return nginxWorkers === 0 ? app : putBehindNginx(app, nginxWorkers)
      }
      const running = apps.map(({ server }) => server).filter((server) => servers.includes(server))
      await bench.withApps(running, startFront, async (fronts) => {
        await Promise.all(fronts.map(settle))
        // One at a time, because servers that wait for the same CPU cores delay each other.
        for (let round = 0; round < rounds; round++)
          await bench.measureInTurns(title, round, fronts, (app) => measure(app, round))
      })
    }
  })
}
