/**
 * Each HTTP/2 request needs a slot, however many a client multiplexes, and has the same timeouts as
 * in HTTP/1.
 */

import { once } from 'node:events'
import { type ClientHttp2Session, connect, type OutgoingHttpHeaders } from 'node:http2'
import { text } from 'node:stream/consumers'
import { withTimeout } from '../../support/harness/processes.js'
import { httpApp } from '../../support/harness/server-helpers.js'
import { withServer } from '../../support/harness/test-server.js'

const options = httpApp('counts-requests')

/** Returns the response body, or the status if it is not 200. */
async function ask(session: ClientHttp2Session, path: string, method = 'GET'): Promise<string> {
  const stream = session.request({ ':path': path, ':method': method })
  const [{ ':status': status }] = (await withTimeout(once(stream, 'response'), 'an answer')) as [
    OutgoingHttpHeaders,
  ]
  const body = await withTimeout(text(stream), 'the end of the body')
  return status === 200 ? body : `${status}`
}

withServer(
  'HTTP/2: concurrent requests never exceed the slots, and clients take turns',
  { ...options, slots: 2 },
  async (t, served) => {
    const kid = () => served.server.status().kids[0]
    const [busy, other] = [connect(served.server.url), connect(served.server.url)]
    // A new connection has a slot too, which must not be mistaken for that of a request.
    await Promise.all([ask(busy, '/0'), ask(other, '/0')])
    await served.until(() => kid()?.parked === 2, 'both connections to be idle')
    const firstStreams = [busy.request({ ':path': '/never' }), busy.request({ ':path': '/never' })]
    await served.until(() => kid()?.held === 1, 'the first requests to start')
    const busyRequests = Array.from({ length: 8 }, () => ask(busy, '/30'))
    busyRequests.push(ask(other, '/29'))
    await served.until(() => kid()?.waiting === 1, 'the other client to wait')
    for (const stream of firstStreams) stream.close()
    await Promise.all(busyRequests)
    t.equal(await ask(other, '/most'), '2')
    // Ask the kid: a client that reads late gets the answers of one connection before the other's.
    const order = (await ask(other, '/answered')).split(',').filter((path) => path !== '/0')
    t.ok(order.slice(0, 4).includes('/29'), `the other client is answered in its turn: ${order}`)

    const endlessStreams = [
      busy.request({ ':path': '/never' }),
      busy.request({ ':path': '/never' }),
    ]
    const withdrawnStream = busy.request({ ':path': '/0' })
    await served.until(() => kid()?.held === 1, 'the requests to start')
    const nextResponse = ask(other, '/1')
    const newSession = connect(served.server.url)
    const newestResponse = ask(newSession, '/2')
    await served.until(() => kid()?.parked === 2 && kid()?.waiting !== 0, 'both clients to wait')
    withdrawnStream.close()
    for (const stream of endlessStreams) stream.close()
    t.strictSame(
      await Promise.all([nextResponse, newestResponse]),
      ['/1', '/2'],
      'both are served although the kid was full',
    )
    t.equal(await ask(other, '/most'), '2')
    await served.until(() => kid()?.held === 0, 'all slots to be free')

    for (let i = 0; i < 3; i++) busy.request({ ':path': '/never' }).on('error', () => {})
    await served.until(() => kid()?.held === 1, 'the requests to start')
    const lateResponse = ask(other, '/3')
    await served.until(() => kid()?.waiting === 1, 'the request to wait')
    busy.destroy()
    t.equal(await lateResponse, '/3', 'a client that disconnects releases all its slots')
    for (const session of [other, newSession]) session.destroy()
  },
)

withServer(
  'HTTP/2: a request that times out does not affect its connection',
  { ...options, slots: 4, requestTimeout: 200, sendTimeout: 200, connectionTimeout: 2000 },
  async (t, { server }) => {
    const session = connect(server.url)
    const stuckStream = session.request({ ':path': '/much' })
    const [error] = await Promise.all([
      withTimeout(once(stuckStream, 'error'), 'the unread response to be reset'),
      ask(session, '/body', 'POST').then((answer) => t.equal(answer, '408')),
      ask(session, '/never').then((answer) => t.equal(answer, '503')),
    ])
    t.match(error, [{ code: 'ERR_HTTP2_STREAM_ERROR' }])
    t.equal(await ask(session, '/1'), '/1', 'the connection is still usable')
    session.destroy()
  },
)

withServer(
  'HTTP/2: a client gets GOAWAY when the kid is at maxParked',
  { ...options, maxParked: 1, keepAliveTimeout: '10m' },
  async (t, served) => {
    const parkedSession = connect(served.server.url)
    await ask(parkedSession, '/0')
    await served.until(
      () => served.server.status().kids[0]?.parked === 1,
      'the connection to be parked',
    )
    const nextSession = connect(served.server.url)
    const goaway = once(nextSession, 'goaway')
    // An active connection does not count against the limit.
    const stream = nextSession.request({ ':path': '/never' })
    await withTimeout(goaway, 'the GOAWAY frame')
    t.notOk(stream.closed, 'the running request continues')
    for (const session of [parkedSession, nextSession]) session.destroy()
  },
)
