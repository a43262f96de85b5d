/** Group E: clients that disconnect, are slow, or hold on to their connections. */

import assert from 'node:assert/strict'
import type { Socket } from 'node:net'
import type { PreforkerOptions, SocketAddress } from 'preforkd'
import { sendRequest } from '../../../support/clients/http.js'
import { letTimePass, listOpenFds, waitUntil } from '../../../support/harness/processes.js'
import { httpHandlerPath } from '../kids.js'
import { connectRaw, forEachConcurrently } from '../raw-clients.js'
import type { Row } from '../row.js'
import type { Server } from '../server.js'
import { skipProgramTimeouts, skipReload } from '../skip-reasons.js'
import type { TestBed } from '../test-bed.js'
import { cpuTimeMs, heapProbeFlags, measureHeapBytes, residentKiB } from '../usage.js'

/**
 * An HTTP server cannot answer the fault client's final check, so these rows check it themselves.
 */
const httpLaunch = { outOfService: true } as const
const request = (path = '/') => `GET ${path} HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n`

/** Makes a request and returns its latency in milliseconds. */
async function measureLatencyMs(address: SocketAddress): Promise<number> {
  const { status, failed, text, askedAt, endedAt } = await sendRequest(address, { path: '/' })
  assert.match(failed ?? `${status} ${text}`, /^200 .*pid \d+$/)
  return endedAt - askedAt
}

async function serveHttp(testBed: TestBed, options: PreforkerOptions): Promise<Server> {
  return testBed.serve({ handler: httpHandlerPath, protocol: 'http', ...options }, httpLaunch)
}

const batchSize = 250
const totalClients = 10_000
/** What 5,000 connections may add to the RSS. Leaking their sockets would add more. */
const maxGrowthKiB = 4_000
/** V8's optimizing compilers and its young generation move the RSS by several MB at random. */
const steadyMemoryFlags = ['--no-opt', '--no-maglev', '--max-semi-space-size=1']

/** Queues 10,000 clients in batches behind a busy kid. All disconnect before it accepts them. */
async function disconnectManyClients(
  testBed: TestBed,
  disconnect: (socket: Socket) => void,
): Promise<void> {
  const server = await testBed.serve(
    { kids: 1, logLevel: 'info', nodeArgs: [...steadyMemoryFlags, ...heapProbeFlags] },
    { nodeFlags: steadyMemoryFlags, env: { FAULTS_WEIGHTS: testBed.directory } },
  )
  const [kid = 0] = server.kids
  const baseline = { parent: 0, kid: 0, descriptors: 0 }
  for (let clientsDone = 0; clientsDone < totalClients; clientsDone += batchSize) {
    const busyClient = server.client('keep')
    await forEachConcurrently(batchSize, 50, async () =>
      disconnect(await connectRaw(server.address())),
    )
    busyClient.release()
    assert.equal(await busyClient.ended, 'ok')
    // Collects garbage. Closed TLS sockets would otherwise pile up to 30 MB outside the heap.
    await measureHeapBytes(kid, testBed.directory)
    // Take the baseline halfway, to exclude the one-time costs of the first connections.
    if (clientsDone + batchSize !== totalClients / 2) continue
    await server.waitForStatus(({ counters }) => counters.held === 0, 'rest')
    const descriptors = listOpenFds(kid).length
    Object.assign(baseline, { parent: residentKiB(server.pid), kid: residentKiB(kid), descriptors })
  }
  assert.equal(await server.client().servedBy(), kid, 'the same kid serves')
  const { counters } = await server.waitForStatus(({ counters }) => counters.held === 0, 'rest')
  // Plus one client per batch to keep the kid busy, and one for the final check.
  assert.equal(counters.accepted, totalClients + totalClients / batchSize + 1)
  assert.equal(counters.deaths, 0)
  await waitUntil(() => listOpenFds(kid).length <= baseline.descriptors, 'descriptors to be closed')
  for (const [who, pid] of [
    ['parent', server.pid],
    ['kid', kid],
  ] as const) {
    const [before, after] = [baseline[who], residentKiB(pid)]
    assert.ok(
      after < before + maxGrowthKiB,
      `${who}: ${before} KiB after half of them, then ${after}`,
    )
  }
}

