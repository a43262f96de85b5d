/**
 * Overload mode with real servers whose clients give up: the order in which requests run, and which
 * are skipped.
 */

import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { connect as connectHttp2, constants } from 'node:http2'
import { join } from 'node:path'
import { setTimeout as delay, setImmediate as nextTurn } from 'node:timers/promises'
import type { Test } from 'tap'
import { Connection, fetchBody, sendRequest } from '../../support/clients/http.js'
import { connectTo, portOf, resolveEndpoint, type Target } from '../../support/clients/tcp.js'
import { shortTempDirectory } from '../../support/harness/addresses.js'
import { makeCertificate } from '../../support/harness/certificates.js'
import { signal, withTimeout } from '../../support/harness/processes.js'
import {
  fixture,
  type ServerOptions,
  type TestServer,
  withServer,
} from '../../support/harness/test-server.js'
import { useRealTimeScale } from '../../support/harness/time-scale.js'

useRealTimeScale()

/** How long impatient clients wait. One that closes sooner could be a beacon. */
const timeoutMs = 300
/** The server's own timeouts, where a test sets them. */
const serverTimeoutMs = 2_000
const mayLog = [/^overload /, /^overload is over/]
const expectedLogs = [/^overload goes on: clients are giving up/]

const program = { app: fixture('listening/queues.js'), slots: 1 }
const handler = {
  handler: fixture('apps/queues.js'),
  protocol: 'http',
  keepAliveTimeout: '2m',
} as const

const releaseFiles = new WeakMap<Test, string>()

/** Options for one kid with one slot, which `/hold` occupies until `release` is called. */
function serverOptions(options: ServerOptions | ((directory: string) => ServerOptions)) {
  return (t: Test): ServerOptions => {
    const directory = shortTempDirectory(t)
    const resolvedOptions = typeof options === 'function' ? options(directory) : options
    const RELEASE = join(directory, 'release')
    releaseFiles.set(t, RELEASE)
    return { kids: 1, mayLog, ...resolvedOptions, env: { RELEASE, ...resolvedOptions.env } }
  }
}

const writeReleaseFile = (t: Test) => writeFileSync(releaseFiles.get(t) as string, '')

function waitForQueued(served: TestServer, count: number): Promise<void> {
  const seen: string[] = []
  const hasCount = () => {
    const { kids, newestFirst } = served.server.status()
    const state = `${kids[0]?.waiting} (${newestFirst ? 'newest' : 'oldest'} first)`
    if (state !== seen.at(-1)) seen.push(state)
    return kids[0]?.waiting === count
  }
  return served.until(hasCount, `${count} requests to wait in the kid`).catch((cause) => {
    throw new Error(`${cause.message}, and saw ${seen.join(', ')}`, { cause })
  })
}

/**
 * Lets waiting clients give up, the first one well before the others, because only a queue that has
 * lasted is an overload.
 */
async function giveUp(served: TestServer, [first, ...others]: readonly (() => unknown)[]) {
  await delay(timeoutMs)
  await first?.()
  await served.until(() => served.counters.gaveUp > 0, 'the first client to be counted')
  await delay(timeoutMs)
  await Promise.all(others.map((hangUp) => hangUp()))
}

/** Occupies the slot and lets clients give up behind it. `/oldest` keeps waiting. */
async function causeOverload(served: TestServer, target: Target = served) {
  const connections = Array.from({ length: 12 }, () => new Connection(target))
  await Promise.all(connections.map((connection) => connection.request('/')))
  const [holder, oldest, ...impatient] = connections as [Connection, Connection, ...Connection[]]
  const answers = [holder.request({ path: '/hold', headers: { Connection: 'close' } })]
  await served.until(() => served.server.status().kids[0]?.label.includes('/hold') === true)
  answers.push(oldest.request({ path: '/oldest', headers: { Connection: 'close' } }))
  await waitForQueued(served, 1)
  for (const connection of impatient) void connection.request('/impatient')
  await giveUp(
    served,
    impatient.map((connection) => () => connection.disconnect()),
  )
  return answers
}

async function enterNewestFirst(served: TestServer, target: Target = served, left = 1) {
  const answers = await causeOverload(served, target)
  await served.until(() => served.server.status().newestFirst, 'newest first')
  await waitForQueued(served, left)
  return answers
}

const setups = {
  'a program': program,
  'a handler module': handler,
  'a program on a Unix socket': (at: string) => ({ ...program, listen: `unix:${at}/s` }),
  'a program with TLS': (at: string) => {
    const { cert, key } = makeCertificate(at)
    return { ...program, env: { CERT: cert, KEY: key } }
  },
  'a handler module behind TLS': (at: string) => {
    const { cert, key } = makeCertificate(at)
    return { ...handler, listen: '127.0.0.1:0?tls', tlsCert: cert, tlsKey: key }
  },
}

