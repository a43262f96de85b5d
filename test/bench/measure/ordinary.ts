/** Measures what a request costs in an app that queries, waits and logs, below saturation. */

import { readFileSync, truncateSync } from 'node:fs'
import { readVoluntarySwitches } from '../../../src/system/processes/scheduling-counters.js'
import { seededRandom } from '../../../src/tools/herd/statistics/random.js'
import { percentile } from '../../../src/tools/herd/statistics/statistics.js'
import { freePorts } from '../../support/harness/addresses.js'
import { waitUntil } from '../../support/harness/processes.js'
import { describeFailures, generateArrivals, latenciesMs } from '../arrivals.js'
import type { Bench } from '../bench.js'
import type { App } from '../candidates.js'
import { offerLoad, sendRequests } from '../load.js'
import { putBehindNginx } from '../nginx.js'
import { cpuMs } from '../process-costs.js'
import type { Figures, Server } from '../results.js'
import { ordinaryRates, ordinaryServers, rateScenario } from '../scenarios.js'
import { startProgram, stopProgram } from '../servers.js'

/** @throws Error unless every request is served and logged */
async function measureLoad(
  app: App,
  perSecond: number,
  seconds: number,
  seed: number,
): Promise<Figures> {
  const arrivals = generateArrivals([{ perSecond, seconds }], seededRandom(seed))
  const [supervisor = 0] = app.pids()
  truncateSync(app.outputFile)
  const cpuBeforeUs = app.cpuTimeUs()
  const supervisorBeforeMs = cpuMs([supervisor])
  const switchesBefore = readVoluntarySwitches(supervisor)
  const outcomes = await offerLoad(app.port, arrivals)
  const failures = describeFailures(outcomes)
  if (failures !== '') throw new Error(`requests have failed: ${failures}`)
  const countLines = () => readFileSync(app.outputFile, 'latin1').split('responseTime').length - 1
  await waitUntil(() => countLines() >= arrivals.length, 'a log line for each request')
  return {
    cpuUs: (app.cpuTimeUs() - cpuBeforeUs) / arrivals.length,
    supervisorUs: (1_000 * (cpuMs([supervisor]) - supervisorBeforeMs)) / arrivals.length,
    wakeups: (readVoluntarySwitches(supervisor) - switchesBefore) / arrivals.length,
    p50Ms: percentile(latenciesMs(outcomes), 0.5),
    p99Ms: percentile(latenciesMs(outcomes), 0.99),
  }
}

async function measureRate(bench: Bench, apps: readonly App[], perSecond: number): Promise<void> {
  const { warmUpSeconds, rounds, seconds } = bench.plan.ordinary
  // At the same rate, because V8 optimizes again when the load changes.
  for (const app of apps)
    await bench.attempt(app.server, () => measureLoad(app, perSecond, warmUpSeconds, rounds))
  for (let round = 0; round < rounds; round++) {
    await bench.measureInTurns(rateScenario(perSecond), round, apps, async (app) => {
      // Not counted, because nginx has closed its connections since the last turn.
      await measureLoad(app, perSecond, 1, rounds)
      return measureLoad(app, perSecond, seconds, round)
    })
  }
}

export async function measureOrdinary(bench: Bench): Promise<void> {
  const port = await freePorts()
  const redisFlags = ['--bind', '127.0.0.1', '--port', `${port}`, '--save', '']
  const redis = startProgram(['redis-server', ...redisFlags])
  const env = { REDIS_PORT: `${port}` }
  const spec = { file: 'ordinary.mjs', workers: 2, env, logsToFile: true }
  const start = async (server: Server) => putBehindNginx(await bench.startApp(server, spec), 1)
  try {
    await redis.waitUntilListening(port)
    await bench.withApps(ordinaryServers, start, async (apps) => {
      // A cold app cannot keep up with the high rate.
      for (const app of apps)
        await bench.attempt(app.server, () => sendRequests(app.port, 3_000, 32))
      for (const perSecond of Object.values(ordinaryRates))
        await measureRate(bench, apps, perSecond)
    })
  } finally {
    await stopProgram(redis)
  }
}
