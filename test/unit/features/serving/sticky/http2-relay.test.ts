/** The HTTP/2 relay, between a real client session and owners that the test plays. */

import { once } from 'node:events'
import {
  connect,
  constants,
  createServer,
  type OutgoingHttpHeaders,
  type ServerHttp2Session,
  type ServerHttp2Stream,
} from 'node:http2'
import { Duplex } from 'node:stream'
import { buffer } from 'node:stream/consumers'
import { type Test, test } from 'tap'
import {
  acknowledgeStream,
  refuseStream,
  relayStream,
} from '../../../../../src/features/serving/sticky/kid/http2-relay.js'
import { openSocketPair } from '../../../../../src/system/descriptors.js'
import { pollUntil, runTurns } from '../../../../support/harness/fake-clock.js'
import { openSocket } from '../../socket-pair.js'

type Owner = ((stream: ServerHttp2Stream) => void) | 'gone' | 'busy' | 'missing'

const { NGHTTP2_CANCEL, NGHTTP2_INTERNAL_ERROR, NGHTTP2_ENHANCE_YOUR_CALM } = constants

function setUp(t: Test, owners: Owner[], isSafeToRetry = false) {
  const [ours, theirs] = openSocketPair()
  const socket = openSocket(t, ours)
  const tunnels: ServerHttp2Session[] = []
  const counts = { eventStreams: 0 }
  const connectToOwner = (kid: number) => {
    const owner = owners[kid] as Owner
    if (typeof owner === 'string') return owner
    const [relayFd, ownerFd] = openSocketPair()
    const tunnel = openSocket(t, ownerFd)
    const server = createServer()
      .on('session', (session) => tunnels.push(session))
      .on('stream', (stream) => owner(stream.on('error', () => {}) as ServerHttp2Stream))
    // The client's address comes first, with its length.
    tunnel.once('readable', () => {
      tunnel.read(tunnel.read(4).readUInt32BE())
      server.emit('connection', tunnel)
    })
    return relayFd
  }
  createServer()
    .on('stream', (stream: ServerHttp2Stream, headers) =>
      relayStream(stream, headers, {
        source: { socket, kid: { listener: { address: 'web' } } as never, markStream() {} },
        ownerKids: [...owners.keys()],
        isSafeToRetry,
        connect: connectToOwner,
        onEventStream: () => void counts.eventStreams++,
        onFailure() {},
        serveLocally: () => stream.respond({ ':status': 404 }, { endStream: true }),
      }),
    )
    .emit('connection', socket)
  const client = connect('http://localhost', { createConnection: () => openSocket(t, theirs) })
  client.on('error', () => {})
  t.teardown(() => client.destroy())
  /** Returns all that the client receives, in order. */
  const ask = async (body?: string, method = body === undefined ? 'GET' : 'POST') => {
    const events: unknown[] = []
    const stream = client.request({ ':method': method }, { waitForTrailers: body !== undefined })
    const onHeaders = (headers: OutgoingHttpHeaders) => events.push(headers[':status'])
    stream
      .on('headers', onHeaders)
      .on('response', onHeaders)
      .on('error', () => {})
    stream.on('data', (chunk) => events.push(`${chunk}`))
    stream.on('trailers', ({ sum }) => events.push(`sum ${sum}`))
    if (body !== undefined)
      stream.on('wantTrailers', () => stream.sendTrailers({ sum: 7 })).end(body)
    await pollUntil(() => stream.destroyed)
    return stream.rstCode ? [...events, `reset ${stream.rstCode}`] : events
  }
  return { client, socket, tunnels, counts, ask }
}

const acknowledged =
  (respond: (stream: ServerHttp2Stream) => unknown) => (stream: ServerHttp2Stream) => {
    acknowledgeStream(stream)
    respond(stream)
  }
const noContent = acknowledged((stream) => stream.respond({ ':status': 204 }))
/** The acknowledgement has arrived by the time a PING is answered. */
const afterPing = (stream: ServerHttp2Stream, action: () => void) =>
  setImmediate(() => stream.session?.ping(action))
const resets = acknowledged((stream) =>
  afterPing(stream, () => stream.close(NGHTTP2_ENHANCE_YOUR_CALM)),
)

test('HTTP/2 relay: interim responses, bodies and trailers pass in one tunnel', async (t) => {
  const echo = acknowledged((stream) => {
    stream.additionalHeaders({ ':status': 103 })
    stream.once('trailers', ({ sum }) => {
      stream.respond({ 'content-type': 'text/event-stream' }, { waitForTrailers: true })
      stream.on('wantTrailers', () => stream.sendTrailers({ sum })).pipe(stream)
    })
  })
  const { socket, tunnels, counts, ask } = setUp(t, ['gone', echo])
  for (const body of ['one', 'two']) t.strictSame(await ask(body), [103, 200, body, 'sum 7'])
  t.strictSame([tunnels.length, counts.eventStreams], [1, 2])
  socket.destroy()
  await pollUntil(() => tunnels[0]?.destroyed)
})