for (const [way, options] of Object.entries(setups)) {
  withServer(
    `newest-first mode, ${way}: writes run in order, then the newest GET, and no abandoned GET`,
    (t) => ({ ...serverOptions(options)(t), logs: expectedLogs }),
    async (t, served) => {
      const target = { ...resolveEndpoint(served), secure: way.includes('TLS') }
      const answers = await enterNewestFirst(served, target)
      const [webhook, gone, pipeline] = [1, 2, 3].map(() => new Connection(target)) as [
        Connection,
        Connection,
        Connection,
      ]
      await webhook.connected
      webhook.socket.end('POST /webhook HTTP/1.1\r\nHost: a\r\nContent-Length: 4\r\n\r\npaid')
      await waitForQueued(served, 2)
      answers.push(pipeline.request('/p1'), pipeline.request({ path: '/p2', body: 'x' }))
      await waitForQueued(served, 3)
      answers.push(sendRequest(target, '/newest'))
      await waitForQueued(served, 4)
      void gone.request('/gone')
      await waitForQueued(served, 5)
      await delay(timeoutMs)
      await gone.disconnect()
      await waitForQueued(served, 4)
      writeReleaseFile(t)
      const statuses = (await Promise.all(answers)).map(({ status }) => status)
      t.strictSame(statuses, Array(5).fill(200))
      await Promise.all([pipeline.disconnect(), webhook.closed])
      await served.until(() => !served.server.status().newestFirst, 'the queue to have drained')
      t.equal(await fetchBody(target, '/started'), 'hold webhook=paid p1 p2=x newest oldest')
      t.equal(served.counters.gaveUp, 11)
    },
  )
}

const writeOrders = {
  adaptive: 'hold abandoned=1 first=2 second=3 oldest',
  'adaptive-all': 'hold second=3 first=2 oldest',
}

for (const [queueOrder, expected] of Object.entries(writeOrders)) {
  withServer(
    `newest-first mode: with queueOrder ${queueOrder}, writes start as "${expected}"`,
    serverOptions({ ...program, queueOrder } as ServerOptions),
    async (t, served) => {
      const answers = await enterNewestFirst(served)
      const impatient = new Connection(served)
      void impatient.request({ method: 'PUT', path: '/abandoned', body: '1' })
      await waitForQueued(served, 2)
      answers.push(sendRequest(served, { method: 'PUT', path: '/first', body: '2' }))
      await waitForQueued(served, 3)
      answers.push(sendRequest(served, { method: 'PUT', path: '/second', body: '3' }))
      await waitForQueued(served, 4)
      await delay(timeoutMs)
      await impatient.disconnect()
      await served.assertCounters(t, { gaveUp: 11 })
      writeReleaseFile(t)
      await Promise.all(answers)
      t.equal(await fetchBody(served, '/started'), expected)
    },
  )
}

withServer(
  'newest-first mode: the TLS handshake of a disconnected client is skipped',
  serverOptions(setups['a program with TLS']),
  async (t, served) => {
    const answers = await enterNewestFirst(served, { ...resolveEndpoint(served), secure: true })
    await served.until(() => served.counters.held === 2, 'the impatient clients to be counted')
    const { skipped, gaveUp } = served.counters
    // Stop the kid, so that the FIN arrives before it accepts.
    const [pid] = served.livePids as [number]
    await signal(pid, 'SIGSTOP')
    const socket = connectTo(resolveEndpoint(served))
    await new Promise<void>((sent) => socket.end('a ClientHello', sent))
    socket.destroy()
    await signal(pid, 'SIGCONT')
    await served.assertCounters(t, { skipped: skipped + 1, gaveUp: gaveUp + 1 })
    writeReleaseFile(t)
    await Promise.all(answers)
  },
)

withServer(
  'newest-first mode: with skipGone off, abandoned requests run last',
  serverOptions({ ...program, skipGone: 'off' }),
  async (t, served) => {
    const answers = await causeOverload(served)
    await served.until(() => served.server.status().newestFirst, 'newest first')
    writeReleaseFile(t)
    await Promise.all(answers)
    await served.until(() => !served.server.status().newestFirst, 'the queue to have drained')
    t.match(await fetchBody(served, '/started'), /^hold oldest( impatient)+$/)
    t.equal(served.counters.skipped, 0)
  },
)

for (const options of [{ queueOrder: 'fifo' }, { maxOrders: 1 }] as const) {
  withServer(
    `newest-first mode: ${JSON.stringify(options)} keeps FIFO order, and still counts clients that give up`,
    serverOptions({ ...handler, ...options }),
    async (t, served) => {
      const answers = await causeOverload(served)
      await served.assertCounters(t, { gaveUp: 10 })
      answers.push(sendRequest(served, '/newest'))
      await served.until(() => served.server.status().listeners[0]?.waiting === 1)
      t.equal(served.server.status().newestFirst, false)
      writeReleaseFile(t)
      await Promise.all(answers)
    },
  )
}

