/** Measures the latency of fast requests while other requests block the event loop. */

import { availableParallelism } from 'node:os'
import { seededRandom } from '../../../src/tools/herd/statistics/random.js'
import { percentile } from '../../../src/tools/herd/statistics/statistics.js'
import {
  type Arrival,
  countFailures,
  generateArrivals,
  latenciesMs,
  type Outcome,
} from '../arrivals.js'
import type { Bench } from '../bench.js'
import type { App } from '../candidates.js'
import { offerLoad, sendRequests } from '../load.js'
import { putBehindNginx } from '../nginx.js'
import type { Figures, Server } from '../results.js'
import {
  allLatencyRoutes,
  delayedAfterMs,
  latencyPercentiles,
  mainLatencyRoutes,
  queryWaitMs,
  type Route,
  roundsScenario,
} from '../scenarios.js'
import { startProgram, stopProgram } from '../servers.js'

/** At this rate, the slow requests keep one of the four workers busy. */
const perSecond = 200
const slowShare = 0.1

/** All servers get the same arrivals in a round. */
function arrivalsOf({ waitMs = queryWaitMs }: Route, round: number, seconds: number): Arrival[] {
  const random = seededRandom(round + 1)
  return generateArrivals([{ perSecond, seconds }], random, () =>
    random() < slowShare ? `GET /slow/${waitMs}` : `GET /fast/${waitMs}`,
  )
}

function summarize({ waitMs = queryWaitMs }: Route, outcomes: readonly Outcome[]): Figures {
  const latencies = latenciesMs(outcomes.filter(({ request }) => request.includes('/fast/')))
  const percentiles = latencyPercentiles.map((p) => [`p${p}Ms`, percentile(latencies, p / 100)])
  return {
    ...Object.fromEntries(percentiles),
    delayedShare: latencies.filter((ms) => ms > waitMs + delayedAfterMs).length / latencies.length,
    failed: countFailures(outcomes),
  }
}

/**
 * The percentiles are those of all rounds together. That of one round jumps between the fast and
 * the delayed requests, and so would a median of rounds.
 */
async function measureRoute(bench: Bench, route: Route, apps: readonly App[]): Promise<void> {
  const { rounds, seconds } = bench.plan.latency
  const roundCount = mainLatencyRoutes.includes(route)
    ? rounds
    : Math.max(1, Math.floor(rounds / 2))
  const allOutcomes = new Map<App, Outcome[]>(apps.map((app) => [app, []]))
  // One at a time, because servers that wait for the same CPU cores delay each other.
  for (let round = 0; round < roundCount; round++) {
    await bench.measureInTurns(roundsScenario(route), round, apps, async (app) => {
      const outcomes = await offerLoad(app.port, arrivalsOf(route, round, seconds))
      allOutcomes.get(app)?.push(...outcomes)
      return summarize(route, outcomes)
    })
  }
  await bench.measureInTurns(route.title, 0, apps, async (app) =>
    summarize(route, allOutcomes.get(app) ?? []),
  )
}

function occupyAllCores() {
  const spin = () => startProgram(['sh', '-c', 'while :; do :; done'])
  return Array.from({ length: availableParallelism() }, spin)
}

export async function measureLatency(bench: Bench): Promise<void> {
  const { rounds, settleSeconds } = bench.plan.latency
  const settle = (route: Route, { server, port }: App) =>
    bench.attempt(server, () => offerLoad(port, arrivalsOf(route, rounds, settleSeconds)))
  const warmUp = async ({ ports }: App) => {
    const count = (1_000 * bench.plan.warmUpSeconds) / ports.length
    for (const port of ports) await sendRequests(port, count, 16)
  }

  // The routes share the apps, each time behind a new nginx.
  const start = (server: Server) =>
    bench.startApp(server, { file: 'wait-and-block.mjs', workers: 4 })
  const allServers = [...new Set(allLatencyRoutes.flatMap(({ servers }) => servers))]
  await bench.withApps(allServers, start, async (apps) => {
    for (const app of apps) await bench.attempt(app.server, () => warmUp(app))
    for (const route of allLatencyRoutes) {
      const { nginxWorkers, servers } = route
      const startFront = async (server: Server) => {
        const app = {
          ...(apps.find((each) => each.server === server) as App),
          stop: async () => {},
        }
        return nginxWorkers === 0 ? app : putBehindNginx(app, nginxWorkers)
      }
      const running = apps.map(({ server }) => server).filter((server) => servers.includes(server))
      await bench.withApps(running, startFront, async (fronts) => {
        const spinners = route.quietRoute === undefined ? [] : occupyAllCores()
        try {
          await Promise.all(fronts.map((front) => settle(route, front)))
          await measureRoute(bench, route, fronts)
        } finally {
          for (const spinner of spinners) await stopProgram(spinner)
        }
      })
    }
  })
}
