/** Which connections a kid closes because their handler never would, and after how long. */

import { type Test, test } from 'tap'
import { TcpConnection } from '../../../../../src/features/serving/handlers/tcp-connection.js'
import { isClientAbortError } from '../../../../../src/features/serving/sockets/client-abort.js'
import type { HalfOpen } from '../../../../../src/features/serving/sockets/connection-socket.js'
import {
  createDebugLogger,
  silentLeakTimeoutMs,
} from '../../../../../src/features/serving/sockets/socket-connection.js'
import { leakTimeoutMs } from '../../../../../src/kid/runtime/abandoned-work.js'
import type { Handler } from '../../../../../src/kid/runtime/handler/handler.js'
import { pollPeerState } from '../../../../../src/system/descriptors.js'
import { waitUntil } from '../../../../support/harness/processes.js'
import { FakeWorld } from '../../../kid/runtime/loop/fake-world.js'
import { acceptConnection, anyPath, anyPort } from '../../../system/sockets.js'
import { createLoggingKid, recordEvents, withFakeClock } from './fakes.js'

const never = new Promise(() => {})
const noop = () => {}

/** Serves a new client. `tickAfter` polls the connection later, and returns the new log lines. */
async function serve(t: Test, handler: Handler, halfOpen: HalfOpen = 'auto', isUnix = false) {
  const { fd, theirs: client } = await acceptConnection(t, isUnix ? anyPath(t) : anyPort)
  Object.assign(client.on('error', noop), { allowHalfOpen: true })
  const { kid, lines } = createLoggingKid({ gone: AbortSignal.abort() })
  const { events, names } = recordEvents()
  const logDebug = createDebugLogger('debug')
  const connection = new TcpConnection(fd, kid, { handler, halfOpen, logDebug, warnOfLoss: noop })
  const { socket } = connection
  t.teardown(async () => {
    connection.destroy()
    await waitUntil(() => socket.closed, 'the socket to close')
  })
  connection.start(events)
  const world = new FakeWorld()
  const tickAfter = (durationMs: number) => {
    lines.length = 0
    withFakeClock(world, () => {
      world.advance(durationMs)
      connection.onTick()
    })
    return lines.join()
  }
  return { connection, socket, client, lines, events: names, tickAfter }
}

type Served = Awaited<ReturnType<typeof serve>>

/** The client sends `text` and half-closes. */
const halfClose =
  (text: string) =>
  ({ client, socket }: Served) => {
    client.end(text)
    return waitUntil(() => socket.clientHasEnded, 'the FIN')
  }

/** The socket closes, after the client has sent one byte. */
const closeBy = (close: (served: Served) => unknown) => async (served: Served) => {
  served.client.write('x')
  await waitUntil(() => served.socket.bytesRead === 1, 'the byte')
  const closed = new Promise((resolve) => served.socket.once('close', resolve))
  close(served)
  await closed
}

/** The client fills the socket's buffer, so that Node.js stops reading, and then resets. */
async function floodAndReset({ client, socket }: Served): Promise<void> {
  client.write(Buffer.alloc(300_000))
  await waitUntil(() => socket.readableLength >= socket.readableHighWaterMark, 'a full buffer')
  client.resetAndDestroy()
  await waitUntil(() => pollPeerState(socket.descriptor) === 'gone', 'the reset')
}

const reset = closeBy(({ client }) => client.resetAndDestroy())
const waitForData: Handler = (socket) => socket.on('data', noop) && never
const pauseReader: Handler = (socket) => socket.on('data', noop).pause()

type Scenario = [Handler, (served: Served) => Promise<unknown>, HalfOpen?]

const leaks: Record<string, [timeoutMs: number, message: RegExp, ...Scenario]> = {
  'returns without reading or ending': [leakTimeoutMs, /did not end its own/, noop, halfClose('x')],
  'waits for a client that sent nothing': [
    silentLeakTimeoutMs,
    /said nothing/,
    waitForData,
    halfClose(''),
  ],
  'never settles after a reset': [leakTimeoutMs, /has not settled/, () => never, reset],
  'never settles after a limit': [
    leakTimeoutMs,
    /has not settled/,
    () => never,
    closeBy(({ connection }) => connection.destroy()),
  ],
}

for (const [title, [timeoutMs, message, handler, act]] of Object.entries(leaks)) {
  test(`connection leak: a handler that ${title} loses its connection after ${timeoutMs} ms`, async (t) => {
    const served = await serve(t, handler)
    await act(served)
    const { tickAfter, socket, events } = served
    t.strictSame([tickAfter(0), tickAfter(timeoutMs - 1)], ['', ''])
    t.match(tickAfter(1), message)
    t.ok(socket.destroyed ? events.includes('closed') : socket.writableEnded)
  })
}