export const clientRows: readonly Row[] = [
  {
    number: 52,
    group: 'E',
    fault: 'clients reset their connections before they are accepted',
    inject: '10,000 with SO_LINGER 0, in the backlog behind a busy kid',
    repeats: 5,
    skipColumns: { ...skipReload, TLS: 'Node.js cannot reset a TLS socket' },
    run: (testBed) => disconnectManyClients(testBed, (socket) => socket.resetAndDestroy()),
  },
  {
    number: 53,
    group: 'E',
    fault: 'clients connect and close immediately',
    inject: '10,000 of them, like a port scan',
    repeats: 5,
    skipColumns: skipReload,
    run: (testBed) => disconnectManyClients(testBed, (socket) => socket.destroy()),
  },
  {
    number: 54,
    group: 'E',
    fault: 'slow clients trickle their requests (slowloris)',
    inject: 'twice as many as there are slots, over HTTP, a byte every 200 ms',
    repeats: 5,
    skipColumns: skipProgramTimeouts,
    async run(testBed) {
      const server = await serveHttp(testBed, { kids: 2, slots: 4, headersTimeout: 1_000 })
      const slowSockets = await Promise.all(
        Array.from({ length: 16 }, () => connectRaw(server.address())),
      )
      const bytes = request()
      let sentBytes = 0
      const dripTimer = setInterval(() => {
        for (const socket of slowSockets) socket.write(bytes[sentBytes % bytes.length] as string)
        sentBytes++
      }, 200)
      const end = () => {
        clearInterval(dripTimer)
        for (const socket of slowSockets) socket.destroy()
      }
      testBed.finally(end)
      await server.waitForStatus(
        ({ counters }) => counters.accepted >= 8,
        'every slot to have been taken',
      )
      const before = cpuTimeMs(server.pid)
      const startedAt = performance.now()
      // This client queues behind eight slow ones, which each get their one-second timeout too.
      const latencyMs = await measureLatencyMs(server.address())
      // Measure for at least a second, because CPU time has a resolution of 10 ms.
      await letTimePass(Math.max(0, 1_000 - latencyMs))
      const cpuShare = (cpuTimeMs(server.pid) - before) / (performance.now() - startedAt)
      assert.ok(
        latencyMs < 2 * 1_000 + 1_500,
        `a good client was served after ${latencyMs.toFixed()} ms`,
      )
      assert.ok(cpuShare < 0.2, `the parent used ${(cpuShare * 100).toFixed(1)} % of a CPU`)
      testBed.figures['a good client behind slow ones'] = latencyMs
      assert.equal((await server.status()).counters.deaths, 0)
      end()
    },
  },
  {
    number: 55,
    group: 'E',
    fault: 'clients hold idle keep-alive connections',
    inject: 'one more than there are kids, over HTTP, with keepAliveTimeout of a minute',
    quick: true,
    skipColumns: skipProgramTimeouts,
    async run(testBed) {
      const server = await serveHttp(testBed, { kids: 2, keepAliveTimeout: '1m' })
      const idleSockets: Socket[] = []
      const end = () => {
        for (const socket of idleSockets) socket.destroy()
      }
      testBed.finally(end)
      for (let i = 0; i < 3; i++) {
        const socket = await connectRaw(server.address())
        idleSockets.push(socket)
        const answered = new Promise((resolve) => socket.once('data', resolve))
        socket.write('GET / HTTP/1.1\r\nHost: a\r\n\r\n')
        assert.match(String(await answered), /200 OK/)
      }
      const latencyMs = await measureLatencyMs(server.address())
      assert.ok(
        idleSockets.every((socket) => socket.readyState === 'open'),
        'it did not wait for one of them to close',
      )
      testBed.figures['a client behind others that are kept alive'] = latencyMs
      end()
    },
  },
  {
    number: 56,
    group: 'E',
    part: 'over HTTP',
    fault: 'a client does not read its response',
    inject: 'a 10 MB response that is never read',
    skipColumns: skipProgramTimeouts,
    async run(testBed) {
      const server = await serveHttp(testBed, { kids: 1, sendTimeout: 500 })
      const nonReader = await connectRaw(server.address())
      testBed.finally(() => nonReader.destroy())
      nonReader.pause()
      nonReader.write(request('/much'))
      await server.waitForStatus(({ counters }) => counters.held === 1, 'the slot to be taken')
      const latencyMs = await measureLatencyMs(server.address())
      assert.ok(latencyMs < 3_000, `the next client was served after ${latencyMs.toFixed()} ms`)
      assert.equal((await server.status()).counters.deaths, 0)
    },
  },
  {
    number: 56,
    group: 'E',
    part: 'over plain TCP, with only connectionTimeout',
    fault: 'a client does not read its response',
    inject: 'a 10 MB response that is never read',
    async run(testBed) {
      const server = await testBed.serve({ kids: 1, slots: 2, connectionTimeout: 700 })
      const nonReader = await connectRaw(server.address())
      testBed.finally(() => nonReader.destroy())
      nonReader.pause()
      nonReader.write(`${2 ** 31} much 10000000\n`)
      await server.waitForStatus(({ counters }) => counters.held === 1, 'a slot to be taken')
      await server.waitForStatus(({ counters }) => counters.held === 0, 'the slot to be freed')
      assert.deepEqual((await server.status()).counters.kills, {})
    },
  },
  {
    number: 57,
    group: 'E',
    fault: 'overload in graceful mode',
    inject: 'ten times as many clients as kids, at a backlog of 16',
    skipColumns: skipReload,
    async run(testBed) {
      const server = await testBed.serve({ kids: 2, slots: 1, backlog: 16 })
      const busyClients = [server.client('keep'), server.client('keep')]
      await server.waitForStatus(({ states }) => states.busy === 2, 'every kid to be busy')
      const waitingClients = Array.from({ length: 20 }, () => server.client())
      // Linux queues one connection more than the backlog argument.
      await server.waitForStatus(
        ({ listeners, kids }) => listeners[0]?.waiting === 17 && kids.every(({ booked }) => booked),
        'a full queue, and standing orders',
      )
      const { counters: before } = await server.status()
      await letTimePass(300)
      const { counters: after, listeners } = await server.status()
      assert.equal(after.orders, before.orders, 'no new orders are sent')
      assert.ok(after.rounds - before.rounds < 100, `${after.rounds - before.rounds} rounds`)
      assert.equal(listeners[0]?.waiting, 17, 'the backlog does not grow')
      for (const client of busyClients) client.release()
      for (const client of [...busyClients, ...waitingClients])
        assert.equal(await client.ended, 'ok')
    },
  },
  {
    number: 58,
    group: 'E',
    fault: 'overload in abrupt mode',
    inject: 'a hundred times as many clients as kids',
    quick: true,
    skipColumns: skipReload,
    async run(testBed) {
      const server = await testBed.serve({ kids: 2, slots: 1, overload: 'abrupt' })
      const busyClients = [server.client('keep'), server.client('keep')]
      await server.waitForStatus(({ states }) => states.busy === 2, 'every kid to be busy')
      const shedClients = Array.from({ length: 200 }, () => server.client())
      for (const client of shedClients) {
        const end = await client.ended
        assert.ok(['eof', 'rst'].includes(end), `a client ended with ${end}`)
      }
      const { counters } = await server.status()
      assert.equal(counters.shed, 200)
      const max = Math.max(...server.events('shed').map(({ count }) => count))
      assert.ok(max <= 64, `${max} were shed in one turn`)
      for (const client of busyClients) client.release()
      for (const client of busyClients) assert.equal(await client.ended, 'ok')
    },
  },
  {
    number: 59,
    group: 'E',
    fault: "load right at the server's capacity",
    inject: 'alternately one client more and one fewer than there are slots, for 5 s',
    repeats: 5,
    async run(testBed) {
      const server = await testBed.serve({ kids: 4, slots: 1, logLevel: 'info' })
      const end = performance.now() + 5_000
      let slowestMs = 0
      while (performance.now() < end) {
        const startedAt = performance.now()
        const batch = Array.from({ length: testBed.random() < 0.5 ? 5 : 3 }, () =>
          server.client('hold 10'),
        )
        for (const client of batch) assert.equal(await client.ended, 'ok')
        slowestMs = Math.max(slowestMs, performance.now() - startedAt)
      }
      // Two turns of 10 ms, with a wide margin for a busy machine.
      assert.ok(slowestMs < 1_000, `a client waited for ${slowestMs.toFixed()} ms`)
      testBed.figures['slowest at the edge of overload'] = slowestMs
    },
  },
]
