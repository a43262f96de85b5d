/** How SocketConnection closes: even if the handler forgets to, and without losing written data. */

import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import { type Test, test } from 'tap'
import type { HalfOpen } from '../../../../src/features/serving/sockets/connection-socket.js'
import {
  LINGER_TIMEOUT_MS,
  MAX_LINGERING_SOCKETS,
} from '../../../../src/features/serving/sockets/lingering-close.js'
import type { ConnectionEvents } from '../../../../src/kid/runtime/contract.js'
import type { Handler, Kid } from '../../../../src/kid/runtime/handler/handler.js'
import { keepsErrorsKey } from '../../../../src/kid/runtime/handler/shared-symbols.js'
import type { ListenAddress } from '../../../../src/options/listen-address.js'
import { MAX_LINGER_BYTES } from '../../../../src/protocol/linger-limit.js'
import { letTimePass, waitUntil, withTimeout } from '../../../support/harness/processes.js'
import { anyPath, anyPort } from '../../system/sockets.js'
import { startAccepting } from './accepting.js'

/** The test server, with counters for its connections. */
type TestServer = Awaited<ReturnType<typeof startTestServer>>

class Client {
  readonly socket: Socket
  text = ''
  error: string | undefined
  readonly ended: Promise<void>

  constructor(endpoint: { port?: number; path?: string }) {
    this.socket = connect({ ...(endpoint as { port: number }), allowHalfOpen: true })
    this.socket.setEncoding('latin1')
    this.socket.on('data', (text: string) => {
      this.text += text
    })
    this.socket.on('error', (error: NodeJS.ErrnoException) => {
      this.error = error.code
    })
    this.ended = new Promise((resolve) => {
      this.socket.once('end', resolve).once('close', resolve)
    })
  }
}

async function startTestServer(
  t: Test,
  handler: Handler,
  halfOpen: HalfOpen = 'auto',
  listenAddress: ListenAddress = anyPort,
) {
  const failures: unknown[] = []
  const log = { error: ({ err }: { err: unknown }) => void failures.push(err) }
  const kid = { log, [keepsErrorsKey]: true } as unknown as Kid
  const createEvents = (): ConnectionEvents => ({
    complete: () => void state.complete++,
    clientGone: () => void state.gone++,
    closed: () => void state.closed++,
  })
  const { address, connections, debugLog } = await startAccepting(t, listenAddress, {
    kid: () => kid,
    handler,
    halfOpen,
    createEvents,
  })
  const clients: Client[] = []
  const state = {
    complete: 0,
    closed: 0,
    gone: 0,
    connections,
    told: debugLog,
    failures,
    /** Connects a client that reads everything. */
    client: () => {
      const client = new Client(address)
      clients.push(client)
      return client
    },
  }
  t.teardown(async () => {
    for (const { socket } of clients) socket.destroy()
    await waitUntil(() => state.closed === connections.length, 'all connections to close')
  })
  return state
}

/** Polls all connections, as a kid does periodically, until `done`. */
function pollUntil({ connections }: TestServer, done: () => boolean): Promise<void> {
  return waitUntil(() => {
    for (const connection of connections) connection.onTick()
    return done()
  }, 'the poll to notice')
}

/** Handlers that end their side in different ways, and leave input unread. */
const respondingHandlers: Record<string, Handler> = {
  'at once': (socket) => void socket.end('bye'),
  'at a Unix socket': (socket) => void socket.end('bye'),
  'after an await': async (socket) => {
    await letTimePass(5)
    socket.end('bye')
  },
  'from a timer of its own': (socket) => void setTimeout(() => socket.end('bye'), 5),
  'by a stream that is piped to it': async (socket) => {
    const { Readable } = await import('node:stream')
    Readable.from(['b', 'ye']).pipe(socket)
  },
  'having taken all listeners away': (socket) => {
    socket.removeAllListeners()
    socket.end('bye')
  },
  'by destroySoon': (socket) => {
    socket.write('bye')
    socket.destroySoon()
  },
  'having read one piece': async (socket) => {
    await once(socket, 'data')
    socket.end('bye')
  },
}

for (const [how, handler] of Object.entries(respondingHandlers)) {
  test(`a handler that responds ${how} completes while its client keeps sending`, async (t) => {
    const state = await startTestServer(
      t,
      handler,
      'auto',
      how.includes('Unix') ? anyPath(t) : anyPort,
    )
    const client = state.client()
    client.socket.write('hello')
    await withTimeout(client.ended, 'the response')
    t.equal(client.text, 'bye')
    t.equal(client.error, undefined, 'no reset')
    // The client has not sent its FIN yet.
    await waitUntil(() => state.complete === 1, 'the connection to complete')
    t.equal(state.closed, 0, 'the socket lingers and discards input')
    client.socket.write('more')
    client.socket.end()
    await waitUntil(() => state.closed === 1, 'the connection to close')
  })
}

