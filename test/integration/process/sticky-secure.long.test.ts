/** Sticky sessions with TLS, HTTP/2 and the PROXY protocol. */

import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import {
  type ClientHttp2Session,
  connect,
  type IncomingHttpHeaders,
  type OutgoingHttpHeaders,
} from 'node:http2'
import { text } from 'node:stream/consumers'
import { type ConnectionOptions, connect as connectSecurely } from 'node:tls'
import { connectTo, portOf, resolveEndpoint } from '../../support/clients/tcp.js'
import { shortTempDirectory } from '../../support/harness/addresses.js'
import { makeCertificate } from '../../support/harness/certificates.js'
import { waitUntil, withTimeout } from '../../support/harness/processes.js'
import { fixture, type TestServer, withServer } from '../../support/harness/test-server.js'
import { sendToKid, sessionHandler, sessionProgram, twoKids } from './sessions.js'

async function requestOverHttp2(
  session: ClientHttp2Session,
  headers: OutgoingHttpHeaders,
  body?: string,
) {
  const stream = session.request(headers, { endStream: body === undefined })
  if (body !== undefined) stream.end(body)
  const [response] = (await withTimeout(once(stream, 'response'), 'a response')) as [
    IncomingHttpHeaders,
  ]
  return {
    response,
    pid: Number(response['x-pid']),
    text: await withTimeout(text(stream), 'a body'),
  }
}

async function connectHttp2ToKid(served: TestServer, pid: number, handshake: ConnectionOptions) {
  const sessions: ClientHttp2Session[] = []
  await waitUntil(async () => {
    const options = { ...handshake, rejectUnauthorized: false }
    const session = connect(`https://127.0.0.1:${portOf(served)}`, options).on('error', () => {})
    sessions.push(session)
    return (await requestOverHttp2(session, { ':path': '/' })).pid === pid
  }, `a connection to the kid ${pid}`)
  for (const miss of sessions.slice(0, -1)) miss.destroy()
  return sessions.at(-1) as ClientHttp2Session
}

/** What the app saw, without the one value that differs between two connections. */
function parseDescription(json: string) {
  const { remotePort, ...description } = JSON.parse(json)
  return { ...description, hasRemotePort: remotePort > 0 }
}

let handshake: ConnectionOptions = {}

withServer(
  "sticky sessions: an app's own HTTPS and HTTP/2 server sees the client's TLS connection",
  (t) => {
    const directory = shortTempDirectory(t)
    const issuer = makeCertificate(directory, { names: ['authority'] })
    const { cert, key } = makeCertificate(directory, { names: ['client'], issuer })
    handshake = { cert: readFileSync(cert), key: readFileSync(key), servername: 'localhost' }
    return { ...sessionProgram, appArgs: ['secure', issuer.cert], mayLog: [/SIGKILL|lost/] }
  },
  async (t, served) => {
    const endpoint = { ...resolveEndpoint(served), secure: true, handshake }
    const { owner, other, headers } = await twoKids(served, endpoint)
    const direct = await sendToKid(endpoint, owner, { path: '/describe', headers })
    const relayed = await sendToKid(endpoint, other, { path: '/describe', headers })
    t.match(JSON.parse(direct.text), { encrypted: true, tls: { authorized: true, issuer: /:/ } })
    t.strictSame(parseDescription(relayed.text), parseDescription(direct.text), 'HTTP/1')

    const atOwner = await connectHttp2ToKid(served, owner, handshake)
    const atOther = await connectHttp2ToKid(served, other, handshake)
    const opened = await requestOverHttp2(atOwner, { ':path': '/mcp', ':method': 'POST' }, '')
    const session = { 'mcp-session-id': opened.response['mcp-session-id'] }
    const describe = async (connection: ClientHttp2Session) =>
      parseDescription(
        (await requestOverHttp2(connection, { ':path': '/describe', ...session })).text,
      )
    t.strictSame(await describe(atOther), await describe(atOwner), 'HTTP/2')
    const body = 'x'.repeat(300_000)
    const echo = await requestOverHttp2(
      atOther,
      { ':path': '/echo', ':method': 'POST', ...session },
      body,
    )
    t.ok(echo.pid === owner && echo.text === body, 'a body larger than the flow control window')
    const empty = await requestOverHttp2(atOther, { ':path': '/empty', ...session })
    t.equal(empty.response[':status'], 204)

    const trailing = atOther.request(
      { ':path': '/echo', ':method': 'POST', ...session },
      { waitForTrailers: true },
    )
    trailing
      .once('wantTrailers', () => trailing.sendTrailers({ 'x-sum': '1' }))
      .resume()
      .end('hi')
    t.match(await withTimeout(once(trailing, 'trailers'), 'trailers'), [{ 'x-sum': '1' }])

    const cancelled = atOther.request({ ':path': '/hold', ...session })
    await served.logged(/^holds \/hold/)
    cancelled.close(8)
    await served.logged(/^closed \/hold/)

    const events = atOther.request({ ':path': '/events', ...session }).on('error', () => {})
    const isClosed = new Promise((resolve) => events.once('close', resolve))
    await withTimeout(once(events, 'data'), 'an event')
    process.kill(owner, 'SIGKILL')
    await withTimeout(isClosed, 'the stream to close')
    t.ok(events.rstCode, 'a response that was cut off is reset')
    const unknown = await requestOverHttp2(atOther, { ':path': '/', ...session })
    t.strictSame([unknown.response[':status'], unknown.pid], [404, other])
    for (const each of [atOwner, atOther]) each.destroy()
  },
)

const pem = fixture('listening/localhost.pem')

withServer(
  "sticky sessions: with preforkd's TLS and a PROXY header, the owner sees the real client",
  {
    ...sessionHandler,
    listen: '127.0.0.1:0?tls',
    tlsCert: pem,
    tlsKey: pem,
    proxyProtocol: 'required',
  },
  async (t, served) => {
    const send = async (start: string, header = '') => {
      const socket = connectTo(resolveEndpoint(served))
      socket.write('PROXY TCP4 192.0.2.7 192.0.2.1 4711 443\r\n')
      const secure = connectSecurely({ socket, rejectUnauthorized: false })
      secure.write(`${start} HTTP/1.1\r\nHost: a\r\nConnection: close\r\n${header}\r\n`)
      return withTimeout(text(secure), 'a response')
    }
    const header = /Mcp-Session-Id: .*\r\n/.exec(await send('POST /mcp'))?.[0]
    // Each relayed request adds the tunnel to the accepted connections.
    let clientCount = 1
    await waitUntil(async () => {
      const seen = JSON.parse((await send('GET /describe', header)).split('\r\n\r\n')[1] as string)
      t.match(seen, {
        remoteAddress: '192.0.2.7',
        remotePort: 4711,
        localPort: 443,
        encrypted: true,
      })
      clientCount++
      await served.until(
        () => served.counters.held === 0 && served.counters.accepted >= clientCount,
      )
      return served.counters.accepted > clientCount
    }, 'a relayed request')
  },
)
