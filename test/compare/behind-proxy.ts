/**
 * Benchmarks an unmodified app behind a keep-alive reverse proxy: with requests that block, and
 * while its processes are replaced.
 */

import { resolveEndpoint } from '../clients/tcp.js'
import { letTimePass } from '../harness/processes.js'
import { LoadClients } from '../outside/clients.js'
import type { BenchOptions } from './arguments.js'
import { connectionCloseFlags, measureKeepAlive, rewarmSeconds, wrk } from './clients.js'
import { type Candidate, runComparison } from './comparison.js'
import { processManagers, type RunningApp } from './process-managers.js'
import { type ProxyName, startProxy } from './proxies.js'
import type { RunningServer } from './servers.js'

/** If one request in ten blocks, this rate keeps one of the four processes busy with those. */
const requestsPerSecond = 200
/**
 * Initial time that is not measured, in which preforkd adapts the number of keep-alive connections.
 */
const settleSeconds = 5
/** The number of reloads per round. Each takes about two seconds. */
const reloadsPerRound = 5
const reloadIntervalMs = 3_000

/** A server behind a proxy. */
interface ProxiedApp {
  readonly app: RunningApp
  readonly front: RunningServer
  stop(): Promise<void>
}

function candidatesBehindProxy(
  proxy: ProxyName,
  starts: ReturnType<typeof processManagers>,
  workers?: number,
): Candidate<ProxiedApp>[] {
  return Object.entries(starts).map(([name, startApp]) => ({
    name,
    async start() {
      const app = await startApp()
      try {
        const frontProxy = await startProxy(proxy, app.ports, workers)
        return { app, front: frontProxy, stop: () => frontProxy.stop().finally(app.stop) }
      } catch (error) {
        await app.stop()
        throw error
      }
    },
  }))
}

export async function benchBehindProxy(options: BenchOptions): Promise<void> {
  const { seconds, warmUpSeconds } = options
  const starters = processManagers(options)
  // Each nginx worker has its own pool of keep-alive connections.
  for (const workers of [1, 4]) {
    await runComparison(options, {
      title: `${options.app} behind nginx with ${workers} workers, ${requestsPerSecond} requests/s`,
      candidates: candidatesBehindProxy('nginx', starters, workers),
      warmUp: ({ front }) => wrk(front, warmUpSeconds),
      async measure({ app, front }) {
        const figures: Record<string, number> = {}
        for (const slowShare of [0, 0.1]) {
          const measurement = await measureKeepAlive(front, {
            rate: requestsPerSecond,
            slow: slowShare,
            seconds,
            settle: settleSeconds,
          })
          for (const [name, value] of Object.entries(measurement))
            figures[`${100 * slowShare} % block 50 ms: ${name}`] = value
        }
        const directTarget = { port: app.ports[0] as number }
        for (const [name, served, flags] of [
          ['requests/s', front, []],
          ['without nginx, new connections: requests/s', directTarget, connectionCloseFlags],
        ] as const) {
          await wrk(served, rewarmSeconds, flags)
          figures[name] = (await wrk(served, seconds, flags)).perSecond
        }
        return figures
      },
    })
  }
}

export async function benchReloads(options: BenchOptions): Promise<void> {
  const allManagers = Object.entries(processManagers(options))
  const starters = Object.fromEntries(
    allManagers.filter(([name]) => /preforkd|cluster|pm2/.test(name)),
  )
  for (const proxy of ['nginx', 'haproxy'] as const) {
    await runComparison(options, {
      title: `POST requests to ${options.app} behind ${proxy}`,
      candidates: candidatesBehindProxy(proxy, starters),
      async measure({ app: { reload, terminateOne }, front }) {
        const figures: Record<string, number> = {}
        for (const [name, act] of [
          [`${reloadsPerRound} reloads`, reload],
          [`${reloadsPerRound} processes told to end`, terminateOne],
        ] as const) {
          const plan = { rate: 100, seconds: 120, keepAlive: true, postEvery: 1 }
          const clients = new LoadClients({ to: [resolveEndpoint(front.port)], ...plan })
          for (let i = 0; i < reloadsPerRound; i++) {
            await letTimePass(reloadIntervalMs)
            await act?.()
          }
          await letTimePass(reloadIntervalMs)
          await clients.end()
          const { sent, answered } = clients.ledger.sums
          figures[`${name}: requests`] = sent
          figures[`${name}: lost`] = sent - answered
        }
        return figures
      },
    })
  }
}