const timeouts = {
  'a program': { ...program, env: { TIMEOUT_MS: `${serverTimeoutMs}` } },
  'a handler module': {
    ...handler,
    requestTimeout: serverTimeoutMs,
    headersTimeout: serverTimeoutMs,
  },
}

for (const [way, options] of Object.entries(timeouts)) {
  withServer(
    `newest-first mode, ${way}: queue time does not count toward timeouts, but a slow body does`,
    serverOptions(options),
    async (t, served) => {
      const answers = await enterNewestFirst(served)
      answers.push(sendRequest(served, { path: '/upload', body: Buffer.alloc(2_000_000, 'x') }))
      const slowConnection = new Connection(served)
      const stalledRequest = slowConnection.request({
        method: 'POST',
        path: '/slow',
        headers: { 'Content-Length': '9' },
      })
      await waitForQueued(served, 3)
      await delay(serverTimeoutMs + timeoutMs)
      t.equal(served.server.status().kids[0]?.waiting, 3, 'all still wait')
      writeReleaseFile(t)
      const statuses = (await Promise.all(answers)).map(({ status }) => status)
      t.strictSame(statuses, [200, 200, 200])
      t.not((await stalledRequest).status, 200)
      t.not((await stalledRequest).failed, 'timeout')
      await slowConnection.disconnect()
    },
  )
}

withServer(
  'newest-first mode: after a request that has waited, headersTimeout applies to the next one',
  serverOptions(timeouts['a program']),
  async (t, served) => {
    const answers = await enterNewestFirst(served)
    const connection = new Connection(served)
    answers.push(connection.request('/waits'))
    await waitForQueued(served, 2)
    writeReleaseFile(t)
    await Promise.all(answers)
    const parts: Buffer[] = []
    connection.socket.on('data', (part) => parts.push(part)).write('GET / HTTP/1.1\r\nA: ')
    const trickle = setInterval(() => connection.socket.write('a'), 50)
    await withTimeout(connection.closed, 'the slow client to be dropped').finally(() =>
      clearInterval(trickle),
    )
    t.match(Buffer.concat(parts).toString(), /^HTTP\/1.1 408 /)
  },
)

withServer(
  'newest-first mode: a reload, and then a stop, serve the queue of the draining kid',
  serverOptions(program),
  async (t, served) => {
    const answers = await enterNewestFirst(served)
    for (const path of ['/a', '/b']) answers.push(sendRequest(served, path))
    await waitForQueued(served, 3)
    await served.server.reload(undefined, { force: true })
    const stopped = served.server.stop()
    await served.until(() => served.server.status().phase === 'leaving')
    writeReleaseFile(t)
    t.strictSame(
      (await Promise.all(answers)).map(({ text }) => text),
      ['/hold', '/oldest', '/a', '/b'],
    )
    await stopped
  },
)

withServer(
  'newest-first mode: a draining kid whose queue is stuck signals its app before leaveTimeout',
  serverOptions({
    ...program,
    leaveTimeout: 4_000,
    env: { EXIT_ON_SIGTERM: '1' },
    logs: [/^the shutdown is out of time: step "finish requests"/],
    mayLog: [
      ...mayLog,
      /^the app has unfinished background work/,
      /^got SIGTERM/,
      /^kid 1 exited during its/,
    ],
  }),
  async (t, served) => {
    const answers = Promise.allSettled(await enterNewestFirst(served))
    await served.server.reload(undefined, { force: true })
    await served.event('gone')
    await answers
    t.equal(served.log.filter(({ msg }) => msg.includes('got SIGTERM')).length, 1)
  },
)

withServer(
  'newest-first mode: kids queue at most backlog requests, and accept more as clients disconnect',
  serverOptions({ ...handler, backlog: 4 }),
  async (t, served) => {
    const answers = await enterNewestFirst(served)
    const first = new Connection(served)
    void first.request('/leaves')
    await waitForQueued(served, 2)
    for (const path of ['/a', '/b', '/c', '/d']) answers.push(sendRequest(served, path))
    await waitForQueued(served, 4)
    await served.until(() => served.server.status().listeners[0]?.waiting === 2)
    await first.disconnect('reset')
    await served.until(() => served.server.status().listeners[0]?.waiting === 1)
    await waitForQueued(served, 4)
    writeReleaseFile(t)
    t.ok((await Promise.all(answers)).every(({ status }) => status === 200))
  },
)

withServer(
  'newest-first mode: shedAfter answers a queued request with 503',
  serverOptions({ ...handler, shedAfter: '5s' }),
  async (t, served) => {
    const answers = await enterNewestFirst(served)
    t.match(await sendRequest(served, '/late'), { status: 503 })
    writeReleaseFile(t)
    await Promise.all(answers)
  },
)

