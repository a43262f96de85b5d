/** SCGI in real kids: bad requests, and slow or disconnecting clients behind nginx and lighttpd. */

import { createHash, randomBytes } from 'node:crypto'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import { Connection, fetchBody } from '../../support/clients/http.js'
import { badRequests, request } from '../../support/clients/scgi-requests.js'
import { shortTempDirectory } from '../../support/harness/addresses.js'
import { nginxConfig, skipIfMissing, startPeer } from '../../support/harness/peers.js'
import { waitUntil } from '../../support/harness/processes.js'
import { withServerUnless } from '../../support/harness/server-helpers.js'
import { handlerOptions, type TestServer, withServer } from '../../support/harness/test-server.js'

const options = { ...handlerOptions('speaks-scgi'), protocol: 'scgi', kids: 1 } as const

/** Both kinds of handler must respond identically. */
const handlerKinds = [
  ['async SCGI', options],
  ['blocking SCGI', { ...options, ...handlerOptions('speaks-scgi-and-blocks'), blocking: 'on' }],
] as const

/** Sends bytes over one connection, and returns the response or the kind of failure. */
async function send(served: TestServer, bytes: Buffer, end = false): Promise<string> {
  const client = served.client()
  client.socket.write(bytes)
  if (end) client.socket.end()
  const { result, text } = await client.outcome
  return result === 'ok' ? text : result
}

const pidRequest = request('', { REQUEST_URI: '/pid' })

for (const [how, options] of handlerKinds) {
  const failingOptions = { ...options, logs: [/^the SCGI handler failed$/] }
  withServer(
    `${how}: the kid survives every bad request`,
    failingOptions,
    assertSurvivesBadRequests,
  )
}

async function assertSurvivesBadRequests(t: Test, served: TestServer): Promise<void> {
  const pid = served.pid(1)
  const badRequestPattern = /^Status: 400 Bad Request\r\n/
  for (const { title, bytes } of badRequests) {
    t.match(await send(served, bytes), badRequestPattern, title)
  }
  const body = request('a body', { REQUEST_URI: '/hash' })
  t.match(await send(served, body.subarray(0, 20), true), badRequestPattern, 'a header cut off')
  t.match(await send(served, body.subarray(0, -1), true), badRequestPattern, 'a body cut off')
  t.match(
    await send(served, Buffer.concat([body, body])),
    / 200 OK.*\r\n\r\n6 /s,
    'a body too long',
  )
  const throwResponse = await send(served, request('', { REQUEST_URI: '/throws' }))
  t.match(throwResponse, /^Status: 500 Internal Server Error\r\n/, 'a handler that throws')
  const goneClient = served.client()
  // Earlier requests have logged this line too.
  const bodyCount = () => served.log.filter(({ msg }) => msg === 'the body begins').length
  const before = bodyCount()
  goneClient.socket.write(body.subarray(0, -1))
  await waitUntil(() => bodyCount() > before, 'its request to be served')
  goneClient.socket.resetAndDestroy()
  await goneClient.outcome
  t.equal((await send(served, pidRequest)).split('\r\n\r\n')[1], `${pid}`, 'the same kid serves')
  t.equal(served.counters.deaths, 0)
  const { accepted, done, cut, skipped, held, lost } = served.counters
  t.equal(done + cut + skipped, accepted - held)
  t.equal(lost, 0)
  const refusals = served.log.filter(({ level, msg }) => level === 20 && refusalPattern.test(msg))
  t.ok(refusals.length > badRequests.length, 'each bad request is logged at debug level')
}

const refusalPattern = /^(an SCGI request was refused|the connection has ended: )/

for (const [how, options] of handlerKinds) {
  withServer(
    `${how}: headersTimeout applies to the SCGI header`,
    { ...options, headersTimeout: 500 },
    async (t, served) => {
      t.match(await send(served, Buffer.from('24:CONT')), /^Status: 408 Request Timeout/)
      t.match(await send(served, pidRequest), `${served.pid(1)}`)
    },
  )
}

/** The addresses for the web server in front: one to listen on and two to forward to. */
interface FrontAddresses {
  readonly directory: string
  /** Its HTTP socket. Paths under /unix and /tcp are forwarded to the matching backend. */
  readonly socket: string
  readonly unix: string
  readonly port: number
}

/** A web server that runs in the foreground. */
interface WebServer {
  /** Whether it streams request bodies instead of buffering them. */
  readonly streams: boolean
  readonly name: string
  config(front: FrontAddresses): string
  args(config: string, front: FrontAddresses): string[]
}

