/** Measures what clients notice when the only process of an app is restarted. */

import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import { seededRandom } from '../../../src/tools/herd/statistics/random.js'
import { withTimeout } from '../../support/harness/processes.js'
import { type Arrival, describeFailures, generateArrivals } from '../arrivals.js'
import type { Bench } from '../bench.js'
import type { App } from '../candidates.js'
import { offerLoad, sendRequests } from '../load.js'
import { slowRequest, summarizeRestart } from '../restart-figures.js'
import type { Figures, Server } from '../results.js'
import { type RestartScene, restartRate, restartScenes, restartServers } from '../scenarios.js'

const file = 'graceful.mjs'
/** The load runs for this long before the restart, and again after it. */
const marginMs = 1_000
/** The slow request begins this long before the restart, so that the app has received it. */
const slowLeadMs = 100
/** Limits the restart and each request. It is long, so that a wait does not count as a failure. */
const timeoutMs = 30_000

export async function measureRestarts(bench: Bench): Promise<void> {
  const { rounds, slowSeconds } = bench.plan.restarts
  const env = { SLOW_MS: `${1_000 * slowSeconds}` }
  const start = (server: Server) =>
    bench.startApp(server, { file, workers: 1, isOneCopy: true, env })
  for (const scene of Object.values(restartScenes)) {
    const measure = (app: App) => measureScene(bench, app, scene)
    for (let round = 0; round < rounds; round++)
      await bench.measureFresh(scene.title, round, restartServers, start, measure)
  }
}

async function measureScene(bench: Bench, app: App, scene: RestartScene): Promise<Figures> {
  // The first request of a process is slow, and has nothing to do with the restart.
  await sendRequests(app.port, 1, 1)
  const idleClients = Array.from({ length: scene.idleClients }, () =>
    connect(app.port, '127.0.0.1').on('error', () => {}),
  )
  try {
    await Promise.all(idleClients.map(sendKeepAliveRequest))
    return await restartUnderLoad(bench, app, generateSceneArrivals(scene))
  } finally {
    for (const socket of idleClients) socket.destroy()
  }
}

async function sendKeepAliveRequest(socket: Socket): Promise<void> {
  socket.write('GET / HTTP/1.1\r\nHost: bench\r\n\r\n')
  await withTimeout(once(socket, 'data'), 'the response to a keep-alive client')
}

/** Enough for the longest restart. */
function generateSceneArrivals({ hasSlowRequest }: RestartScene): Arrival[] {
  const seconds = (timeoutMs + 2 * marginMs) / 1_000
  const arrivals = generateArrivals([{ perSecond: restartRate, seconds }], seededRandom(1))
  if (hasSlowRequest) arrivals.push({ dueAt: marginMs - slowLeadMs, request: slowRequest })
  return arrivals.sort((a, b) => a.dueAt - b.dueAt)
}

async function restartUnderLoad(
  bench: Bench,
  app: App,
  arrivals: readonly Arrival[],
): Promise<Figures> {
  const loadEnd = new AbortController()
  const restart = async () => {
    await sleep(marginMs)
    const output = await app.deploy(file, AbortSignal.timeout(timeoutMs))
    if (output !== '') bench.log(output.trimEnd())
    // `pm2 restart` returns before the app listens.
    await sendRequests(app.port, 1, 1)
    await sleep(marginMs)
  }
  const [outcomes] = await Promise.all([
    offerLoad(app.port, arrivals, { timeoutMs, signal: loadEnd.signal }),
    restart().finally(() => loadEnd.abort()),
  ])
  const failures = describeFailures(outcomes)
  if (failures !== '') bench.log(failures)
  return summarizeRestart(outcomes, marginMs)
}