test('HTTP/2 relay: a request is retried elsewhere only if no owner has run it, or it is a poll', async (t) => {
  const cutOff = acknowledged((stream) => {
    stream.respond()
    stream.write('half', () => afterPing(stream, () => stream.destroy(new Error('failed'))))
  })
  const reset = `reset ${NGHTTP2_ENHANCE_YOUR_CALM}`
  // biome-ignore format: one per line
  const rows: [name: string, Owner[], isRepeatable: boolean, body: string | undefined, unknown[]][] = [
    ['no owner', ['gone'], false, undefined, [404]],
    ['a busy owner', ['busy', noContent], false, undefined, [503]],
    ['a refusal', [refuseStream, noContent], false, undefined, [204]],
    ['only refusals', [refuseStream, refuseStream], false, undefined, [404]],
    ['a reset', [resets, noContent], false, undefined, [reset]],
    ['a reset of a poll', [resets, noContent], true, undefined, [404]],
    ['a reset with a body', [resets], true, 'body', [reset]],
    ['a cut response', [cutOff], true, undefined, [200, 'half', `reset ${NGHTTP2_INTERNAL_ERROR}`]],
  ]
  for (const [name, owners, isRepeatable, body, expected] of rows) {
    const { ask, counts } = setUp(t, owners, isRepeatable)
    t.strictSame([await ask(body), counts.eventStreams], [expected, 0], name)
  }
})

test('HTTP/2 relay: HEAD is answered, whatever its owner does', async (t) => {
  const responds = acknowledged((stream) => stream.respond({ 'content-length': 5 }))
  const rows: [name: string, Owner[], unknown[]][] = [
    ['a response', [responds], [200]],
    ['a busy owner', ['busy'], [503]],
    ['a refusal', [refuseStream, responds], [200]],
    ['only refusals', [refuseStream], [404]],
    ['a reset', [resets], [`reset ${NGHTTP2_ENHANCE_YOUR_CALM}`]],
  ]
  for (const [name, owners, expected] of rows)
    t.strictSame(await setUp(t, owners).ask(undefined, 'HEAD'), expected, name)
})

test('HTTP/2 relay: a response of one frame stays one frame, as gRPC needs', async (t) => {
  const fails = acknowledged((stream) => stream.respond({ 'grpc-status': 5 }, { endStream: true }))
  const [, flags] = await once(setUp(t, [fails]).client.request().resume(), 'response')
  t.ok(flags & constants.NGHTTP2_FLAG_END_STREAM)
})

test('HTTP/2 relay: a response without END_STREAM gets an error code', async (t) => {
  const cuts: Record<string, (stream: ServerHttp2Stream) => void> = {
    'a reset with NO_ERROR': (stream) => stream.destroy(),
    'the end of the session': (stream) => stream.session?.destroy(),
  }
  for (const [name, cut] of Object.entries(cuts)) {
    const owner = acknowledged((stream) => {
      stream.respond({}, { waitForTrailers: true })
      stream.write('half', () => afterPing(stream, () => cut(stream)))
    })
    const expected = [200, 'half', `reset ${NGHTTP2_INTERNAL_ERROR}`]
    t.strictSame(await setUp(t, [owner]).ask(), expected, name)
  }
})

test('HTTP/2 relay: a slow client gets all of a response whose owner has exited', async (t) => {
  // More than the client's window and the relay's buffer, but the tunnel's window takes the rest.
  const size = 140_000
  const owner = acknowledged((stream) => {
    const { session } = stream
    stream.on('close', () => session?.close()).end(Buffer.alloc(size))
  })
  const { client, tunnels } = setUp(t, [owner])
  const stream = client.request()
  let receivedBytes = 0
  await pollUntil(() => {
    receivedBytes += stream.read(1_000)?.length ?? 0
    return tunnels[0]?.destroyed
  })
  await runTurns()
  t.equal(receivedBytes + (await buffer(stream)).length, size)
})

test('HTTP/2 relay: trailers that Node.js cannot send fail only their request', async (t) => {
  const { client, ask } = setUp(t, [
    acknowledged((stream) =>
      stream.resume().on('end', () => stream.closed || stream.respond({ ':status': 204 })),
    ),
  ])
  const stream = client.request({ ':method': 'POST' }, { waitForTrailers: true })
  // A Node.js client cannot send them either, so add one after the relay has parsed them.
  const { emit } = Duplex.prototype
  t.capture(Duplex.prototype, 'emit', function (this: Duplex, ...args: [string, object]) {
    if (args[0] === 'trailers') Object.assign(args[1], { 'http2-settings': 'x' })
    return emit.apply(this, args)
  })
  stream.on('wantTrailers', () => stream.sendTrailers({ sum: 1 })).end('body')
  await once(stream, 'error')
  t.strictSame([stream.rstCode, await ask()], [NGHTTP2_INTERNAL_ERROR, [204]])
})

test('HTTP/2 relay: a stream that a reused tunnel refuses is retried in a new tunnel', async (t) => {
  const responses = [noContent, refuseStream, noContent]
  const { ask, tunnels } = setUp(t, [(stream) => responses.shift()?.(stream)])
  t.strictSame([await ask(), await ask()], [[204], [204]])
  await pollUntil(() => tunnels[0]?.destroyed)
  responses.push(noContent)
  t.strictSame([await ask(), tunnels.length], [[204], 2])
})

test('HTTP/2 relay: a request waits for an owner whose socket is missing', async (t) => {
  const owners: Owner[] = ['missing']
  const { ask, client } = setUp(t, owners)
  const events = ask()
  await once(client, 'connect')
  await new Promise((resolve) => client.ping(resolve))
  owners[0] = noContent
  t.strictSame(await events, [204])
})

test("HTTP/2 relay: a client's cancellation reaches the owner", async (t) => {
  const taken: ServerHttp2Stream[] = []
  const { client } = setUp(t, [acknowledged((stream) => taken.push(stream))])
  const stream = client.request()
  await pollUntil(() => taken.length === 1)
  stream.close(NGHTTP2_CANCEL)
  await once(taken[0] as ServerHttp2Stream, 'close')
  t.equal(taken[0]?.rstCode, NGHTTP2_CANCEL)
})
