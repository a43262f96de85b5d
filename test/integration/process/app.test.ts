/**
 * Programs that call `listen()` themselves: many kinds of server, clusters, reloads, and long-lived
 * connections in a drain.
 */

import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import { existsSync, rmSync } from 'node:fs'
import { connect } from 'node:http2'
import { fetchBody, sendRequest } from '../../support/clients/http.js'
import { rawGet } from '../../support/clients/raw-http.js'
import { resolveEndpoint } from '../../support/clients/tcp.js'
import { waitUntil, withTimeout } from '../../support/harness/processes.js'
import {
  fixture,
  socketPath,
  type TestServer,
  withNewServer,
  withServer,
} from '../../support/harness/test-server.js'

const app = (name: string) => fixture(`listening/${name}`)

withServer(
  'app: serves six servers of different kinds, and closes them on stop',
  {
    app: app('servers.js'),
    listen: [...'abcdef'].map((name) => `${name}=127.0.0.1:0`),
    kids: 1,
    // It loads three frameworks, which can exceed the default 10 s on a loaded machine.
    readyTimeout: 24_000,
  },
  async (t, served) => {
    for (const [i, name] of ['express', 'fastify', 'koa'].entries()) {
      t.equal(await fetchBody(resolveEndpoint(served, i)), name)
    }

    const session = connect(`http://${served.server.status().listeners[3]?.address}`)
    const stream = session.request({ ':path': '/' }).setEncoding('utf8')
    t.equal((await withTimeout(once(stream, 'data'), 'an answer'))[0], 'HTTP/2.0')

    t.equal(
      (await served.exchange({}, 4)).text,
      '1 true IPv4 true true 1000',
      'the program sees its server as under plain node',
    )

    const head = rawGet('/', 'Connection: Upgrade\r\nUpgrade: chat\r\n')
    const chats = [served.client({ send: head }, 5), served.client({ send: head }, 5)]
    for (const chat of chats) t.match(await chat.answered, /welcome$/)
    await served.until(
      () => served.counters.detached === 2,
      'both connections to release their slots',
    )

    const ended = once(session, 'close')
    const stopped = served.server.stop()
    await withTimeout(ended, 'the HTTP/2 session to close')
    for (const chat of chats) t.match((await chat.outcome).text, / goodbye$/)
    await stopped
    t.equal(served.counters.lost, 0)
  },
)

withServer(
  'app: with clusterPrimary off it runs as a worker, and a reload waits for its requests',
  {
    app: app('forks.cjs'),
    appArgs: ['a', 'b'],
    env: { PORT: '8000' },
    kids: 1,
    clusterPrimary: 'off',
  },
  async (t, served) => {
    t.match(await fetchBody(served), /^true 0 a,b$/, 'it is the main module of a worker')
    const slowResponse = fetchBody(served, '/700')
    await served.until(() => served.counters.held > 0, 'a request to be in progress')
    await served.server.reload()
    t.match(await slowResponse, /^true 0 a,b$/, 'the request in progress finishes first')
    t.match(await fetchBody(served), /^true 0 a,b$/)
    t.equal(served.counters.lost, 0)
  },
)

withServer(
  'app: can close its server and listen again',
  { app: app('again.js'), kids: 1, logs: [/^the app also listens on port 0/] },
  async (t, served) => {
    for (let listenCount = 1; listenCount < 4; listenCount++) {
      t.equal(await fetchBody(served, '/again'), `listened ${listenCount} times`)
    }
    t.equal(served.counters.spawns, 1, 'the same kid served every time')
  },
)

/** Finds an unused UDP port. */
async function freeDatagramPort(): Promise<number> {
  const socket = createSocket('udp4').bind(0, '127.0.0.1')
  await once(socket, 'listening')
  const { port } = socket.address()
  socket.close()
  return port
}

/** Sends a datagram and returns the pid of the kid that replies. */
async function askByDatagram(port: number): Promise<number> {
  const socket = createSocket('udp4')
  try {
    socket.send('who', port, '127.0.0.1')
    const [answer] = await withTimeout(once(socket, 'message'), 'a UDP reply')
    return Number(answer)
  } finally {
    socket.close()
  }
}

const udpPort = await freeDatagramPort()

withServer(
  'app: a UDP port keeps working across a reload',
  { app: app('datagrams.cjs'), env: { DATAGRAMS: String(udpPort) }, kids: 2 },
  async (t, served) => {
    const before = served.livePids
    t.ok(before.includes(await askByDatagram(udpPort)))
    await served.server.reload()
    await served.until(
      () => served.livePids.every((pid) => !before.includes(pid)),
      'old kids to end',
    )
    t.ok(served.livePids.includes(await askByDatagram(udpPort)))
  },
)

/** Opens two long-lived connections: plain TCP, and an event stream. */
async function openLongLivedClients(testServer: TestServer) {
  const clients = [testServer.client(), testServer.client({ send: rawGet() }, 1)]
  for (const client of clients) await client.waitFor(/welcome/)
  return clients
}

