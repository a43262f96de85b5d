/** Which kid serves a request, and what each kid records about its sessions. */

import { EventEmitter } from 'node:events'
import { test } from 'tap'
import { SessionRouter } from '../../../../../src/features/serving/sticky/kid/router.js'
import { slotKey } from '../../../../../src/kid/runtime/handler/shared-symbols.js'
import { FakeClock, pollUntil } from '../../../../support/harness/fake-clock.js'
import { createKids } from './test-kids.js'

const handshake = 'GET /?EIO=4&transport=polling'
const poll = `${handshake}&sid=a`
const upgrade = ['Connection: Upgrade', 'Upgrade: websocket']
const cookieMode = { settings: { sticky: 'cookie:id' } }
const inUse = (isInUse: boolean) => ({ type: 'sessions', isInUse })

test('sticky router: a kid claims only sessions that it has created, and none during warm-up', async (t) => {
  const start = createKids(t)
  const [first, second] = [start(1), start(2)]
  await first.ask('POST /', 'Mcp-Session-Id: echoed', 'X-Session: echoed')
  await first.ask('POST /', 'Mcp-Session-Id: unknown', 'X-Session: renewed')
  await first.ask('POST /?sessionId=same', 'X-Session: same')
  first.kid.isUp = false
  await first.ask('POST /', 'X-Session: warm-up')
  first.kid.isUp = true
  for (const [id, kid] of Object.entries({ echoed: 2, renewed: 1, same: 1, 'warm-up': 2 }))
    t.equal(await second.ask('GET /', `Mcp-Session-Id: ${id}`), kid, id)
})

test("sticky router: a protocol's session id beats the cookie, and a request is relayed only once", async (t) => {
  const start = createKids(t)
  const [first, second, third] = [start(1, cookieMode), start(2, cookieMode), start(3, cookieMode)]
  await first.ask(handshake, 'X-Session: a')
  await second.ask('GET /', 'X-Session: b')
  for (const kid of [first, second, third]) t.equal(await kid.ask(poll, 'Cookie: id=b'), 1)
  t.equal(first.seen.tunnels.length, 2, 'a kid opens no tunnel to itself')
  t.equal(await third.ask(poll, ...upgrade), 1)
  first.sessions.tunnels?.close()
  t.equal(await third.ask(poll, 'Cookie: id=b'), 2, 'then the owner of the next session is tried')
  t.equal(await third.ask(poll, ...upgrade), 3)
  await third.ask('POST /', 'Cookie: id=a', 'X-Session: c')
  t.equal(await second.ask('GET /', 'Cookie: id=c'), 3, 'a request that falls back is watched')
})

test('sticky router: a draining kid hands only session-creating requests to a newer kid', async (t) => {
  const start = createKids(t)
  const [old, successor] = [start(1), start(2)]
  await successor.ask('POST /mcp', 'X-Session: s')
  await old.ask('POST /mcp?first', 'X-Session: m')
  await old.ask('GET /page?EIO=4', 'X-Session: a')
  const lines = [handshake, 'POST /mcp?other', 'POST /page', 'GET /mcp', poll, `${poll}unknown`]
  const askAll = () => Promise.all(lines.map((line) => old.ask(line)))
  t.strictSame(await askAll(), [1, 1, 1, 1, 1, 1])
  old.kid.drain.hasStarted = true
  t.strictSame(await askAll(), [2, 2, 1, 1, 1, 1])
  t.equal(await old.ask('POST /mcp', 'Mcp-Session-Id: unknown'), 1)
  t.equal(await old.ask(handshake, ...upgrade), 1, 'a WebSocket is complete in itself')
  successor.kid.drain.hasStarted = true
  t.equal(await old.ask(handshake), 1, 'another draining kid refuses new sessions')
  t.equal(await old.ask('GET /', 'Mcp-Session-Id: s'), 2, 'but serves its own')
  successor.kid.drain.hasStarted = false
  old.kid.drain.isStopping = true
  t.equal(await old.ask(handshake), 1, 'in a stop, no other kid would last longer')
})

test('sticky router: a kid remembers at most 64 MCP endpoint paths', async (t) => {
  const start = createKids(t)
  const [old, successor] = [start(1), start(2)]
  await successor.ask('POST /', 'X-Session: s')
  for (let i = 1; i <= 65; i++) await old.ask(`POST /${i}`, `X-Session: ${i}`)
  old.kid.drain.hasStarted = true
  t.strictSame([await old.ask('POST /64'), await old.ask('POST /65')], [2, 1])
})

test("sticky router: only the session's owner marks a long poll or an event stream as a stream", async (t) => {
  const start = createKids(t)
  const [owner, other] = [start(1), start(2)]
  await owner.ask(handshake, 'X-Session: a')
  await owner.ask('POST /', 'X-Session: m')
  const session = 'Mcp-Session-Id: m'
  const rows: [line: string, headers: string[], isStream: boolean][] = [
    [poll, [], true],
    [poll.replace('GET', 'POST'), [], false],
    [`${poll}unknown`, [], false],
    ['GET /', [session], false],
    ['GET /', [session, 'X-Events: 1'], true],
    ['GET /', [session, 'X-Events: 1', 'Accept: text/event-stream'], true],
    ['POST /', [session, 'X-Events: 1', 'Accept: text/event-stream'], false],
  ]
  for (const [line, headers, isStream] of rows) {
    for (const kid of [owner, other]) {
      await kid.ask(line, ...headers)
      t.strictSame(owner.seen.streams.splice(0), isStream ? [true] : [], `${line} ${headers}`)
    }
  }
  t.strictSame(other.seen.streams, [])
  owner.kid.startupInfo.isUnbounded = true
  await owner.ask(poll)
  t.strictSame(owner.seen.streams, [false], 'without a limit on slots, a stream keeps its slot')
})