test('lingering close: times out if the client never closes', async (t) => {
  const state = await startTestServer(t, (socket) => void socket.end('bye'))
  const client = state.client()
  client.socket.write('hello')
  const startedAt = performance.now()
  await waitUntil(() => state.closed === 1, 'the connection to close')
  const elapsedMs = performance.now() - startedAt
  t.ok(
    elapsedMs > LINGER_TIMEOUT_MS - 50 && elapsedMs < LINGER_TIMEOUT_MS + 10_000,
    `${elapsedMs.toFixed()} ms`,
  )
  t.equal(client.text, 'bye')
})

test('lingering close: reads a bounded amount from a client that keeps sending', async (t) => {
  const state = await startTestServer(t, (socket) => void socket.end('bye'))
  const client = state.client()
  const piece = Buffer.alloc(1_000_000)
  const writeMore = () => client.socket.write(piece, (error) => error ?? writeMore())
  writeMore()
  await waitUntil(() => state.closed === 1, 'the connection to close')
  const bytesRead = state.connections[0]?.socket.bytesRead ?? Number.NaN
  t.ok(bytesRead <= MAX_LINGER_BYTES + 1_000_000, `${bytesRead} bytes`)
})

test('lingering close: a client that sends before it reads gets a response that is still being sent', async (t) => {
  const largeBuffer = Buffer.alloc(8_000_000)
  const state = await startTestServer(t, (socket) => void socket.end(largeBuffer))
  const client = state.client()
  client.socket.pause().write(Buffer.alloc(500_000))
  await waitUntil(() => state.connections[0]?.socket.bytesRead === 500_000, 'the input')
  t.equal(state.complete, 0, 'the connection is not complete yet')
  t.ok((state.connections[0]?.socket.writableLength ?? 0) > 0)
  client.socket.resume()
  await withTimeout(client.ended, 'the whole response')
  t.equal(client.text.length, largeBuffer.length)
})

test('lingering close: the oldest socket closes first when there are too many', async (t) => {
  const order: number[] = []
  let acceptedCount = 0
  const state = await startTestServer(t, (socket) => {
    const number = acceptedCount++
    socket.once('close', () => order.push(number))
    socket.end('bye')
  })
  for (let i = 0; i <= MAX_LINGERING_SOCKETS; i++) {
    const client = state.client()
    client.socket.write('hello')
    await withTimeout(client.ended, 'the response')
  }
  await waitUntil(() => order.length > 0, 'a socket to close')
  // On a loaded machine several may expire at once, and libuv then reports the last one first.
  const sortedOrder = [...order].sort((a, b) => a - b)
  t.strictSame(sortedOrder, [...sortedOrder.keys()], 'only the oldest sockets have closed')
  t.ok(state.connections[0]?.socket.destroyed)
})

test('a handler that delays reading still gets all data', async (t) => {
  let bytes = 0
  const state = await startTestServer(t, async (socket) => {
    socket.pause()
    await letTimePass(50)
    for await (const piece of socket.iterator({ destroyOnReturn: false })) bytes += piece.length
    socket.end(`got ${bytes}`)
  })
  const client = state.client()
  client.socket.end(Buffer.alloc(3_000_000))
  await withTimeout(client.ended, 'the response')
  t.equal(client.text, 'got 3000000')
})

test('a handler that reads after end() stays active until the client ends', async (t) => {
  let bytes = 0
  const state = await startTestServer(t, (socket) => {
    socket.on('data', (piece) => {
      bytes += piece.length
    })
    socket.end('send it')
  })
  const client = state.client()
  await withTimeout(client.ended, 'the prompt')
  client.socket.write(Buffer.alloc(100_000))
  await waitUntil(() => bytes === 100_000, 'the data to arrive')
  t.equal(state.complete, 0, 'the connection is still active')
  client.socket.end(Buffer.alloc(100_000))
  await waitUntil(() => state.closed === 1, 'the connection to close')
  t.equal(bytes, 200_000)
})

