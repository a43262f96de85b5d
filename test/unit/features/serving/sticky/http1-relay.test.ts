/** The HTTP/1 relay, between a real client connection and owners that the test plays. */

import { createServer, type IncomingMessage } from 'node:http'
import { type Test, test } from 'tap'
import { BodyCopy } from '../../../../../src/features/serving/sticky/kid/body-copy.js'
import {
  RequestRelay,
  UpgradeRelay,
} from '../../../../../src/features/serving/sticky/kid/http1-relay.js'
import {
  type RelayTarget,
  TunnelPool,
} from '../../../../../src/features/serving/sticky/kid/tunnels.js'
import { openSocketPair } from '../../../../../src/system/descriptors.js'
import { FakeClock, pollUntil, runTurns } from '../../../../support/harness/fake-clock.js'
import { connectPair, openPeer, type Peer } from '../../socket-pair.js'

const ack = '\x06'
const ok = 'HTTP/1.1 200 OK\r\n'
const done = `${ok}Content-Length: 4\r\n\r\ndone`
const head = (line: string, ...headers: string[]) =>
  [`${line} HTTP/1.1`, 'Host: a', ...headers, '', ''].join('\r\n')

/** A path lists the owners to try, as in `/gone/1`. The local app echoes the body. */
function setUp(t: Test, { isSafeToRetry = false } = {}) {
  const { socket, peer: client } = connectPair(t)
  const tunnels: Peer[] = []
  const counts = { local: 0, eventStreams: 0 }
  const failures: string[] = []
  const targetOf = ({ url = '' }: IncomingMessage, serveHere: () => void): RelayTarget => ({
    source: { socket, kid: { listener: { address: 'web' } } as never, markStream() {} },
    ownerKids: url
      .split('/')
      .slice(1)
      .map((name) => ({ gone: -1, busy: -2 })[name] ?? Number(name)),
    isSafeToRetry,
    connect(kid) {
      if (kid < 0) return kid === -1 ? 'gone' : 'busy'
      const [ours, theirs] = openSocketPair()
      tunnels.push(openPeer(t, theirs))
      return ours
    },
    onEventStream: () => void counts.eventStreams++,
    onFailure: (level, reason) => void failures.push(`${level}: ${reason}`),
    serveLocally() {
      counts.local++
      serveHere()
    },
  })
  createServer({ keepAliveTimeout: 0 }, (request, response) => {
    const body = BodyCopy.forRequest(request)
    const target = targetOf(request, () => {
      body?.stop()
      request.pipe(response)
    })
    new RequestRelay(response, body, target, TunnelPool.forClient(socket)).start()
  })
    .on('upgrade', (request, _, firstBytes) => {
      new UpgradeRelay(
        request,
        firstBytes,
        targetOf(request, () => socket.end('local')),
      ).start()
    })
    .emit('connection', socket)
  /** Sends a request, and returns the tunnel in which all of it arrives. */
  const send = async (request: string, expected = request) => {
    for (const peer of [client, ...tunnels]) peer.text = ''
    client.write(request)
    return tunnelWith(expected)
  }
  const tunnelWith = async (text: string) => {
    const find = () => tunnels.find((each) => each.writable && each.text.endsWith(text))
    await pollUntil(find)
    return find() as Peer
  }
  const exchange = async (path: string) => {
    const tunnel = await send(head(`GET ${path}`))
    tunnel.write(ack + done)
    await pollUntil(() => client.text.endsWith('done'))
    return tunnel
  }
  return { client, socket, tunnels, counts, failures, send, tunnelWith, exchange }
}

test('HTTP/1 relay: the client gets each part of a response as the owner sends it', async (t) => {
  const { client, counts, send } = setUp(t)
  const owner = await send(head('GET /gone/1'))
  const hints = 'HTTP/1.1 103 Early Hints\r\nLink: <a>\r\n\r\n'
  const interim = 'HTTP/1.1 100 Continue\r\n\r\n'
  const start = `${ok}Content-Type: text/event-stream\r\nA: \xe9\r\nTransfer-Encoding: chunked\r\n`
  owner.write(`${interim}${ack}${hints}${interim}${start}\r\n`, 'latin1')
  await pollUntil(() => client.text.includes('chunked'))
  t.equal(client.text, `${hints}${interim}${start}\r\n`)
  const rest = '1\r\na\r\n0\r\nSum: 1\r\n\r\n'
  owner.write(rest)
  await pollUntil(() => client.text.endsWith(rest))
  t.strictSame(counts, { local: 0, eventStreams: 1 })
})

