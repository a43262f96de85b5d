/** Measures what a request costs when the server has to wake up for each one. */

import { seededRandom } from '../../../src/tools/herd/statistics/random.js'
import { percentile } from '../../../src/tools/herd/statistics/statistics.js'
import { describeFailures, generateArrivals, latenciesMs } from '../arrivals.js'
import type { Bench } from '../bench.js'
import { offerLoad } from '../load.js'
import { cpuMs } from '../process-costs.js'
import { measuredServers, type Server } from '../results.js'
import { warmUp } from '../warm-up.js'
import { runWrk } from '../wrk.js'

const perSecond = 300

export async function measureLightLoad(bench: Bench): Promise<void> {
  const { rounds, seconds, warmUpRequests } = bench.plan.lightLoad
  const start = (server: Server) => bench.startApp(server, { file: 'hello.mjs', workers: 4 })
  await bench.withApps(measuredServers, start, async (apps) => {
    await warmUp(bench, apps, warmUpRequests, (port, turnSeconds) =>
      runWrk(port, turnSeconds, ['Connection: close']),
    )
    for (let round = 0; round < rounds; round++) {
      const arrivals = generateArrivals([{ perSecond, seconds }], seededRandom(round))
      await bench.measureInTurns('hello', round, apps, async (app) => {
        const cpuBeforeUs = app.cpuTimeUs()
        const supervisor = app.pids().slice(0, 1)
        const supervisorBeforeMs = cpuMs(supervisor)
        const outcomes = await offerLoad(app.port, arrivals)
        const failures = describeFailures(outcomes)
        if (failures !== '') throw new Error(`requests have failed: ${failures}`)
        return {
          cpuUs: (app.cpuTimeUs() - cpuBeforeUs) / arrivals.length,
          supervisorUs:
            app.server === 'watt'
              ? null
              : (1_000 * (cpuMs(supervisor) - supervisorBeforeMs)) / arrivals.length,
          p50Ms: percentile(latenciesMs(outcomes), 0.5),
        }
      })
    }
  })
}