withServer(
  'newest-first mode: plain TCP clients of the same app are not queued, and get their turn',
  serverOptions((at) => ({
    ...program,
    listen: ['127.0.0.1:0', `unix:${at}/plain`],
    env: { ECHO_PATH: `${at}/plain` },
  })),
  async (t, served) => {
    const answers = await enterNewestFirst(served)
    const plainClient = served.client({}, 1)
    await served.until(() => served.server.status().listeners[1]?.waiting === 1)
    answers.push(sendRequest(served, '/newest'))
    await waitForQueued(served, 2)
    t.equal(served.server.status().listeners[1]?.accepted, 0, 'it waits for a slot in the kernel')
    writeReleaseFile(t)
    t.match(await plainClient.outcome, { text: 'plain' })
    await Promise.all(answers)
  },
)

withServer(
  'newest-first mode, HTTP/2: canceled streams trigger it, and the newest stream starts first',
  serverOptions({ ...program, env: { HTTP2: '1' } }),
  async (t, served) => {
    const session = connectHttp2(`http://127.0.0.1:${portOf(served)}`)
    const request = (path: string) => session.request({ ':path': path })
    const get = async (path: string) => (await request(path).setEncoding('utf8').toArray()).join('')
    const answers = [get('/hold'), get('/oldest')]
    const impatient = Array.from({ length: 10 }, () => request('/impatient'))
    // The server answers a ping after it has read the frames before it.
    await withTimeout(once(session, 'remoteSettings'), 'the session to be accepted')
    await withTimeout(new Promise((resolve) => session.ping(resolve)), 'the answer to a ping')
    await giveUp(
      served,
      impatient.map((stream) => () => stream.close(constants.NGHTTP2_CANCEL)),
    )
    await served.until(() => served.server.status().newestFirst, 'newest first')
    await waitForQueued(served, 1)
    answers.push(get('/newest'))
    await waitForQueued(served, 2)
    writeReleaseFile(t)
    await Promise.all(answers)
    t.equal(await get('/started'), 'hold newest oldest')
    t.equal(served.counters.gaveUp, 10)
    await new Promise<void>((closed) => session.close(closed))
  },
)

withServer(
  'newest-first mode: waiting clients, event streams and self-requests survive a spike and reload',
  { app: fixture('listening/spike.js'), kids: 1, logs: expectedLogs, mayLog },
  async (t, served) => {
    const isOverloaded = () => served.server.status().newestFirst
    const streams: Connection[] = []
    const openStream = () =>
      new Promise((resolve, reject) => {
        const stream = new Connection(served)
        streams.push(stream)
        void stream.request({ path: '/events', onHeaders: resolve, timeout: 120_000 }).then(reject)
      })
    await Promise.all(Array.from({ length: 120 }, openStream))
    const patientRequests: Promise<unknown>[] = []
    const impatientRequests: Promise<boolean>[] = []
    let reloaded: Promise<unknown> | undefined
    const startedAt = performance.now()
    // Send twice what the kid can serve, until it has been overloaded for 300 requests.
    for (
      let sentCount = 0, remainingCount = 300;
      sentCount < 6_000 && remainingCount > 0;
      sentCount++
    ) {
      // Catch up after a delay. Otherwise a busy machine would lower the rate to what the kid serves.
      const aheadMs = startedAt + 10 * sentCount - performance.now()
      if (aheadMs > 0) await delay(aheadMs)
      else if (sentCount % 10 === 0) await nextTurn()
      if (isOverloaded()) remainingCount--
      if (remainingCount <= 250) reloaded ??= served.server.reload()
      if (remainingCount < 290 && sentCount % 30 === 0) {
        patientRequests.push(fetchBody(served, { path: '/calls-itself', timeout: 120_000 }))
        patientRequests.push(openStream().then(() => 'page'))
      }
      if (sentCount % 5 === 0)
        patientRequests.push(fetchBody(served, { path: '/', timeout: 120_000 }))
      else {
        const connection = new Connection(served)
        const answer = connection.request('/')
        void Promise.race([answer, delay(800)]).then(() => connection.disconnect())
        if (remainingCount < 150)
          impatientRequests.push(answer.then(({ status }) => status === 200))
      }
    }
    t.strictSame(
      new Set(await Promise.all(patientRequests)),
      new Set(['page']),
      'every patient client is served',
    )
    t.ok(
      (await Promise.all(impatientRequests)).includes(true),
      'some impatient clients are served too',
    )
    await Promise.all(streams.map((stream) => stream.disconnect()))
    await reloaded
    await served.until(() => !isOverloaded(), 'the overload to end')
    t.equal(served.counters.lost, 0)
  },
)