const longLivedOptions = {
  app: app('long.js'),
  listen: ['127.0.0.1:0', 'http=127.0.0.1:0'],
  kids: 1,
}

withServer(
  'app: is signaled once no client waits for a response, and closes its long-lived connections',
  { ...longLivedOptions, stopTimeout: 3_600_000 },
  async (t, served) => {
    const clients = await openLongLivedClients(served)
    const plainClient = served.client({ send: 'slow 6000' })
    const httpResponse = fetchBody(resolveEndpoint(served, 1), '/6000')
    await served.until(() => served.counters.held === 4)
    await served.server.reload()
    for (const text of [(await plainClient.outcome).text, await httpResponse])
      t.match(text, /answer\n$/)
    for (const client of clients) t.match((await client.outcome).text, /goodbye\n/)
    t.match(await served.event('gone'), { kid: 1, code: 0, signal: null })
  },
)

withServer(
  'app: is signaled in time for its listeners to finish within stopTimeout',
  // The listener ends every connection itself, so nothing is cut off.
  { ...longLivedOptions, stopTimeout: 3_000 },
  async (t, served) => {
    const clients = await openLongLivedClients(served)
    clients[0]?.send('which is never answered')
    const startedAt = performance.now()
    await served.server.stop()
    const elapsedMs = performance.now() - startedAt
    for (const client of clients) t.match((await client.outcome).text, /goodbye\n/)
    t.ok(elapsedMs > 1_400, `the stop lasted ${elapsedMs.toFixed()} ms`)
    t.match(served.seen('gone'), [{ code: 0, signal: null }], 'it exits before it would be killed')
  },
)

withServer(
  'app: idle TCP clients release their slots, and are served when they send again',
  { ...longLivedOptions, slots: 2 },
  async (t, served) => {
    const silentClients = [served.client(), served.client()]
    for (const client of silentClients) await client.waitFor(/welcome/)
    const slowClients = [served.client({ send: 'slow 2000' }), served.client({ send: 'slow 2000' })]
    await served.until(() => served.counters.accepted === 4, 'the other clients to get slots')
    // Both slots are taken now, so this data must wait.
    silentClients[0]?.send('slow 1')
    for (const slowClient of slowClients) t.match((await slowClient.outcome).text, /answer\n$/)
    t.match((await silentClients[0]?.outcome)?.text, /answer\n$/)
    const stopped = served.server.stop()
    t.match(
      (await silentClients[1]?.outcome)?.text,
      /goodbye\n/,
      'the program closes the other idle connection',
    )
    await stopped
  },
)

withNewServer(
  "app: one written for pm2 is up after process.send('ready'), and gets SIGINT on stop",
  (t) => ({
    app: app('for-pm2.cjs'),
    env: { GO: `${socketPath(t)}.go` },
    kids: 1,
    waitReady: 'on',
  }),
  async (t, served) => {
    const goFile = served.server.options.env.GO as string
    const started = served.server.start()
    await waitUntil(() => existsSync(goFile), 'the program to listen')
    t.match(served.server.status().kids, [{ state: 'pending' }], 'the kid is not up yet')
    rmSync(goFile)
    await withTimeout(started, 'the server to be up')
    t.equal(await fetchBody(served), 'ready')
    await withTimeout(served.server.stop(), 'the server to stop')
    const output = served.log.filter(({ stream }) => stream === 'stdout').map(({ msg }) => msg)
    t.strictSame(output, ['listens', 'told, true', 'ends'])
  },
)

for (const [title, options, expectedMessage] of [
  [
    'app: the start fails if the program never sends ready',
    { app: app('for-pm2.cjs'), waitReady: 'on' },
    /for-pm2\.cjs has not called listen\(\) and process\.send\('ready'\), or is still busy/,
  ],
  [
    'app: the start fails if the program never listens',
    { app: app('never.js') },
    /^no kid can start: .*never\.js has not called listen\(\), or is still busy/,
  ],
] as const) {
  withNewServer(
    title,
    (t) => ({
      ...options,
      kids: 1,
      readyTimeout: 1_000,
      env: { GO: `${socketPath(t)}.go` },
      logs: [/^kid \d+ did not start within 1000 ms, so it is asked to end/],
    }),
    async (t, served) => {
      await t.rejects(served.server.start(), { message: expectedMessage })
    },
  )
}

withServer(
  'app: can let its other requests finish after an uncaught error',
  {
    app: app('lets-others-finish.js'),
    listen: '127.0.0.1:0',
    kids: 1,
    logs: [/^kid 1 ended with exit code 1/, /^kid 1 died: 1 connection lost/],
    // The stack trace.
    mayLog: [/./],
  },
  async (t, served) => {
    const waitingRequests = Array.from({ length: 20 }, () => fetchBody(served, '/wait'))
    await served.until(() => served.counters.accepted === 20)
    const failingRequest = sendRequest(served)
    t.strictSame(await Promise.all(waitingRequests), Array(20).fill('done'))
    await served.event('gone')
    t.equal(served.counters.lost, 1)
    t.equal((await failingRequest).status, 0)
  },
)
