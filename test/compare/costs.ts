/**
 * Benchmarks the resource use of preforkd alone: startup time, memory, and memory per idle
 * connection.
 */

import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import { readOrEmpty } from '../../src/system/processes/proc.js'
import { sendRequest } from '../clients/http.js'
import { resolveEndpoint } from '../clients/tcp.js'
import { freePort } from '../harness/addresses.js'
import type { BenchOptions } from './arguments.js'
import { type Measurements, runComparison } from './comparison.js'
import { type RunningServer, siblingPath, startPreforkd } from './servers.js'

const idleConnections = 10_000
/** How many connections to open at once. More would only wait in the backlog. */
const batchSize = 50

/**
 * A candidate that is restarted in each round, to measure startup or because allocated memory is
 * never released.
 */
function restartedCandidate(name: string, start: () => Promise<RunningServer>) {
  const withServer = async <Found>(measure: (server: RunningServer) => Promise<Found>) => {
    const server = await start()
    return measure(server).finally(() => server.stop())
  }
  return { name, start: async () => ({ use: withServer, stop: async () => {} }) }
}

export async function benchCosts(options: BenchOptions): Promise<void> {
  const start = (kids: number, flags: readonly string[], env?: NodeJS.ProcessEnv) => () =>
    startPreforkd(options.dist, ['--kids', `${kids}`, ...flags, ...options.flags], env)
  const address = ['--listen', '127.0.0.1:0']
  const emptyHandlerFlags = ['--handler', siblingPath('./served/tcp.mjs'), ...address]
  const app = ['--protocol', 'http', '--handler', siblingPath('./served/http.mjs'), ...address]
  const startExpress = async (...flags: readonly string[]) =>
    start(4, [...flags, siblingPath('./served/express.mjs')], { PORT: `${await freePort()}` })()

  await runComparison(options, {
    title: 'milliseconds until all kids are up',
    candidates: [4, 16, 64].map((kids) =>
      restartedCandidate(`${kids} kids`, start(kids, emptyHandlerFlags)),
    ),
    async measure({ use }) {
      const startedAt = performance.now()
      return { ms: await use(async () => performance.now() - startedAt) }
    },
  })
  await runComparison(options, {
    title: 'MB of memory with an empty handler',
    candidates: [{ name: 'preforkd', start: start(4, emptyHandlerFlags) }],
    measure: async ({ pid, kids }) => ({
      ...averageMemory('parent', [pid]),
      ...averageMemory('kid', kids()),
    }),
  })
  const semiSpaceFlag = '--max-semi-space-size=4'
  await runComparison(options, {
    title: 'MB of memory with Express, after 1,000 requests for each kid',
    candidates: [
      restartedCandidate('as it is', () => startExpress()),
      restartedCandidate(semiSpaceFlag, () => startExpress('--node-args', semiSpaceFlag)),
    ],
    measure: ({ use }) =>
      use(async (server) => {
        for (let sent = 0; sent < 4 * 1_000; sent += batchSize) {
          const batch = Array.from({ length: batchSize }, () =>
            sendRequest(resolveEndpoint(server.port), { path: '/fast' }),
          )
          await Promise.all(batch)
        }
        return averageMemory('kid', server.kids())
      }),
  })
  await runComparison(options, {
    title: `KiB of memory for each of ${idleConnections} idle connections`,
    candidates: [restartedCandidate('preforkd', start(4, [...app, '--keep-alive-timeout', '10m']))],
    measure: async ({ use }) => ({
      KiB: await use(measureIdleMemory),
    }),
  })
}

/** Measures the KiB per keep-alive connection that has had one response and is idle. */
async function measureIdleMemory({ port, kids }: RunningServer): Promise<number> {
  const sockets: Socket[] = []
  const openConnections = async (count: number) => {
    for (let connectionsLeft = count; connectionsLeft > 0; connectionsLeft -= batchSize) {
      const batch = Array.from({ length: batchSize }, () => connect(port, '127.0.0.1'))
      sockets.push(...batch)
      for (const socket of batch) socket.write('GET /fast HTTP/1.1\r\nHost: compare\r\n\r\n')
      await Promise.all(batch.map((socket) => once(socket, 'data')))
    }
    return sumSmapsField(kids(), /^Pss:\s+(\d+)/gm)
  }
  try {
    // Exclude the first connections, whose cost includes V8's compiled code.
    const before = await openConnections(1_000)
    const after = await openConnections(idleConnections)
    const endedCount = sockets.filter((socket) => socket.destroyed || socket.readableEnded).length
    if (endedCount > 0) throw new Error(`${endedCount} idle connections have ended`)
    return (after - before) / idleConnections
  } finally {
    for (const socket of sockets) socket.resetAndDestroy()
  }
}

/** The average memory use of these processes. */
function averageMemory(name: string, pids: readonly number[]): Measurements {
  const averageSmapsField = (pattern: RegExp) => sumSmapsField(pids, pattern) / pids.length / 1_024
  return {
    [`${name}: resident`]: averageSmapsField(/^Rss:\s+(\d+)/gm),
    [`${name}: its own`]: averageSmapsField(/^Private_(?:Clean|Dirty):\s+(\d+)/gm),
    [`${name}: proportional share`]: averageSmapsField(/^Pss:\s+(\d+)/gm),
  }
}

/** Sums a field of smaps_rollup over these processes, in KiB. */
function sumSmapsField(pids: readonly number[], pattern: RegExp): number {
  const lines = pids.flatMap((pid) => [
    ...readOrEmpty(`/proc/${pid}/smaps_rollup`).matchAll(pattern),
  ])
  return lines.reduce((sum, [, kib]) => sum + Number(kib), 0)
}
