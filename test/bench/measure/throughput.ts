/** Measures the maximum throughput of warm apps, and of a hello-world app right after its start. */

import { type Bench, rotate } from '../bench.js'
import type { App } from '../candidates.js'
import { compileEchoClient, runEchoClient } from '../echo-client.js'
import type { Figures, Server } from '../results.js'
import { freshServers, throughputServers } from '../scenarios.js'
import { runInSlices, SlicedLoad } from '../time-slices.js'
import { requestHeaders, requestPath, type Traffic, trafficApps, traffics } from '../traffic.js'
import { warmUp } from '../warm-up.js'
import { type RunningLoad, runWrk, type Throughput } from '../wrk.js'

/** Only a bound: a load generator is interrupted after its last slice. */
const maxRoundSeconds = 120

export async function measureThroughput(bench: Bench): Promise<void> {
  const { rounds, warmUpRequests } = bench.plan.throughput
  compileEchoClient()
  for (const traffic of Object.values(traffics)) {
    const start = (server: Server) => bench.startApp(server, trafficApps[traffic.app])
    const load = (port: number, seconds: number) => startLoad(traffic, port, seconds)
    await bench.withApps(throughputServers(traffic), start, async (apps) => {
      await warmUp(bench, apps, warmUpRequests[traffic.connections], load)
      for (let round = 0; round < rounds; round++) await measureRound(bench, traffic, round, apps)
    })
  }
}

export async function measureFirstSeconds(bench: Bench): Promise<void> {
  const { rounds, seconds } = bench.plan.fresh
  const start = (server: Server) => bench.startApp(server, { file: 'hello.mjs', workers: 4 })
  for (let round = 0; round < rounds; round++)
    await bench.measureFresh('hello', round, freshServers, start, async (app) => {
      const cpuBeforeUs = app.cpuTimeUs()
      return figuresOf(await runWrk(app.port, seconds), app.cpuTimeUs() - cpuBeforeUs)
    })
}

async function measureRound(
  bench: Bench,
  traffic: Traffic,
  round: number,
  apps: readonly App[],
): Promise<void> {
  const { slices, sliceMs } = bench.plan.throughput
  const runs: { app: App; load: SlicedLoad; cpuBeforeUs: number }[] = []
  for (const app of rotate(apps, round)) {
    const cpuBeforeUs = await bench.attempt(app.server, async () => app.cpuTimeUs())
    const load = new SlicedLoad(() => startLoad(traffic, app.port, maxRoundSeconds))
    if (cpuBeforeUs !== undefined) runs.push({ app, load, cpuBeforeUs })
  }
  await runInSlices(
    runs.map(({ load }) => load),
    slices,
    sliceMs,
  )
  for (const { app, load, cpuBeforeUs } of runs)
    await bench.measureInTurns(traffic.title, round, [app], async () =>
      figuresOf(await load.readResult(), app.cpuTimeUs() - cpuBeforeUs),
    )
}

function startLoad({ app, connections }: Traffic, port: number, seconds: number): RunningLoad {
  if (app === 'echo') return runEchoClient(port, seconds)
  return runWrk(port, seconds, requestHeaders(connections), requestPath)
}

function figuresOf({ requests, perSecond, failed }: Throughput, cpuUs: number): Figures {
  if (requests === 0) throw new Error('it has answered no request')
  return { perSecond, cpuUs: cpuUs / requests, failed }
}
