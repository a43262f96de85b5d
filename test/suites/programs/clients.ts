/**
 * A client for each protocol that `npm run suite -- programs` tests. Each makes one request at a
 * time, and throws if it is not served.
 */

import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { type ClientHttp2Session, connect as connectHttp2 } from 'node:http2'
import type { Socket } from 'node:net'
import { PassThrough } from 'node:stream'
import { text } from 'node:stream/consumers'
import { Connection, type HttpResult, type Request } from '../../support/clients/http.js'
import { connectTo, type Endpoint, portOf, resolveEndpoint } from '../../support/clients/tcp.js'
import { letTimePass, withTimeout } from '../../support/harness/processes.js'

export type Protocol =
  | 'http'
  | 'https'
  | 'http2'
  | 'http2-secure'
  | 'graphql'
  | 'events'
  | 'ws'
  | 'socket.io'
  | 'socket.io-session'
  | 'grpc'
  | 'smtp'
  | 'ftp'
  | 'tcp'
  | 'tls'

/** `request` makes one request, on a new or a kept connection, and throws if it is not served. */
export interface Client {
  ask(): Promise<void>
  end(): void
}

/** The behavior of an HTTP/1 client. */
export interface HttpBehavior {
  /** Use keep-alive. */
  readonly keepAlive: boolean
  /** Send a POST body in two parts. */
  readonly posts: boolean
}

/** The WebSocket close code for a server that is shutting down. */
const goingAwayCode = 1001

/** @throws Error unless the WebSocket was closed with code 1001 */
function assertGoingAway(code: number): undefined {
  if (code !== goingAwayCode) throw new Error(`the socket was closed with code ${code}`)
}

const requestTimeoutMs = 20_000
/** The delay between the two parts of a body. */
const secondPartDelayMs = 10
const bodyPart = 'x'.repeat(10_000)
const host = '127.0.0.1'
const anyCertificate = { rejectUnauthorized: false }
const connectionClose = { Connection: 'close' }

/** Creates a client. `load` resolves the third-party client packages. */
export function createClient(
  protocol: Protocol,
  address: Endpoint,
  load: NodeJS.Require,
  behavior: HttpBehavior,
): Client {
  const { ask, end = () => {} } =
    protocol === 'http' || protocol === 'https'
      ? httpClient(
          { ...address, secure: protocol === 'https' },
          behavior.keepAlive,
          behavior.posts ? postRequest : getRequest,
        )
      : clientFactories[protocol](portOf(address), load)
  return { ask: () => withTimeout(ask(), 'an answer', requestTimeoutMs), end }
}

interface ProtocolClient {
  ask(): Promise<void>
  end?(): void
}

const clientFactories: Readonly<
  Record<
    Exclude<Protocol, 'http' | 'https'>,
    (port: number, load: NodeJS.Require) => ProtocolClient
  >