const healthyHandlers: Record<string, Scenario> = {
  'has a client that is still connected': [noop, async () => {}],
  'may respond at any time with halfOpen on': [noop, halfClose('x'), 'on'],
  'has paused its reader': [pauseReader, halfClose('x')],
  'is working on a request': [waitForData, halfClose('x')],
  'is working without reading': [() => never, halfClose('')],
  'has sent a greeting': [
    (socket, kid) => socket.write('hi') && waitForData(socket, kid),
    halfClose(''),
  ],
  'has unsent output': [(socket) => socket.cork() ?? socket.write('x'), halfClose('x')],
  'has ended its side': [(socket) => socket.end() && never, halfClose('x')],
  'may resume its reader after a reset': [
    (socket, kid) => pauseReader(socket, kid) && never,
    floodAndReset,
  ],
  'has destroyed the socket itself': [() => never, closeBy(({ socket }) => socket.destroy())],
  'works on after its response': [(socket) => socket.end('bye') && never, reset],
}

for (const [title, [handler, act, halfOpen]] of Object.entries(healthyHandlers)) {
  test(`connection leak: a handler that ${title} keeps its connection`, async (t) => {
    const served = await serve(t, handler, halfOpen)
    await act(served)
    t.strictSame([served.tickAfter(0), served.tickAfter(2 * leakTimeoutMs)], ['', ''])
  })
}

test('connection leak: the timeout restarts when the handler uses its socket again', async (t) => {
  const served = await serve(t, noop)
  await halfClose('x')(served)
  const { socket, tickAfter } = served
  tickAfter(0)
  socket.on('data', noop).pause()
  tickAfter(leakTimeoutMs)
  socket.off('data', noop)
  t.equal(tickAfter(1), '')
})

test('connection leak: a handler that keeps writing to a half-closed client is not cut off', async (t) => {
  const served = await serve(t, noop)
  await halfClose('x')(served)
  served.tickAfter(0)
  await new Promise((resolve) => served.socket.write('more', resolve))
  t.equal(served.tickAfter(leakTimeoutMs), '')
  t.match(served.tickAfter(leakTimeoutMs), /did not end its own/)
})

test('handler socket: the client counts as gone if the socket closes before the response is sent', async (t) => {
  const table: [string, Handler, boolean][] = [
    ['a response', (socket) => socket.resume().end('bye'), false],
    ['no response', (socket) => socket.resume(), true],
    ['an unsent response', (socket) => socket.end(Buffer.alloc(5_000_000)).destroy(), true],
  ]
  for (const [title, handler, isGone] of table) {
    const { client, events, connection } = await serve(t, handler, 'auto', true)
    t.equal(connection.client, '', 'a Unix socket has no address')
    client.resume().end()
    await waitUntil(() => events.includes('closed'), 'the socket to close')
    t.equal(events.includes('clientGone'), isGone, title)
  }
})

test('handler error: is logged with its likely cause, and a client abort only at level debug', async (t) => {
  const table: [Handler, RegExp][] = [
    [
      (_, kid) => kid.gone.throwIfAborted(),
      /^debug: the handler has stopped: its client has gone$/,
    ],
    [new Function('return (req, res) => res.end()')(), /^error: .* needs --protocol http$/],
    [() => JSON.parse('a bug'), /^error: the handler failed; its connection is closed$/],
  ]
  for (const [handler, line] of table) t.match((await serve(t, handler)).lines.join(), line)
})

test("handlers: a client's reset that an iterator throws is logged only at level debug", async (t) => {
  const foreignReset = Object.assign(new Error('read ECONNRESET'), { code: 'ECONNRESET' })
  for (const [rethrow, level] of [
    [(error: unknown) => error, 'debug'],
    [() => foreignReset, 'error'],
  ] as const) {
    const { client, lines, events } = await serve(t, async (socket) => {
      await socket.toArray().catch((error) => Promise.reject(rethrow(error)))
    })
    client.resetAndDestroy()
    await waitUntil(() => events.includes('closed'), 'the socket to close')
    t.same(
      lines.map((line) => line.split(':')[0]),
      [level],
    )
  }
})

test('isClientAbortError: needs both an AbortError and a client that has gone', async (t) => {
  const abortError = Object.assign(new Error('aborted'), { name: 'AbortError' })
  const [aborted, live] = [{ gone: AbortSignal.abort() }, { gone: new AbortController().signal }]
  for (const [error, fields, expected] of [
    [abortError, aborted, true],
    [abortError, live, false],
    [abortError, {}, false],
    [new Error('a bug'), aborted, false],
    [undefined, aborted, false],
  ] as const)
    t.equal(isClientAbortError(error, createLoggingKid(fields).kid), expected)
})

test('createDebugLogger: logs only at the levels debug and trace', async (t) => {
  const { kid, lines } = createLoggingKid()
  for (const level of ['trace', 'debug', 'info'])
    createDebugLogger(level)(kid, 'preforkd.connection.failed', level)
  t.strictSame(lines, ['debug: trace', 'debug: debug'])
})
