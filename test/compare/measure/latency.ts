/** Measures the latency of fast requests while other requests block the event loop. */

import { seededRandom } from '../../../src/tools/herd/statistics/random.js'
import { percentile } from '../../../src/tools/herd/statistics/statistics.js'
import { countFailures, generateArrivals, latenciesMs } from '../arrivals.js'
import type { Bench } from '../bench.js'
import type { App } from '../candidates.js'
import { offerLoad, sendRequests } from '../load.js'
import { putBehindNginx } from '../nginx.js'
import type { Server } from '../results.js'
import { latencyPercentiles, latencyRoutes } from '../scenarios.js'

/** At this rate, the slow requests keep one of the four workers busy. */
const perSecond = 200
const slowShare = 0.1
/** More servers at a time would have to wait for one of two CPU cores. */
const maxAtOnce = 3

export async function measureLatency(bench: Bench): Promise<void> {
  const { seconds, settleSeconds } = bench.plan.latency
  const random = seededRandom(1)
  const arrivals = generateArrivals(
    [{ perSecond, seconds: settleSeconds + seconds }],
    random,
    () => (random() < slowShare ? 'GET /slow' : 'GET /'),
  )
  const measure = async ({ port }: App) => {
    const outcomes = await offerLoad(port, arrivals)
    const counted = outcomes.filter(({ dueAt }) => dueAt >= 1_000 * settleSeconds)
    const latencies = latenciesMs(counted.filter(({ request }) => request === 'GET /'))
    const percentiles = latencyPercentiles.map((p) => [`p${p}Ms`, percentile(latencies, p / 100)])
    return { ...Object.fromEntries(percentiles), failed: countFailures(counted) }
  }
  const warmUp = async ({ ports }: App) => {
    const count = (1_000 * bench.plan.warmUpSeconds) / ports.length
    for (const port of ports) await sendRequests(port, count, 16)
  }

  // The routes share the apps, each time behind a new nginx.
  const start = (server: Server) => bench.startApp(server, { file: 'express.mjs', workers: 4 })
  await bench.withApps(latencyRoutes.oneWorker.servers, start, async (apps) => {
    for (const app of apps) await bench.attempt(app.server, () => warmUp(app))
    for (const { title, nginxWorkers, servers } of Object.values(latencyRoutes)) {
      const startFront = async (server: Server) => {
        const app = {
          ...(apps.find((each) => each.server === server) as App),
          stop: async () => {},
        }
        return nginxWorkers === 0 ? app : putBehindNginx(app, nginxWorkers)
      }
      const running = apps.map(({ server }) => server).filter((server) => servers.includes(server))
      await bench.withApps(running, startFront, async (fronts) => {
        for (let first = 0; first < fronts.length; first += maxAtOnce)
          await bench.measureSideBySide(title, fronts.slice(first, first + maxAtOnce), measure)
      })
    }
  })
}
