/** Which keep-alive timeout a reverse proxy gets, and the warning if the app's own is too short. */

import { once } from 'node:events'
import { test } from 'tap'
import { Connection } from '../../support/clients/http.js'
import { rawGet } from '../../support/clients/raw-http.js'
import { Client, connectTo, resolveEndpoint, type Target } from '../../support/clients/tcp.js'
import { http1Ways, startInWay } from '../../support/harness/http1-ways.js'
import { posixSkipReason } from '../../support/harness/posix-only.js'
import { letTimePass, withTimeout } from '../../support/harness/processes.js'
import { httpApp } from '../../support/harness/server-helpers.js'
import { fixture, type ServerOptions, withServer } from '../../support/harness/test-server.js'

const proxyHeader = 'PROXY TCP4 192.0.2.7 192.0.2.1 40000 80\r\n'
const request = (header = '') => `GET / HTTP/1.1\r\nHost: a\r\n${header}\r\n`
const forwarded = request('X-Forwarded-For: 192.0.2.7\r\n')
const proxied = proxyHeader + request()

const warning = /^keepAliveTimeout may be too short for the proxy: .* sets 72 s/
const fastify = { app: fixture('listening/keep-alive.js'), kids: 1 } as const
const withProxyProtocol = { proxyProtocol: 'required' } as const

type Row = [title: string, options: ServerOptions, send: string, seconds: number, warns: boolean]
// biome-ignore format: one per line
const rows: Row[] = [
  ['the default is longer for a local proxy', httpApp('whence'), forwarded, 950, false],
  ['the default is longer with the PROXY protocol', { ...httpApp('whence'), ...withProxyProtocol }, proxied, 950, false],
  ['the option applies to the PROXY protocol too', { ...httpApp('whence'), ...withProxyProtocol, keepAliveTimeout: '15s' }, proxied, 15, false],
  ["Fastify's default stays, with a warning behind a proxy", fastify, forwarded, 72, true],
  ["Fastify's default stays, with a warning for the PROXY protocol", { ...fastify, ...withProxyProtocol }, proxied, 72, true],
  ["Fastify's default causes no warning without a proxy", fastify, request(), 72, false],
  ['a long timeout of the app stays, without a warning', { ...fastify, env: { KEEP_ALIVE_MS: '620000' } }, forwarded, 620, false],
]

for (const [title, options, send, seconds, warns] of rows)
  withServer(
    `proxy keep-alive: ${title}`,
    { ...options, logs: warns ? [warning] : [] },
    async (t, served) => {
      for (let i = 0; i < 2; i++) {
        const socket = connectTo(resolveEndpoint(served))
        socket.write(send)
        const [response] = await withTimeout(once(socket, 'data'), 'a response')
        t.match(`${response}`, `Keep-Alive: timeout=${seconds}\r\n`)
        await withTimeout(once(socket.end().resume(), 'close'), 'the connection to close')
      }
      // The stop reads the kid's output to its end.
      await served.server.stop()
      t.equal(served.log.filter(({ msg }) => warning.test(msg)).length, Number(warns), 'warnings')
    },
  )

withServer(
  'proxy keep-alive: an idle connection with a PROXY header outlasts the usual 5 s',
  { ...httpApp('whence'), ...withProxyProtocol },
  async (t, served) => {
    const socket = connectTo(resolveEndpoint(served))
    socket.write(proxied)
    await withTimeout(once(socket, 'data'), 'a response')
    await letTimePass(7_500)
    socket.write(request())
    t.match(`${await withTimeout(once(socket, 'data'), 'the second response')}`, /^HTTP\/1.1 200/)
    socket.destroy()
  },
)

/** Sends requests on one connection. Returns whether it had a timeout during and after each. */
async function timeoutsAround(served: Target, paths: string[]): Promise<boolean[]> {
  const connection = new Connection(served)
  for (const path of paths) await connection.request(path)
  const { keepAliveDelayMs, timeouts } = JSON.parse((await connection.request('/')).text)
  await connection.disconnect()
  return timeouts.slice(0, -1).map((timeoutMs: number) => timeoutMs === keepAliveDelayMs)
}

const timeoutsApp = { app: fixture('listening/socket-timeouts.js'), kids: 1 } as const

withServer(
  "proxy keep-alive: an idle socket has no timeout, but a request's own timeout applies",
  timeoutsApp,
  async (t, served) => {
    const paths = ['/', '/?later', '/?set', '/?set&later']
    const expected = [false, false, false, false, true, false, true, false]
    t.strictSame(await timeoutsAround(served, paths), expected)
  },
)

withServer(
  'proxy keep-alive: server.timeout applies, even if it equals the keep-alive delay',
  { ...timeoutsApp, env: { SERVER_TIMEOUT: '1' } },
  async (t, served) => {
    t.strictSame(await timeoutsAround(served, ['/', '/?later']), [true, true, true, true])
  },
)

withServer(
  'proxy keep-alive: an idle socket has no timeout if the app sets keepAliveTimeoutBuffer',
  { ...timeoutsApp, env: { BUFFER_MS: '500' } },
  async (t, served) => {
    t.strictSame(await timeoutsAround(served, ['/', '/?set']), [false, false, true, false])
  },
)

const limitsUploads = fixture('listening/limits-uploads.cjs')

const refusedUploadTitle =
  'proxy keep-alive: a refused upload is closed as under node, and other connections stay'
test(refusedUploadTitle, { skip: posixSkipReason(refusedUploadTitle) }, async (t) => {
  const checkWay = async (way: (typeof http1Ways)[number]) => {
    const { run, endpoint } = await startInWay(t, way, limitsUploads)
    const upload = async (path: string) => {
      const send = `POST /${path} HTTP/1.1\r\nHost: a\r\nContent-Length: 4\r\n\r\nab`
      const client = new Client(endpoint, { send })
      await client.answered
      return client
    }
    const [accepted, completed] = [await upload('202'), await upload('401')]
    completed.send('cd')
    await letTimePass(500)
    const refused = await upload('413?stop')
    t.match(await refused.outcome, { result: 'ok', text: / 413 / }, `${way} closes it`)
    accepted.send('cd')
    for (const client of [accepted, completed]) {
      client.send(rawGet())
      await t.resolves(client.waitFor(/<4>/), `${way} keeps ${await client.answered}`.slice(0, 40))
      await client.drop()
    }
    await run.stop(t)
  }
  await Promise.all(http1Ways.map(checkWay))
})

const giveWayTitle =
  'proxy keep-alive: idle connections give way at maxConnections, which stays a limit'
test(giveWayTitle, { skip: posixSkipReason(giveWayTitle) }, async (t) => {
  const checkWay = async (way: (typeof http1Ways)[number]) => {
    const { run, endpoint } = await startInWay(t, way, limitsUploads)
    const connectMany = async (length: number) => {
      const clients = Array.from({ length }, () => new Client(endpoint, { send: rawGet() }))
      await Promise.allSettled(clients.map(({ answered }) => answered))
      return clients.filter(({ socket }) => socket.bytesRead > 0)
    }
    const idle = await connectMany(4)
    await letTimePass(3_200)
    const newcomers = await connectMany(9)
    t.strictSame([idle.length, newcomers.length], [4, 4], `${way} serves four at a time`)
    for (const { outcome } of idle) t.equal((await outcome).result, 'ok')
    await Promise.all(newcomers.map((client) => client.drop()))
    await run.stop(t)
  }
  await Promise.all(http1Ways.map(checkWay))
})
