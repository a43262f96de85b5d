/**
 * Programs with their own TLS or HTTP/2 servers: idle connections hold no slot, and a drain loses
 * no request.
 */

import { once } from 'node:events'
import { type ClientHttp2Session, connect } from 'node:http2'
import { text } from 'node:stream/consumers'
import type { ConnectionOptions, TLSSocket } from 'node:tls'
import { Connection } from '../../support/clients/http.js'
import { connectTo, portOf, resolveEndpoint } from '../../support/clients/tcp.js'
import { withTimeout } from '../../support/harness/processes.js'
import { fixture, type TestServer, withServer } from '../../support/harness/test-server.js'

const options = {
  app: fixture('listening/secure.js'),
  listen: [...'abc'].map((name) => `${name}=127.0.0.1:0`),
}

/** Opens an HTTP/1 connection over TLS. */
function openTlsConnection(
  served: TestServer,
  listener = 0,
  handshake: ConnectionOptions = {},
): Connection {
  return new Connection({ ...resolveEndpoint(served, listener), secure: true, handshake })
}

/** Returns the body of an HTTP/2 response. */
function requestOverHttp2(session: ClientHttp2Session, path: string): Promise<string> {
  return withTimeout(text(session.request({ ':path': path })), 'an answer')
}

withServer(
  'app: TLS and HTTP/2 connections hold a slot only during requests',
  { ...options, kids: 1, slots: 1, logs: [/the app failed/] },
  async (t, served) => {
    const first = openTlsConnection(served)
    const secureSession = connect(`https://127.0.0.1:${portOf(served, 1)}`, {
      rejectUnauthorized: false,
    })
    const plainSession = connect(`http://127.0.0.1:${portOf(served, 2)}`)
    const waitForHeld = (count: number) =>
      served.until(
        () => served.server.status().kids[0]?.held === count,
        `${count} slots to be held`,
      )
    for (const round of ['first', 'second']) {
      t.equal((await first.request('/0')).text, 'HTTP/1.1', round)
      t.equal(await requestOverHttp2(secureSession, '/0'), 'HTTP/2.0', round)
      t.equal(await requestOverHttp2(plainSession, '/0'), 'HTTP/2.0', round)
    }

    const fallback = openTlsConnection(served, 1)
    t.equal((await fallback.request('/0')).text, 'HTTP/1.1')
    t.match((await fallback.request('/fail')).text, /^Internal Server Error/)
    t.match(await requestOverHttp2(secureSession, '/fail'), /^Internal Server Error/)
    await waitForHeld(0)

    const order: string[] = []
    const slowRequest = requestOverHttp2(secureSession, '/200').then(() => order.push('slow'))
    await waitForHeld(1)
    await Promise.all([
      slowRequest,
      requestOverHttp2(plainSession, '/0').then(() => order.push('waited')),
    ])
    t.strictSame(order, ['slow', 'waited'], 'a stream waits for the slot')

    const chat = connectTo({ ...resolveEndpoint(served), secure: true })
    chat.write('GET / HTTP/1.1\r\nHost: a\r\nConnection: Upgrade\r\nUpgrade: chat\r\n\r\n')
    t.match(String(await withTimeout(once(chat, 'data'), 'a welcome')), /welcome$/)
    await served.until(
      () => served.counters.detached === 1,
      'the upgraded connection to release its slot',
    )
    t.equal((await first.request('/0')).text, 'HTTP/1.1')
    for (const connection of [first.socket, fallback.socket, chat, secureSession, plainSession])
      connection.destroy()
  },
)

/**
 * Connects, and returns whether the session was resumed and the current session. TLS 1.2 delivers
 * that with the handshake.
 */
async function handshake(served: TestServer, session?: Buffer) {
  const connection = openTlsConnection(served, 0, { session, maxVersion: 'TLSv1.2' })
  const socket = connection.socket as TLSSocket
  if ((await connection.request('/0')).status !== 200) throw new Error('no answer')
  const sessionInfo = {
    isResumed: socket.isSessionReused(),
    session: socket.getSession() as Buffer,
  }
  await connection.disconnect()
  return sessionInfo
}

for (const keys of [undefined, 'own']) {
  withServer(
    `app: a TLS session resumes at every kid, ${keys === undefined ? 'with shared ticket keys' : 'with the ticket keys of the app'}`,
    { ...options, appArgs: keys === undefined ? [] : [keys], kids: 3, pick: 'fair' },
    async (t, served) => {
      const { session } = await handshake(served)
      const resumed = async () => {
        const visits = []
        for (let i = 0; i < 6; i++) visits.push((await handshake(served, session)).isResumed)
        return visits.filter(Boolean).length
      }
      t.equal(await resumed(), 6)
      await served.server.reload()
      t.equal(
        await resumed(),
        keys === undefined ? 0 : 6,
        "a reload renews shared keys, but not the program's own",
      )
    },
  )
}

withServer(
  'app: HTTP/2 clients lose no request in a reload',
  { ...options, kids: 1 },
  async (t, served) => {
    let answers = 0
    let isDone = false
    /** Sends requests in a loop, and reconnects after each GOAWAY. */
    const client = async (address: string) => {
      let session: ClientHttp2Session | undefined
      while (!isDone) {
        if (session === undefined || session.closed || session.destroyed) {
          session = connect(address, { rejectUnauthorized: false })
        }
        const answer = await requestOverHttp2(session, '/2').catch((error) => {
          // The client itself refuses a stream that it started just as the GOAWAY arrived.
          if (!/REFUSED_STREAM/.test(error.message)) throw error
        })
        if (answer === undefined) continue
        t.equal(answer, 'HTTP/2.0')
        answers++
      }
      session?.close()
    }
    const addresses = [
      `https://127.0.0.1:${portOf(served, 1)}`,
      `http://127.0.0.1:${portOf(served, 2)}`,
    ]
    const clients = Promise.all([...addresses, ...addresses].map(client))
    for (let reloads = 0; reloads < 2; reloads++) {
      const before = answers
      await served.until(() => answers > before + 20, 'the clients to be served')
      await served.server.reload()
    }
    isDone = true
    await clients
    t.equal(served.counters.lost, 0)
  },
)

withServer(
  'app: a response with Connection: close arrives in full although the client keeps sending',
  { ...options, kids: 1 },
  async (t, served) => {
    const socket = connectTo({ ...resolveEndpoint(served), secure: true })
    socket.write('GET /large HTTP/1.1\r\nHost: a\r\n\r\n')
    let length = 0
    // Closing with unread data would reset the connection.
    for await (const part of socket) {
      length += (part as Buffer).length
      if (socket.writable) socket.write('GET /0 HTTP/1.1\r\nHost: a\r\n\r\n')
    }
    t.ok(length > 3_000_000, `${length} bytes have come`)
  },
)