test('sticky router: a long poll is retried if its owner disconnects, but other requests are not', async (t) => {
  const start = createKids(t)
  const [owner, other] = [start(1, cookieMode), start(2, cookieMode)]
  await owner.ask(handshake, 'X-Session: a')
  const clients = [
    other.send(poll, 'X-Hold: 1'),
    other.send('GET /', 'Cookie: id=a', 'Accept: text/event-stream', 'X-Hold: 1'),
    other.send(poll.replace('GET', 'POST'), 'X-Hold: 1'),
  ]
  await pollUntil(() => owner.seen.requests.length === 4)
  for (const tunnel of owner.seen.tunnels) tunnel.destroy()
  await pollUntil(() => other.seen.requests.length > 0 && clients.slice(1).every((c) => c.closed))
  t.strictSame(
    other.seen.requests.map(({ method, url }) => `${method} ${url}`),
    [poll],
  )
})

test('sticky router: a draining kid serves MCP over SSE for 5 more seconds, then refuses tunnels', async (t) => {
  const clock = new FakeClock(t)
  const start = createKids(t)
  const [owner, other] = [start(1), start(2)]
  const events = owner.send('GET /sse', 'X-Events: 1', 'X-Session: a')
  await pollUntil(() => events.text.includes('<1>'))
  owner.pollDrain()
  clock.advance(4_999)
  owner.pollDrain()
  t.equal(await other.ask('POST /?sessionId=a'), 1)
  await pollUntil(() => owner.seen.tunnels.every(({ closed }) => closed))
  clock.advance(1)
  owner.pollDrain()
  t.equal(await other.ask('POST /?sessionId=a'), 2)
})

test('sticky router: a draining kid classifies what it relays as long polls and streams', async (t) => {
  const start = createKids(t)
  const [owner, other] = [start(1), start(2)]
  await owner.ask(handshake, 'X-Session: a')
  await owner.ask('POST /', 'X-Session: m')
  const session = 'Mcp-Session-Id: m'
  const streams = [other.send(poll, 'X-Hold: 1'), other.send('GET /', session, 'X-Events: 1')]
  const webSocket = other.send(poll, ...upgrade)
  const call = other.send('POST /', session, 'X-Events: 1')
  await pollUntil(() => owner.seen.tunnels.length === 4 && call.text && webSocket.text)
  await pollUntil(() => streams[1]?.text)
  other.kid.drain.deadlines.signal = 0
  other.pollDrain()
  const { openConnections: sockets, sessionStreamOf } = other.kid.connections
  t.strictSame([...sockets].map(sessionStreamOf), ['long poll', 'stream', 'upgrade', undefined])
})

test('sticky router: sessions count as in use for 5 minutes, or while a WebSocket is relayed', async (t) => {
  const clock = new FakeClock(t)
  const start = createKids(t)
  const [owner, poller, relay, poster] = [start(1), start(2), start(3), start(4)]
  await owner.ask(handshake, 'X-Session: a')
  t.strictSame(owner.seen.statuses, [inUse(true)])
  clock.advance(299_999)
  await poller.ask(poll)
  await poster.ask(poll.replace('GET', 'POST'))
  const webSocket = relay.send(poll, ...upgrade)
  await pollUntil(() => webSocket.text)
  clock.advance(299_999)
  for (const { seen } of [owner, poller, relay]) t.strictSame(seen.statuses, [inUse(true)])
  clock.advance(1)
  for (const { seen } of [owner, poller]) t.strictSame(seen.statuses, [inUse(true), inUse(false)])
  t.strictSame([relay.seen.statuses, poster.seen.statuses], [[inUse(true)], []])
  owner.seen.tunnels.at(-1)?.destroy()
  await pollUntil(() => relay.kid.connections.openConnections.size === 0)
  clock.advance(300_000)
  t.strictSame(relay.seen.statuses, [inUse(true), inUse(false)])
})

test('sticky router: a relayed HTTP/2 stream is acknowledged, or refused once tunnels are closed', async (t) => {
  const { kid, sessions } = createKids(t)(1)
  sessions.claimSession({ protocol: 'MCP', id: 'm' })
  const router = new SessionRouter(kid as never, sessions)
  await router.loadHttp2Relay()
  const source = { kid: { [slotKey]: { isAdopted: true } } } as never
  const route = (method: string) => {
    const events: string[] = []
    const stream = Object.assign(new EventEmitter(), {
      additionalHeaders: () => events.push('acknowledged'),
      close: () => events.push('refused'),
    })
    const headers = { ':method': method, ':path': '/', 'mcp-session-id': 'm' }
    const serveHere = () => events.push('served')
    const relay = router.routeStream(stream as never, headers, source)
    if (relay === undefined) serveHere()
    else relay(serveHere)
    return events.join()
  }
  t.strictSame(['GET', 'CONNECT'].map(route), ['acknowledged,served', 'served'])
  sessions.tunnels?.close()
  t.equal(route('GET'), 'refused')
})