> = {
  graphql: (port) => httpClient(resolveEndpoint(port), true, graphqlRequest),
  http2: (port) => http2(`http://${host}:${port}`),
  'http2-secure': (port) => http2(`https://${host}:${port}`),
  events: (port) => ({
    async ask() {
      const connection = new Connection(resolveEndpoint(port))
      let events = 0
      // The program may end the stream early, but the stream must start.
      const onEvent = () => (++events > 5 ? connection.disconnect() : undefined)
      const answer = await connection.request({
        path: '/events',
        headers: connectionClose,
        onBodyPart: onEvent,
      })
      await connection.disconnect()
      assertHttpServed(answer.failed === 'left' ? { ...answer, failed: undefined } : answer)
    },
  }),
  ws: (port, load) => ({
    async ask() {
      const { WebSocket } = load('ws')
      let answer: string | undefined
      // The server may close before it has read the message. A real client then reconnects.
      while (answer === undefined) {
        const socket = new WebSocket(`ws://${host}:${port}`)
        const closed = once(socket, 'close')
        // Avoid an unhandled rejection: waiting for 'open' below throws the same error.
        closed.catch(() => {})
        await once(socket, 'open')
        socket.send('served')
        const message = once(socket, 'message').then(([data]) => String(data))
        answer = await Promise.race([message, closed.then(([code]) => assertGoingAway(code))])
        socket.close()
        await closed
      }
      assertServed(answer)
    },
  }),
  'socket.io': (port, load) => ({
    async ask() {
      // A draining kid drops connections that the app does not close. This client then reconnects
      // and retries unacknowledged events.
      const options = { transports: ['websocket'], forceNew: true, ackTimeout: 2_000, retries: 5 }
      const socket = load('socket.io-client')(`http://${host}:${port}`, options)
      try {
        assertServed(await socket.emitWithAck('echo', 'served'))
      } finally {
        socket.disconnect()
      }
    },
  }),
  'socket.io-session'(port, load) {
    // One socket for all requests. It begins by polling, and has to reconnect by itself.
    const auth = { name: randomUUID() }
    const options = { auth, forceNew: true, ackTimeout: 2_000, retries: 30 }
    const socket = load('socket.io-client')(`http://${host}:${port}`, options)
    return {
      ask: async () => assertServed(await socket.emitWithAck('echo', 'served')),
      end: () => socket.disconnect(),
    }
  },
  grpc(port, load) {
    const { Client, credentials } = load('@grpc/grpc-js')
    const client = new Client(`${host}:${port}`, credentials.createInsecure())
    return {
      ask: () =>
        new Promise((resolve, reject) => {
          const onAnswer = (error: Error | null, answer: string) =>
            error === null ? resolve(assertServed(answer)) : reject(error)
          client.makeUnaryRequest('/test.Test/Say', Buffer.from, String, 'hello', onAnswer)
        }),
      end: () => client.close(),
    }
  },
  smtp: (port, load) => ({
    async ask() {
      const sender = load('nodemailer').createTransport({ host, port, tls: anyCertificate })
      const mail = { from: 'a@example.com', to: 'b@example.com', subject: 'x', text: 'hello' }
      assertServed((await sender.sendMail(mail)).response)
    },
  }),
  ftp: (port, load) => ({
    async ask() {
      const client = new (load('basic-ftp').Client)()
      try {
        await client.access({ host, port })
        const files: { name: string }[] = await client.list()
        if (!files.some(({ name }) => name === 'ftp.cjs')) throw new Error('it lists no files')
        // Like the listing, this opens a passive data connection.
        const download = new PassThrough()
        const [source] = await Promise.all([
          text(download),
          client.downloadTo(download, 'answer.cjs'),
        ])
        assertServed(source)
      } finally {
        client.close()
      }
    },
  }),
  tcp: (port) => ({ ask: () => checkEcho(connectTo(resolveEndpoint(port))) }),
  tls: (port) => ({ ask: () => checkEcho(connectTo({ ...resolveEndpoint(port), secure: true })) }),
}

function getRequest(): Request {
  return { path: '/' }
}

function postRequest(): Request {
  async function* body() {
    yield bodyPart
    await letTimePass(secondPartDelayMs)
    yield bodyPart
  }
  return { path: '/', headers: { 'Content-Type': 'text/plain' }, body: body() }
}

function graphqlRequest(): Request {
  const headers = { 'Content-Type': 'application/json' }
  return { path: '/graphql', headers, body: JSON.stringify({ query: '{ hello }' }) }
}

function httpClient(address: Endpoint, keepAlive: boolean, next: () => Request): ProtocolClient {
  let connection: Connection | undefined
  const ask = async () => {
    if (!keepAlive || !connection?.isReusable) connection = new Connection(address)
    const request = next()
    const headers = { ...request.headers, ...(keepAlive ? {} : connectionClose) }
    assertHttpServed(await connection.request({ ...request, headers }))
  }
  return { ask, end: () => void connection?.disconnect() }
}

function assertHttpServed({ failed, status, text }: HttpResult): void {
  if (failed !== undefined) throw new Error(failed)
  if (status !== 200) throw new Error(`${status}: ${text.slice(0, 80)}`)
  assertServed(text)
}

/** Every program includes "served" somewhere in its response. */
function assertServed(answer: string): void {
  if (!answer.includes('served'))
    throw new Error(`it answers ${JSON.stringify(answer.slice(0, 80))}`)
}

function http2(address: string): ProtocolClient {
  let session: ClientHttp2Session | undefined
  const ask = async (): Promise<void> => {
    if (session === undefined || session.closed || session.destroyed) {
      session = connectHttp2(address, anyCertificate)
      session.on('error', () => {})
    }
    try {
      assertServed(await text(session.request({ ':path': '/' })))
    } catch (error) {
      // Node.js refuses a stream that the client starts just as GOAWAY arrives, so retry.
      if (!/REFUSED_STREAM/.test((error as Error).message)) throw error
      await ask()
    }
  }
  return { ask, end: () => session?.close() }
}

/** Sends a line, reads until its echo arrives, and checks the greeting before it. */
async function checkEcho(socket: Socket): Promise<void> {
  socket.write('hello\n')
  let received = ''
  for await (const chunk of socket) {
    received += chunk
    if (received.includes('hello\n')) break
  }
  assertServed(received)
}