test('HTTP/1 relay: a body arrives once, even if the response comes first', async (t) => {
  const { client, tunnels, counts, send, exchange } = setUp(t)
  const rows = [
    ['Content-Length: 4', 'ab', 'cd'],
    ['Content-Length: 2', 'ab', ''],
    ['Transfer-Encoding: chunked', '2\r\nab\r\n', 'a\r\n0123456789\r\n0\r\nA: 1\r\nB: 2\r\n\r\n'],
  ] as const
  for (const [header, early, late] of rows) {
    const start = head('POST /1', header) + early
    const owner = await send(start)
    owner.write(ack + done)
    await pollUntil(() => client.text.endsWith('done'))
    client.write(late)
    await pollUntil(() => owner.text.endsWith(late))
    await runTurns()
    t.equal(owner.text.slice(owner.text.indexOf('POST')), start + late)
  }
  await exchange('/1')
  t.strictSame([tunnels.length, counts.eventStreams], [1, 0], 'the tunnel is reused each time')
})

test('HTTP/1 relay: an unacknowledged request is retried at the next owner, then served locally', async (t) => {
  const { client, tunnels, send, tunnelWith, exchange } = setUp(t)
  await exchange('/1')
  const request = `${head('POST /1/2', 'Content-Length: 4')}body`
  await send(request)
  // The reused tunnel, a new one to the same owner, and one to the next owner.
  for (let attempt = 0; attempt < 3; attempt++) (await tunnelWith(request)).destroy()
  await pollUntil(() => client.text.endsWith('4\r\nbody\r\n0\r\n\r\n'))
  t.equal(tunnels.length, 3)
})

// biome-ignore format: one per line
const closes: [name: string, request: string, sent: string, received: RegExp, isSafeToRetry: boolean][] = [
  ['an ordinary request is not repeated', head('GET /1'), ack, /^$/, false],
  ['a request with a body is not repeated', `${head('GET /1', 'Content-Length: 1')}a`, ack, /^$/, true],
  ['a started response is cut off', head('GET /1'), ack + done.slice(0, -1), /\r\ndon$/, true],
  ['a head counts as an acknowledgement', head('GET /1'), done.slice(0, -1), /\r\ndon$/, true],
  ['garbage is not passed on', head('GET /1'), 'garbage\r\n\r\n', /^$/, false],
  ['a response without a length is complete', head('GET /1'), `${ack}${ok}Connection: close\r\n\r\nab`, /Connection: close.*ab(\r\n0\r\n\r\n)?$/s, false],
]
for (const [name, request, sent, received, isRepeatable] of closes) {
  test(`HTTP/1 relay: if the session's owner disconnects, ${name}`, async (t) => {
    const { client, counts, send } = setUp(t, { isSafeToRetry: isRepeatable })
    ;(await send(request)).end(sent)
    await pollUntil(() => client.closed || counts.local > 0)
    t.match(client.text, received)
    t.equal(counts.local, 0)
  })
}

