/** How SocketConnection closes: even if the handler forgets to, and without losing written data. */

import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import t, { type Test } from 'tap'
import {
  LINGER_BYTES,
  LINGER_MOST,
  LINGER_TIME,
} from '../../../src/features/handlers/sockets/lingering.js'
import type { HalfOpen } from '../../../src/features/handlers/sockets/socket-connection.js'
import type { HeldEvents } from '../../../src/kid/kernel/contract.js'
import type { Handler, Kid } from '../../../src/kid/kernel/handler/handler.js'
import type { ListenAddress } from '../../../src/options/listen-address.js'
import { pass, until, within } from '../../harness/processes.js'
import { anyPath, anyPort } from '../../system/sockets.js'
import { startAccepting } from './accepting.js'

/** The test server, with counters for its connections. */
type Stage = Awaited<ReturnType<typeof stage>>

class Client {
  readonly socket: Socket
  text = ''
  error: string | undefined
  readonly ended: Promise<void>

  constructor(where: { port?: number; path?: string }) {
    this.socket = connect({ ...(where as { port: number }), allowHalfOpen: true })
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

async function stage(
  t: Test,
  handler: Handler,
  halfOpen: HalfOpen = 'auto',
  where: ListenAddress = anyPort,
) {
  const failures: unknown[] = []
  const log = { error: ({ err }: { err: unknown }) => void failures.push(err) }
  const kid = { log } as unknown as Kid
  const ears = (): HeldEvents => ({
    complete: () => void now.complete++,
    clientGone: () => void now.gone++,
    closed: () => void now.closed++,
  })
  const { address, connections, told } = await startAccepting(t, where, {
    kid: () => kid,
    handler,
    halfOpen,
    ears,
  })
  const clients: Client[] = []
  const now = {
    complete: 0,
    closed: 0,
    gone: 0,
    connections,
    told,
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
    await until(() => now.closed === connections.length, 'all connections to close')
  })
  return now
}

/** Polls all connections, as a kid does periodically, until `done`. */
function lookUntil({ connections }: Stage, done: () => boolean): Promise<void> {
  return until(() => {
    for (const connection of connections) connection.look()
    return done()
  }, 'the poll to notice')
}

/** Handlers that end their side in different ways, and leave input unread. */
const answers: Record<string, Handler> = {
  'at once': (socket) => void socket.end('bye'),
  'at a Unix socket': (socket) => void socket.end('bye'),
  'after an await': async (socket) => {
    await pass(5)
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

for (const [how, handler] of Object.entries(answers)) {
  t.test(`a handler that responds ${how} completes while its client keeps sending`, async (t) => {
    const now = await stage(t, handler, 'auto', how.includes('Unix') ? anyPath(t) : anyPort)
    const client = now.client()
    client.socket.write('hello')
    await within(client.ended, 'the response')
    t.equal(client.text, 'bye')
    t.equal(client.error, undefined, 'no reset')
    // The client has not sent its FIN yet.
    await until(() => now.complete === 1, 'the connection to complete')
    t.equal(now.closed, 0, 'the socket lingers and discards input')
    client.socket.write('more')
    client.socket.end()
    await until(() => now.closed === 1, 'the connection to close')
  })
}

t.test('lingering close: times out if the client never closes', async (t) => {
  const now = await stage(t, (socket) => void socket.end('bye'))
  const client = now.client()
  client.socket.write('hello')
  const began = performance.now()
  await until(() => now.closed === 1, 'the connection to close')
  const took = performance.now() - began
  t.ok(took > LINGER_TIME - 50 && took < LINGER_TIME + 10_000, `${took.toFixed()} ms`)
  t.equal(client.text, 'bye')
})

t.test('lingering close: reads a bounded amount from a client that keeps sending', async (t) => {
  const now = await stage(t, (socket) => void socket.end('bye'))
  const client = now.client()
  const piece = Buffer.alloc(1_000_000)
  const more = () => client.socket.write(piece, (error) => error ?? more())
  more()
  await until(() => now.closed === 1, 'the connection to close')
  const bytesRead = now.connections[0]?.socket.bytesRead ?? Number.NaN
  t.ok(bytesRead <= LINGER_BYTES + 1_000_000, `${bytesRead} bytes`)
})

t.test(
  'lingering close: stops reading at the timeout while the response is still being sent',
  async (t) => {
    const large = Buffer.alloc(8_000_000)
    const now = await stage(t, (socket) => void socket.end(large))
    const client = now.client()
    client.socket.pause()
    const more = () => client.socket.write('x', (error) => error ?? setImmediate(more))
    more()
    await until(() => now.connections[0]?.socket.isPaused() === true, 'reading to stop')
    t.equal(now.complete, 0, 'the connection is not complete yet')
    t.ok((now.connections[0]?.socket.writableLength ?? 0) > 0)
    client.socket.resume()
    await within(client.ended, 'the whole response')
    t.equal(client.text.length, large.length)
  },
)

t.test('lingering close: the oldest socket closes first when there are too many', async (t) => {
  const order: number[] = []
  let begun = 0
  const now = await stage(t, (socket) => {
    const number = begun++
    socket.once('close', () => order.push(number))
    socket.end('bye')
  })
  for (let i = 0; i <= LINGER_MOST; i++) {
    const client = now.client()
    client.socket.write('hello')
    await within(client.ended, 'the response')
  }
  await until(() => order.length > 0, 'a socket to close')
  // On a loaded machine several may expire at once, and libuv then reports the last one first.
  const closed = [...order].sort((a, b) => a - b)
  t.strictSame(closed, [...closed.keys()], 'only the oldest sockets have closed')
  t.ok(now.connections[0]?.socket.destroyed)
})

t.test('a handler that delays reading still gets all data', async (t) => {
  let bytes = 0
  const now = await stage(t, async (socket) => {
    socket.pause()
    await pass(50)
    for await (const piece of socket.iterator({ destroyOnReturn: false })) bytes += piece.length
    socket.end(`got ${bytes}`)
  })
  const client = now.client()
  client.socket.end(Buffer.alloc(3_000_000))
  await within(client.ended, 'the response')
  t.equal(client.text, 'got 3000000')
})

t.test('a handler that reads after end() stays active until the client ends', async (t) => {
  let bytes = 0
  const now = await stage(t, (socket) => {
    socket.on('data', (piece) => {
      bytes += piece.length
    })
    socket.end('send it')
  })
  const client = now.client()
  await within(client.ended, 'the prompt')
  client.socket.write(Buffer.alloc(100_000))
  await until(() => bytes === 100_000, 'the data to arrive')
  t.equal(now.complete, 0, 'the connection is still active')
  client.socket.end(Buffer.alloc(100_000))
  await until(() => now.closed === 1, 'the connection to close')
  t.equal(bytes, 200_000)
})

t.test('halfOpen: each mode decides whether a late response survives a half-close', async (t) => {
  // Reads to EOF and responds a moment later.
  const query: Handler = async (socket) => {
    for await (const _ of socket.iterator({ destroyOnReturn: false }));
    await pass(20)
    socket.end('late')
  }
  const byEvents: Handler = (socket) => {
    socket.resume().once('end', () => setTimeout(() => socket.end('late'), 20))
  }
  const echo: Handler = (socket) => {
    socket.on('data', (piece) => socket.write(piece))
  }
  const piped: Handler = async (socket) => {
    const { PassThrough } = await import('node:stream')
    const source = new PassThrough()
    source.pipe(socket.resume())
    socket.once('end', () => setTimeout(() => source.end('piped'), 20))
  }
  // Waits for `close`, which would never come unless our side is ended for it.
  const waitsForClose: Handler = async (socket) => void (await once(socket.resume(), 'close'))
  const wanted: [Handler, HalfOpen, string][] = [
    [query, 'auto', 'late'],
    [query, 'on', 'late'],
    [query, 'off', ''],
    // As in plain Node.js, our side ends with the client's.
    [byEvents, 'auto', ''],
    [byEvents, 'on', 'late'],
    [echo, 'auto', 'hello'],
    [echo, 'off', 'hello'],
    [piped, 'auto', 'piped'],
    [waitsForClose, 'auto', ''],
  ]
  for (const [handler, halfOpen, answer] of wanted) {
    const now = await stage(t, handler, halfOpen)
    const client = now.client()
    client.socket.end('hello')
    await within(client.ended, `the end: ${halfOpen}`)
    t.equal(client.text, answer, halfOpen)
    if (handler === byEvents && answer === '') {
      await until(
        () => /: a response was lost: /.test(now.told[0] ?? ''),
        'the lost response to be logged',
      )
    }
    await until(() => now.closed === 1, 'the connection to close')
  }
})

t.test('a client reset is detected although the handler does not read', async (t) => {
  const full = Buffer.alloc(1_000_000)
  const now = await stage(t, async (socket) => {
    socket.pause()
    await once(socket, 'close')
  })
  const client = now.client()
  client.socket.write(full)
  await until(() => (now.connections[0]?.socket.readableLength ?? 0) > 0, 'the read buffer to fill')
  client.socket.resetAndDestroy()
  await lookUntil(now, () => now.closed === 1)
  t.ok(now.gone > 0)
})

t.test('after a client reset, a paused reader is not closed immediately', async (t) => {
  const now = await stage(t, async (socket) => {
    socket.on('data', () => {}).pause()
    await once(socket, 'close')
  })
  const client = now.client()
  client.socket.write(Buffer.alloc(1_000_000))
  await until(() => (now.connections[0]?.socket.readableLength ?? 0) > 0, 'the read buffer to fill')
  client.socket.resetAndDestroy()
  await lookUntil(now, () => now.gone > 0)
  t.notOk(now.connections[0]?.socket.destroyed)
  now.connections[0]?.socket.resume()
  await until(() => now.closed === 1, 'the connection to close')
})

t.test(
  'a handler that waits for data is released when the client closes without sending any',
  async (t) => {
    const now = await stage(t, async (socket) => {
      await once(socket, 'data')
      socket.end('never')
    })
    // Like health checks.
    const checks = [now.client(), now.client()]
    checks[0]?.socket.end()
    await until(() => now.connections.length === 2, 'both connections')
    checks[1]?.socket.resetAndDestroy()
    await lookUntil(now, () => now.closed === 2)
  },
)

t.test(
  'a socket error closes only its connection, and is logged if it has no listener',
  async (t) => {
    for (const listens of [false, true]) {
      const heard: string[] = []
      const now = await stage(t, (socket) => {
        if (listens) socket.on('error', ({ message }) => heard.push(message))
        else socket.removeAllListeners()
        socket.destroy(new Error('on purpose'))
      })
      now.client()
      await until(() => now.closed === 1, 'the connection to close')
      t.strictSame(heard, listens ? ['on purpose'] : [])
      t.strictSame(now.told, listens ? [] : ['the connection failed: on purpose'])
    }
  },
)

t.test('a failing handler is logged and its connection is closed', async (t) => {
  for (const handler of [
    () => {
      throw new Error('at once')
    },
    async () => {
      await pass(5)
      throw new Error('later')
    },
  ]) {
    const now = await stage(t, handler)
    now.client()
    await until(() => now.closed === 1, 'the connection to close')
    t.equal(now.complete, 1)
    t.equal(now.failures.length, 1)
  }
})
