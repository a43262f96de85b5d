/**
 * Benchmarks the resource use of preforkd alone: startup time, memory, and memory per idle
 * connection.
 */

import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import { readOrEmpty } from '../../src/system/processes/proc.js'
import { ask } from '../clients/http.js'
import { placeOf } from '../clients/tcp.js'
import { freePort } from '../harness/places.js'
import type { Arguments } from './arguments.js'
import { type Figures, hold } from './contest.js'
import { beside, type Running, startPreforkd } from './servers.js'

const idleConnections = 10_000
/** How many connections to open at once. More would only wait in the backlog. */
const together = 50

/**
 * A candidate that is restarted in each round, to measure startup or because allocated memory is
 * never released.
 */
function anew(name: string, start: () => Promise<Running>) {
  const use = async <Found>(measure: (server: Running) => Promise<Found>) => {
    const server = await start()
    return measure(server).finally(() => server.stop())
  }
  return { name, start: async () => ({ use, stop: async () => {} }) }
}

export async function costs(given: Arguments): Promise<void> {
  const start = (kids: number, flags: readonly string[], env?: NodeJS.ProcessEnv) => () =>
    startPreforkd(given.dist, ['--kids', `${kids}`, ...flags, ...given.flags], env)
  const address = ['--listen', '127.0.0.1:0']
  const empty = ['--handler', beside('./served/tcp.mjs'), ...address]
  const app = ['--protocol', 'http', '--handler', beside('./served/http.mjs'), ...address]
  const express = async (...flags: readonly string[]) =>
    start(4, [...flags, beside('./served/express.mjs')], { PORT: `${await freePort()}` })()

  await hold(given, {
    title: 'milliseconds until all kids are up',
    contestants: [4, 16, 64].map((kids) => anew(`${kids} kids`, start(kids, empty))),
    async measure({ use }) {
      const begun = performance.now()
      return { ms: await use(async () => performance.now() - begun) }
    },
  })
  await hold(given, {
    title: 'MB of memory with an empty handler',
    contestants: [{ name: 'preforkd', start: start(4, empty) }],
    measure: async ({ pid, kids }) => ({
      ...memoryOf('parent', [pid]),
      ...memoryOf('kid', kids()),
    }),
  })
  const small = '--max-semi-space-size=4'
  await hold(given, {
    title: 'MB of memory with Express, after 1,000 requests for each kid',
    contestants: [
      anew('as it is', () => express()),
      anew(small, () => express('--node-args', small)),
    ],
    measure: ({ use }) =>
      use(async (server) => {
        for (let asked = 0; asked < 4 * 1_000; asked += together) {
          const some = Array.from({ length: together }, () =>
            ask(placeOf(server.port), { path: '/fast' }),
          )
          await Promise.all(some)
        }
        return memoryOf('kid', server.kids())
      }),
  })
  await hold(given, {
    title: `KiB of memory for each of ${idleConnections} idle connections`,
    contestants: [anew('preforkd', start(4, [...app, '--keep-alive-timeout', '10m']))],
    measure: async ({ use }) => ({
      KiB: await use(idle),
    }),
  })
}

/** Measures the KiB per keep-alive connection that has had one response and is idle. */
async function idle({ port, kids }: Running): Promise<number> {
  const sockets: Socket[] = []
  const open = async (count: number) => {
    for (let left = count; left > 0; left -= together) {
      const some = Array.from({ length: together }, () => connect(port, '127.0.0.1'))
      sockets.push(...some)
      for (const socket of some) socket.write('GET /fast HTTP/1.1\r\nHost: compare\r\n\r\n')
      await Promise.all(some.map((socket) => once(socket, 'data')))
    }
    return sumOf(kids(), /^Pss:\s+(\d+)/gm)
  }
  try {
    // Exclude the first connections, whose cost includes V8's compiled code.
    const before = await open(1_000)
    const after = await open(idleConnections)
    const ended = sockets.filter((socket) => socket.destroyed || socket.readableEnded).length
    if (ended > 0) throw new Error(`${ended} idle connections have ended`)
    return (after - before) / idleConnections
  } finally {
    for (const socket of sockets) socket.resetAndDestroy()
  }
}

/** The average memory use of these processes. */
function memoryOf(name: string, pids: readonly number[]): Figures {
  const each = (pattern: RegExp) => sumOf(pids, pattern) / pids.length / 1_024
  return {
    [`${name}: resident`]: each(/^Rss:\s+(\d+)/gm),
    [`${name}: its own`]: each(/^Private_(?:Clean|Dirty):\s+(\d+)/gm),
    [`${name}: proportional share`]: each(/^Pss:\s+(\d+)/gm),
  }
}

/** Sums a field of smaps_rollup over these processes, in KiB. */
function sumOf(pids: readonly number[], pattern: RegExp): number {
  const lines = pids.flatMap((pid) => [
    ...readOrEmpty(`/proc/${pid}/smaps_rollup`).matchAll(pattern),
  ])
  return lines.reduce((sum, [, kib]) => sum + Number(kib), 0)
}
