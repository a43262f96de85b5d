/** Measures the maximum throughput of warm apps, and of a hello-world app right after its start. */

import type { Bench } from '../bench.js'
import type { App } from '../candidates.js'
import { compileEchoClient, runEchoClient } from '../echo-client.js'
import type { Figures, Server } from '../results.js'
import { freshServers, throughputServers } from '../scenarios.js'
import { requestHeaders, requestPath, type Traffic, trafficApps, traffics } from '../traffic.js'
import { warmUp } from '../warm-up.js'
import { type Load, runWrk } from '../wrk.js'

export async function measureThroughput(bench: Bench): Promise<void> {
  const { rounds, seconds, warmUpRequests } = bench.plan.throughput
  compileEchoClient()
  for (const traffic of Object.values(traffics)) {
    const start = (server: Server) => bench.startApp(server, trafficApps[traffic.app])
    const load = loadOf(traffic)
    await bench.withApps(throughputServers(traffic), start, async (apps) => {
      await warmUp(bench, apps, warmUpRequests[traffic.connections], load)
      for (let round = 0; round < rounds; round++)
        await bench.measureInTurns(traffic.title, round, apps, (app) =>
          saturate(app, load, seconds),
        )
    })
  }
}

export async function measureFirstSeconds(bench: Bench): Promise<void> {
  const { rounds, seconds } = bench.plan.fresh
  const start = (server: Server) => bench.startApp(server, { file: 'hello.mjs', workers: 4 })
  for (let round = 0; round < rounds; round++)
    await bench.measureFresh('hello', round, freshServers, start, (app) =>
      saturate(app, runWrk, seconds),
    )
}

function loadOf({ app, connections }: Traffic): Load {
  if (app === 'echo') return runEchoClient
  return (port, seconds) => runWrk(port, seconds, requestHeaders(connections), requestPath)
}

async function saturate(app: App, load: Load, seconds: number): Promise<Figures> {
  const cpuBeforeUs = app.cpuTimeUs()
  const { requests, perSecond, failed } = await load(app.port, seconds)
  if (requests === 0) throw new Error('it has answered no request')
  return { perSecond, cpuUs: (app.cpuTimeUs() - cpuBeforeUs) / requests, failed }
}
