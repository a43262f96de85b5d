/** Measures goodput when the offered load exceeds the capacity and clients hang up. */

import { setTimeout as sleep } from 'node:timers/promises'
import { seededRandom } from '../../../src/tools/herd/statistics/random.js'
import { generateArrivals } from '../arrivals.js'
import type { Bench } from '../bench.js'
import type { App } from '../candidates.js'
import { offerLoad, sendRequests } from '../load.js'
import { putBehindNginx } from '../nginx.js'
import type { Server } from '../results.js'
import { autoscalingPools, overloadRoutes, type Route, spikeScenario } from '../scenarios.js'
import { evaluateSpike } from '../spike.js'

const workers = 2
/** under-pressure samples once per second, and must forget the warm-up. */
const cooldownMs = 1_200

/** Each spike needs new servers, because one that has collapsed has minutes of work queued. */
export async function measureOverload(bench: Bench): Promise<void> {
  const capacity = await measureCapacityWithRetry(bench)
  const { rounds, loads, seconds, settleSeconds } = bench.plan.overload
  // Loads up to the capacity leave no backlog, so they share their servers with the next load.
  const firstSpike = loads.findIndex((load) => load > 1)
  const loadGroups = [
    loads.slice(0, firstSpike + 1),
    ...loads.slice(firstSpike + 1).map((load) => [load]),
  ]

  const offerSpike = async (route: Route, load: number, round: number, apps: readonly App[]) => {
    const recoverySeconds = load < 1 ? 0 : bench.plan.overload.recoverySeconds
    const phases = [
      { perSecond: load * capacity, seconds },
      { perSecond: 0.5 * capacity, seconds: recoverySeconds },
    ]
    const arrivals = generateArrivals(phases, seededRandom(round + 1))
    const spike = { capacity, seconds, settleSeconds, recoverySeconds }
    await bench.measureSideBySide(
      spikeScenario(route, load),
      apps,
      async ({ port }) => evaluateSpike(spike, await offerLoad(port, arrivals)),
      round,
    )
  }
  for (const route of Object.values(overloadRoutes).flatMap(isolateAutoscalingPools)) {
    for (let round = 0; round < rounds; round++) {
      for (const group of round === 0 ? loadGroups : [loads.slice(-1)]) {
        await withWarmPages(bench, route, async (apps) => {
          await sleep(cooldownMs)
          for (const load of group) await offerSpike(route, load, round, apps)
        })
      }
    }
  }
}

/** A growing pool needs the CPUs to start its kids, which would starve the other servers. */
function isolateAutoscalingPools(route: Route): Route[] {
  const fixed = route.servers.filter((server) => !autoscalingPools.includes(server))
  const growing = route.servers.filter((server) => autoscalingPools.includes(server))
  return [fixed, ...growing.map((server) => [server])].map((servers) => ({ ...route, servers }))
}

function withWarmPages(
  bench: Bench,
  route: Route,
  use: (apps: readonly App[]) => Promise<void>,
): Promise<void> {
  const start = async (server: Server) => {
    const app = await startPage(bench, server)
    return route.nginxWorkers === 0 ? app : putBehindNginx(app, route.nginxWorkers)
  }
  return bench.withApps(route.servers, start, async (apps) => {
    await Promise.all(apps.map((app) => bench.attempt(app.server, () => warmUp(app))))
    await use(apps)
  })
}

/** A whole benchmark depends on this figure, so it gets a second try. */
function measureCapacityWithRetry(bench: Bench): Promise<number> {
  return measureCapacity(bench).catch((error) => {
    bench.recordFailure(error, 'cluster-rr')
    return measureCapacity(bench)
  })
}

function startPage(bench: Bench, server: Server): Promise<App> {
  const file = server === 'fastify' ? 'page-fastify.mjs' : 'page-http.mjs'
  return bench.startApp(server, { file, httpHandler: 'page-handler.mjs', workers })
}

function warmUp({ port }: App): Promise<number> {
  return sendRequests(port, 10 * workers, 2 * workers)
}

/** The requests per second of node:cluster, with enough clients to keep every worker busy. */
async function measureCapacity(bench: Bench): Promise<number> {
  const app = await startPage(bench, 'cluster-rr')
  try {
    await warmUp(app)
    const perSecond = await sendRequests(app.port, 80 * bench.plan.warmUpSeconds, 12)
    bench.samples.push({
      scenario: 'capacity',
      server: app.server,
      round: 0,
      figures: { perSecond },
    })
    return perSecond
  } finally {
    await app.stop()
  }
}
