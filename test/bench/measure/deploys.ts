/** Counts the requests that fail while a release is deployed. */

import { setTimeout as sleep } from 'node:timers/promises'
import { seededRandom } from '../../../src/tools/herd/statistics/random.js'
import { countFailures, describeFailures, generateArrivals } from '../arrivals.js'
import type { Bench } from '../bench.js'
import type { App } from '../candidates.js'
import { offerLoad } from '../load.js'
import { putBehindNginx } from '../nginx.js'
import type { Figures, Server } from '../results.js'
import { deployServers, releases } from '../scenarios.js'

const perSecond = 200
/** The old release serves for this long before the reload. */
const leadSeconds = 1

export async function measureDeploys(bench: Bench): Promise<void> {
  const start = async (server: Server) =>
    putBehindNginx(await bench.startApp(server, { file: 'hello.mjs', workers: 4 }), 1)
  for (const release of Object.values(releases)) {
    const rounds = release === releases.errors ? bench.plan.deploys.rounds : 1
    const measure = (app: App) => deploy(bench, app, release.file)
    for (let round = 0; round < rounds; round++)
      await bench.measureFresh(release.title, round, deployServers, start, measure)
  }
}

async function deploy(bench: Bench, app: App, file: string): Promise<Figures> {
  const seconds = leadSeconds + bench.plan.deploys.seconds
  // nginx would hide some failures of a GET by retrying it.
  const arrivals = generateArrivals([{ perSecond, seconds }], seededRandom(1), () => 'POST /')
  const load = offerLoad(app.port, arrivals)
  await sleep(1_000 * leadSeconds)
  const loadEnd = new AbortController()
  const [outcomes, output] = await Promise.all([
    load.finally(() => loadEnd.abort()),
    app.deploy(file, loadEnd.signal),
  ])
  for (const text of [output.trimEnd(), describeFailures(outcomes)])
    if (text !== '') bench.log(text)

  const counted = outcomes.filter(({ dueAt }) => dueAt >= 1_000 * leadSeconds)
  const lastSecond = counted.slice(-perSecond)
  const shareWith = (text: string) =>
    lastSecond.filter(({ servedAt, response }) => servedAt !== undefined && response.includes(text))
      .length / lastSecond.length
  return {
    sent: counted.length,
    failed: countFailures(counted),
    lastOldShare: shareWith('hello world'),
    lastNewShare: shareWith('new release'),
    lastFailedShare: countFailures(lastSecond) / lastSecond.length,
  }
}
