/** Measures the maximum throughput of a hello-world app, when it is warm and right after a start. */

import type { Bench } from '../bench.js'
import type { App } from '../candidates.js'
import { type Figures, measuredServers, type Server } from '../results.js'
import { freshServers } from '../scenarios.js'
import { warmUp } from '../warm-up.js'
import { type Connections, runWrk } from '../wrk.js'

export async function measureThroughput(bench: Bench): Promise<void> {
  const { rounds, seconds, freshRounds, freshSeconds } = bench.plan.throughput
  const start = (server: Server) => bench.startApp(server, { file: 'hello.mjs', workers: 4 })

  await bench.withApps(measuredServers, start, async (apps) => {
    for (const connections of ['keep-alive', 'new'] as const) {
      await warmUp(bench, apps, connections)
      for (let round = 0; round < rounds; round++) {
        await bench.measureInTurns(connections, round, apps, (app) =>
          saturate(app, connections, seconds),
        )
      }
    }
  })
  for (let round = 0; round < freshRounds; round++) {
    await bench.measureFresh('fresh', round, freshServers, start, (app) =>
      saturate(app, 'keep-alive', freshSeconds),
    )
  }
}

async function saturate(app: App, connections: Connections, seconds: number): Promise<Figures> {
  const cpuBeforeUs = app.cpuTimeUs()
  const { requests, perSecond, failed } = await runWrk(app.port, connections, seconds)
  if (requests === 0) throw new Error('it has answered no request')
  return { perSecond, cpuUs: (app.cpuTimeUs() - cpuBeforeUs) / requests, failed }
}