const nginx: WebServer = {
  name: 'nginx',
  streams: false,
  config: ({ directory, socket, unix, port }) =>
    nginxConfig(
      directory,
      `
      client_max_body_size 0;
      scgi_buffering off;
      scgi_param SCGI 1;
      scgi_param REQUEST_METHOD $request_method;
      scgi_param REQUEST_URI $request_uri;
      scgi_param QUERY_STRING $query_string;
      server {
        listen unix:${socket};
        location /unix/ { scgi_pass unix:${unix}; }
        location /tcp/ { scgi_pass 127.0.0.1:${port}; }
      }`,
    ),
  args: (config, { directory }) => ['-p', directory, '-c', config, '-e', 'stderr'],
}

const lighttpd: WebServer = {
  name: 'lighttpd',
  streams: true,
  config: ({ directory, socket, unix, port }) => `
    server.document-root = "${directory}"
    server.bind = "${socket}"
    server.upload-dirs = ("${directory}")
    server.modules = ("mod_scgi")
    server.stream-request-body = 2
    server.stream-response-body = 2
    scgi.server = (
      "/unix" => (("socket" => "${unix}", "check-local" => "disable")),
      "/tcp" => (("host" => "127.0.0.1", "port" => ${port}, "check-local" => "disable")),
    )`,
  args: (config) => ['-D', '-f', config],
}

const hashOf = (body: Buffer) => createHash('sha256').update(body).digest('hex')

/**
 * Sends every kind of request through a web server, and checks that the single slot is freed after
 * each.
 */
async function testThroughWebServer(
  t: Test,
  served: TestServer,
  socket: string,
  prefix: string,
  streams: boolean,
): Promise<void> {
  const pid = `${served.pid(1)}`
  const pidOfKid = () => fetchBody(socket, `${prefix}/pid`)
  const countBodies = () => served.log.filter(({ msg }) => msg === 'the body begins').length
  const largeBody = randomBytes(10_000_000)
  /**
   * Sends half of a 200 kB body, and waits until the handler or the buffering web server has it.
   */
  const sendHalf = async () => {
    const before = countBodies()
    const connection = new Connection(socket)
    const headers = { 'Content-Length': '200000' }
    const answer = connection.request({
      path: `${prefix}/hash`,
      headers,
      body: largeBody.subarray(0, 100_000),
    })
    const { socket: own } = connection
    const isSent = () => own.bytesWritten > 100_000 && own.writableLength === 0
    await waitUntil(streams ? () => countBodies() > before : isSent, 'half of a body to be taken')
    return { connection, answer }
  }

  const list = await fetchBody(socket, `${prefix}/list?b=c`)
  t.match(list, /^QUERY_STRING: "b=c"$.*^REQUEST_METHOD: "GET"$.*^SCGI: "1"$/ms, prefix)

  const post = await fetchBody(socket, { path: `${prefix}/hash`, body: largeBody })
  t.equal(post, `10000000 ${hashOf(largeBody)}`, 'a body of 10 MB')

  const slowUpload = await sendHalf()
  if (!streams) t.equal(await pidOfKid(), pid, 'a slow client holds no slot')
  slowUpload.connection.socket.write(largeBody.subarray(100_000, 200_000))
  const text = `200000 ${hashOf(largeBody.subarray(0, 200_000))}`
  t.match(await slowUpload.answer, { status: 200, text }, 'a slow body')
  await slowUpload.connection.disconnect()

  await (await sendHalf()).connection.disconnect()
  t.equal(await pidOfKid(), pid, 'a client that disconnects while sending')

  const reader = new Connection(socket)
  t.match(
    await reader.request({ path: `${prefix}/endless`, onBodyPart: () => reader.disconnect() }),
    {
      failed: 'left',
    },
  )
  t.equal(await pidOfKid(), pid, 'a client that disconnects while reading')
}

const webServerCases = [nginx, lighttpd].flatMap((server) =>
  handlerKinds.map((kind) => ({ server, kind })),
)
for (const { server, kind } of webServerCases) {
  const [how, options] = kind
  withServerUnless(
    skipIfMissing(server.name),
    `${how}: works behind ${server.name}, over a Unix socket and over TCP`,
    (t) => ({ ...options, listen: [`unix:${join(shortTempDirectory(t), 's')}`, '127.0.0.1:0'] }),
    async (t, served) => {
      const [unix, tcp] = served.server.addresses
      if (unix?.kind !== 'unix' || tcp?.kind !== 'tcp') throw new Error('no such listeners')
      const directory = shortTempDirectory(t)
      const front = { directory, socket: join(directory, 'h'), unix: unix.path, port: tcp.port }
      const config = join(directory, 'conf')
      writeFileSync(config, server.config(front))
      const peer = startPeer(t, server.name, server.args(config, front))
      try {
        await peer.waitUntilListening(front.socket)
        for (const prefix of ['/unix', '/tcp'])
          await testThroughWebServer(t, served, front.socket, prefix, server.streams)
      } catch (error) {
        t.comment(peer.outputTail)
        throw error
      } finally {
        await peer.signalAndWait('SIGKILL')
      }
    },
  )
}