test('HTTP/1 relay: a failure is reported once, with its cause', async (t) => {
  const rows = [
    ['/1', ack, /^info: the owner of the session has exited, or its app has closed[^|]*$/],
    ['/1', 'garbage\r\n\r\n', /^warn: the app's response is not valid HTTP: .* no status line$/],
    ['/busy', undefined, /^warn: the backlog of kid -2 is full[^|]*$/],
  ] as const
  for (const [path, sent, expected] of rows) {
    const { client, failures, send } = setUp(t)
    if (sent === undefined) client.write(head(`GET ${path}`, 'Connection: close'))
    else (await send(head(`GET ${path}`))).end(sent)
    await pollUntil(() => client.closed)
    t.match(failures.join('|'), expected)
  }
})

test("HTTP/1 relay: the client gets the relaying kid's Connection header, not the owner's", async (t) => {
  const response = (lines: string) => `${ok}A: 1\r\n${lines}Content-Length: 0\r\n\r\n`
  const ownerLines = 'Connection: keep-alive\r\nKeep-Alive: timeout=620\r\n'
  const rows = [
    [[], response('Connection: keep-alive\r\n')],
    [['Connection: close'], response('').replace(/\r\n$/, 'Connection: close\r\n\r\n')],
  ] as const
  for (const [headers, expected] of rows) {
    const { client, send } = setUp(t)
    ;(await send(head('GET /1', ...headers))).write(ack + response(ownerLines))
    await pollUntil(() => client.text)
    t.equal(client.text, expected)
  }
})

test('HTTP/1 relay: a tunnel is closed after Connection: close, or after unexpected data', async (t) => {
  const { client, tunnels, send, exchange } = setUp(t)
  const idle = await exchange('/1')
  idle.write('stray')
  const tooLong = await send(head('GET /2'))
  tooLong.write(`${ack}${done}more`)
  await pollUntil(() => idle.closed && tooLong.closed && client.text.endsWith('done'))
  const last = await send(head('HEAD /3'))
  last.write(`${ack}${ok}Content-Length: 4\r\nConnection: close\r\n\r\n`)
  await pollUntil(() => last.closed && client.closed)
  t.equal(client.text, `${ok}Content-Length: 4\r\nConnection: close\r\n\r\n`)
  t.equal(tunnels.length, 3)
})

test("HTTP/1 relay: a request or an Upgrade gets a 503 if the session's owner is busy", async (t) => {
  for (const headers of [[], ['Connection: Upgrade', 'Upgrade: chat']]) {
    const { client, tunnels, counts } = setUp(t)
    client.write(head('GET /busy/1', ...headers))
    await pollUntil(() => client.text.endsWith('\r\n\r\n'))
    t.match(client.text, /^HTTP\/1.1 503 .*\r\nRetry-After: \d+\r\n/s)
    t.strictSame([tunnels.length, counts.local], [0, 0])
    if (headers.length > 0) await pollUntil(() => client.closed)
  }
})

test('HTTP/1 relay: after an Upgrade, all bytes pass unchanged in both directions', async (t) => {
  const { client, send } = setUp(t)
  const request = head('GET /1', 'Connection: Upgrade', 'Upgrade: chat')
  const owner = await send(`${request}early`, request)
  owner.write(`${ack}first`)
  client.write(' late')
  await pollUntil(() => owner.text.endsWith(`${request}early late`) && client.text)
  owner.end(`${ack}last`)
  await pollUntil(() => client.closed)
  t.equal(client.text, `first${ack}last`)
})

test('tunnel pool: keeps the 4 most recently used tunnels, for 10 s', async (t) => {
  const clock = new FakeClock(t, { timersOnly: true })
  const { tunnels, send, exchange } = setUp(t)
  const readStates = async () => {
    await runTurns()
    return tunnels.map(({ readableEnded }) => (readableEnded ? 'closed' : 'open')).join(' ')
  }
  for (const owner of [1, 2, 3, 4, 1]) await exchange(`/${owner}`)
  t.equal(await readStates(), 'open open open open')
  clock.advance(9_999)
  await exchange('/5')
  t.equal(await readStates(), 'open closed open open open')
  await send(head('GET /3'))
  clock.advance(9_999)
  t.equal(await readStates(), 'open closed open open open')
  clock.advance(1)
  t.equal(
    await readStates(),
    'closed closed open closed closed',
    'a tunnel that is in use stays open',
  )
})

test('tunnel pool: all tunnels close with their client, and nothing is retried', async (t) => {
  const { socket, tunnels, counts, send, exchange } = setUp(t, { isSafeToRetry: true })
  t.notOk(TunnelPool.existsForClient(socket))
  await exchange('/1')
  t.ok(TunnelPool.existsForClient(socket))
  await send(head('GET /2/3'))
  socket.destroy()
  await pollUntil(() => tunnels.every(({ closed }) => closed))
  await runTurns()
  t.strictSame([tunnels.length, counts.local], [2, 0])
})