test("allowHalfOpen: on, off and auto decide whether a response after the client's FIN is sent", async (t) => {
  // Reads to EOF and responds a moment later.
  const queryHandler: Handler = async (socket) => {
    for await (const _ of socket.iterator({ destroyOnReturn: false }));
    await letTimePass(20)
    socket.end('late')
  }
  const byEvents: Handler = (socket) => {
    socket.resume().once('end', () => setTimeout(() => socket.end('late'), 20))
  }
  const echoHandler: Handler = (socket) => {
    socket.on('data', (piece) => socket.write(piece))
  }
  const pipeHandler: Handler = async (socket) => {
    const { PassThrough } = await import('node:stream')
    const source = new PassThrough()
    source.pipe(socket.resume())
    socket.once('end', () => setTimeout(() => source.end('piped'), 20))
  }
  // Waits for `close`, which would never come unless our side is ended for it.
  const waitsForClose: Handler = async (socket) => void (await once(socket.resume(), 'close'))
  const cases: [Handler, HalfOpen, string][] = [
    [queryHandler, 'auto', 'late'],
    [queryHandler, 'on', 'late'],
    [queryHandler, 'off', ''],
    // As in plain Node.js, our side ends with the client's.
    [byEvents, 'auto', ''],
    [byEvents, 'on', 'late'],
    [echoHandler, 'auto', 'hello'],
    [echoHandler, 'off', 'hello'],
    [pipeHandler, 'auto', 'piped'],
    [waitsForClose, 'auto', ''],
  ]
  for (const [handler, halfOpen, answer] of cases) {
    const state = await startTestServer(t, handler, halfOpen)
    const client = state.client()
    client.socket.end('hello')
    await withTimeout(client.ended, `the end: ${halfOpen}`)
    t.equal(client.text, answer, halfOpen)
    if (handler === byEvents && answer === '') {
      await waitUntil(
        () => /: a response was lost: /.test(state.told[0] ?? ''),
        'the lost response to be logged',
      )
    }
    await waitUntil(() => state.closed === 1, 'the connection to close')
  }
})

test('a client reset is detected although the handler does not read', async (t) => {
  const largeBuffer = Buffer.alloc(1_000_000)
  const state = await startTestServer(t, async (socket) => {
    socket.pause()
    await once(socket, 'close')
  })
  const client = state.client()
  client.socket.write(largeBuffer)
  await waitUntil(
    () => (state.connections[0]?.socket.readableLength ?? 0) > 0,
    'the read buffer to fill',
  )
  client.socket.resetAndDestroy()
  await pollUntil(state, () => state.closed === 1)
  t.ok(state.gone > 0)
})

test('client reset: the socket of a paused reader stays open until it resumes', async (t) => {
  const state = await startTestServer(t, async (socket) => {
    socket.on('data', () => {}).pause()
    await once(socket, 'close')
  })
  const client = state.client()
  client.socket.write(Buffer.alloc(1_000_000))
  await waitUntil(
    () => (state.connections[0]?.socket.readableLength ?? 0) > 0,
    'the read buffer to fill',
  )
  client.socket.resetAndDestroy()
  await pollUntil(state, () => state.gone > 0)
  t.notOk(state.connections[0]?.socket.destroyed)
  state.connections[0]?.socket.resume()
  await waitUntil(() => state.closed === 1, 'the connection to close')
})

test('a handler that waits for data is released when the client closes without sending any', async (t) => {
  const state = await startTestServer(t, async (socket) => {
    await once(socket, 'data')
    socket.end('never')
  })
  // Like health checks.
  const checks = [state.client(), state.client()]
  checks[0]?.socket.end()
  await waitUntil(() => state.connections.length === 2, 'both connections')
  checks[1]?.socket.resetAndDestroy()
  await pollUntil(state, () => state.closed === 2)
})

test('a socket error closes only its connection, and is logged if it has no listener', async (t) => {
  for (const hasListener of [false, true]) {
    const errors: string[] = []
    const state = await startTestServer(t, (socket) => {
      if (hasListener) socket.on('error', ({ message }) => errors.push(message))
      else socket.removeAllListeners()
      socket.destroy(new Error('on purpose'))
    })
    state.client()
    await waitUntil(() => state.closed === 1, 'the connection to close')
    t.strictSame(errors, hasListener ? ['on purpose'] : [])
    t.strictSame(state.told, hasListener ? [] : ['the connection failed: on purpose'])
  }
})

test('a failing handler is logged and its connection is closed', async (t) => {
  for (const handler of [
    () => {
      throw new Error('at once')
    },
    async () => {
      await letTimePass(5)
      throw new Error('later')
    },
  ]) {
    const state = await startTestServer(t, handler)
    state.client()
    await waitUntil(() => state.closed === 1, 'the connection to close')
    t.equal(state.complete, 1)
    t.equal(state.failures.length, 1)
  }
})
