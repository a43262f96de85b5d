/** Measures what one connection costs while all other workers are idle, by the size of the pool. */

import { execFileSync } from 'node:child_process'
import { mkdirSync } from 'node:fs'
import { connect } from 'node:net'
import { dirname, join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import {
  readTotalCost,
  schedulingCostBetween,
} from '../../../src/system/processes/scheduling-counters.js'
import { root } from '../../docs-generator/pages.js'
import { type Bench, rotate } from '../bench.js'
import type { App } from '../candidates.js'
import { compileEchoClient, runEchoClient } from '../echo-client.js'
import type { Figures, Server } from '../results.js'
import { herdServers, parentServers, poolScenario } from '../scenarios.js'
import { trafficApps } from '../traffic.js'
import { warmUp } from '../warm-up.js'

const line = 'hello world\n'
const echoTimeoutMs = 10_000

/** Compares preforkd with round-robin and with a herd. All processes of a server count. */
export async function measureHerd(bench: Bench): Promise<void> {
  const { sizes, warmUpRounds, rounds, connections, pauseMs, minWarmUp, warmUpPerWorker } =
    bench.plan.herd
  const measure = (app: App) => measureConnections(app.port, app.pids(), connections, pauseMs)
  compileEchoClient()
  for (const workers of sizes) {
    const start = (server: Server) => bench.startApp(server, { ...trafficApps.echo, workers })
    await bench.withApps(herdServers, start, async (apps) => {
      // Round-robin spreads the connections, and V8 optimizes each worker separately.
      await warmUp(bench, apps, Math.max(minWarmUp, warmUpPerWorker * workers), runEchoClient)
      // A single client takes other paths through the code than the warm-up's many.
      for (let round = 0; round < warmUpRounds; round++)
        for (const { server, port } of apps)
          await bench.attempt(server, () => measureConnections(port, [], connections, 0))
      for (let round = 0; round < rounds; round++)
        await bench.measureInTurns(poolScenario(workers), round, apps, measure)
    })
  }
}

/** Measures only the parent. The pools of all sizes run at once, so that they can take turns. */
export async function measureParent(bench: Bench): Promise<void> {
  const { sizes, warmUpRounds, rounds, connections } = bench.plan.parent
  const kid = compileExampleKid()
  const pools: { workers: number; apps: readonly App[] }[] = []
  const parentPids = new Map<App, number[]>()
  const measure = (app: App) =>
    measureConnections(app.port, parentPids.get(app) ?? [], connections, 0)

  const measureRounds = async () => {
    for (let round = 0; round < warmUpRounds; round++)
      for (const app of parentPids.keys()) await bench.attempt(app.server, () => measure(app))
    for (let round = 0; round < rounds; round++)
      for (const { workers, apps } of rotate(pools, round))
        await bench.measureInTurns(poolScenario(workers), round, apps, measure)
  }
  const startPools = ([workers, ...otherSizes]: readonly number[]): Promise<void> => {
    if (workers === undefined) return measureRounds()
    const start = (server: Server) => bench.startApp(server, { ...trafficApps.echo, kid, workers })
    return bench.withApps(parentServers, start, (apps) => {
      pools.push({ workers, apps })
      for (const app of apps) parentPids.set(app, app.pids().slice(0, 1))
      return startPools(otherSizes)
    })
  }
  await startPools(sizes)
}

function compileExampleKid(): string {
  const program = join(root, '.results/kid-c')
  mkdirSync(dirname(program), { recursive: true })
  execFileSync('cc', ['-O2', '-o', program, join(root, 'examples/kid-c/kid.c')])
  return program
}

/** Makes one connection at a time, and returns what each costs the processes. */
async function measureConnections(
  port: number,
  pids: readonly number[],
  count: number,
  pauseMs: number,
): Promise<Figures> {
  const before = readTotalCost(pids, 'all')
  for (let i = 0; i < count; i++) {
    await echoOnce(port)
    if (pauseMs > 0) await sleep(pauseMs)
  }
  const { cpuNs, voluntarySwitches } = schedulingCostBetween(before, readTotalCost(pids, 'all'))
  return {
    cpuUs: cpuNs === null ? null : cpuNs / 1_000 / count,
    switches: voluntarySwitches / count,
  }
}

function echoOnce(port: number): Promise<void> {
  return new Promise((resolve, reject) => {
    const socket = connect({ host: '127.0.0.1', port, timeout: echoTimeoutMs })
    socket.on('timeout', () => socket.destroy(new Error('the echo has timed out')))
    socket.on('error', reject)
    socket.on('close', () =>
      socket.bytesRead === line.length ? resolve() : reject(new Error('the echo is incomplete')),
    )
    socket.resume().end(line)
  })
}
