/** No idle timer closes a transfer that moves: on real sockets, in simulated time. */

import { type Test, test } from 'tap'
import { AppConnection } from '../../../../../src/features/serving/apps/kid/app-connection.js'
import {
  LINGER_TIMEOUT_MS,
  lingeringSockets,
} from '../../../../../src/features/serving/sockets/lingering-close.js'
import {
  HALF_CLOSED_IDLE_MS,
  SocketConnection,
} from '../../../../../src/features/serving/sockets/socket-connection.js'
import {
  msSinceMovement,
  startIdleTimer,
  TransferProgress,
} from '../../../../../src/features/serving/sockets/transfer-progress.js'
import type { Handler } from '../../../../../src/kid/runtime/handler/handler.js'
import { slotKey } from '../../../../../src/kid/runtime/handler/shared-symbols.js'
import { pollPeerState } from '../../../../../src/system/descriptors.js'
import { readSendQueue } from '../../../../../src/system/sockets/send-queue.js'
import { FakeClock, pollUntil, runTurns } from '../../../../support/harness/fake-clock.js'
import { createFakeSlot } from '../../../kid/runtime/fake-slot.js'
import { acceptConnection, anyPath, anyPort } from '../../../system/sockets.js'
import { createLoggingKid, recordEvents } from '../handlers/fakes.js'

const noop = () => {}

test('msSinceMovement: takes the age from TCP, and counts any other change as new', async (t) => {
  const sample = (position: number, idleMs: number | undefined, flushed = 0, consumed = 0) => ({
    queue: { isHeld: true, position, idleMs },
    flushed,
    consumed,
  })
  const start = { queue: undefined, flushed: 0, consumed: 0 }
  for (const [title, previous, current, expected] of [
    ['the first sample of TCP', start, sample(0, 700), 700],
    ['the first sample of a Unix socket', start, sample(0, undefined), 0],
    ['an ACK', sample(1, 0), sample(2, 700, 5), 700],
    ['a retransmission', sample(1, 0), sample(1, 10), undefined],
    ['a write that has no ACK yet', sample(1, 0), sample(1, 700, 5), 0],
    ['a Unix socket that was refilled', sample(9, undefined), sample(9, undefined, 5), 0],
    ['a Unix socket that is full', sample(9, undefined), sample(9, undefined), undefined],
    ['consumed input', sample(1, 0), sample(1, 700, 0, 1), 0],
  ] as const)
    t.equal(msSinceMovement(previous, current), expected, title)
})

test('startIdleTimer: waits for the rest of its timeout, and checks again after a poll', async (t) => {
  const clock = new FakeClock(t)
  const startedAt = clock.now
  const idleTimes = [400, 1_000, 0, 1_000, 1_000]
  const log: string[] = []
  const idleMs = () => {
    log.push(`check at ${clock.now - startedAt}`)
    return idleTimes.shift() as number
  }
  startIdleTimer({ idleMs }, 1_000, () => log.push('idle'))
  startIdleTimer({ idleMs }, 500, () => log.push('stopped')).stop()
  for (const durationMs of [1_600, 1_000, 5_000]) {
    clock.advance(durationMs)
    await runTurns()
  }
  t.strictSame(log, [...[1_000, 1_600, 1_600, 2_600, 2_600].map((at) => `check at ${at}`), 'idle'])
})

async function serve(t: Test, kind: string, handler: Handler, Connection = SocketConnection) {
  const address = kind === 'Unix' ? anyPath(t) : anyPort
  const { fd, theirs: client } = await acceptConnection(t, address)
  client.pause().on('error', noop).allowHalfOpen = true
  const listener = { address: kind === 'Unix' ? 'unix:/s' : '127.0.0.1:80' }
  const slot = createFakeSlot()
  const { kid } = createLoggingKid({ listener, [slotKey]: slot } as object)
  const connection = new Connection(fd, kid, { handler, logDebug: noop })
  const { socket } = connection
  const clock = new FakeClock(t)
  connection.start(recordEvents().events)
  const pass = async (durationMs: number) => {
    clock.advance(durationMs)
    await runTurns()
  }
  /** The kernel moves data in real time, so this takes as many periods as it needs. */
  const passUntilClosed = (durationMs: number) =>
    pollUntil(() => {
      clock.advance(durationMs)
      return socket.closed
    })
  /** The client reads until the kernel reports that. */
  const readSome = () => {
    const readState = () => [readSendQueue(fd).position, client.bytesRead]
    const [position, bytesRead] = readState() as [number, number]
    return pollUntil(() => {
      client.read()
      return client.bytesRead > bytesRead && (kind === 'Unix' || readState()[0] !== position)
    })
  }
  const close = () => {
    connection.destroy()
    return pollUntil(() => socket.closed)
  }
  return { connection, socket, client, slot, pass, passUntilClosed, readSome, close }
}

const endWithLargeResponse: Handler = (socket) => socket.on('data', noop).end(Buffer.alloc(40e6))

const reload = { isDraining: true }
const stop = { isDraining: true, isPastStallDeadline: true }
const stallRows: [string, unknown, parking: object, expectsNothing: boolean, maxMs: number][] = [
  ['an HTTP/1 app', AppConnection, {}, true, Infinity],
  ['an HTTP/1 app in a reload', AppConnection, reload, true, 5_000],
  ['any other app in a reload', AppConnection, reload, false, Infinity],
  ['an HTTP/1 app in a stop', AppConnection, stop, true, 5_000],
  ['a raw app in a stop', AppConnection, stop, false, Infinity],
  ['a handler in a reload', SocketConnection, reload, true, 30_000],
  ['a handler in a stop', SocketConnection, stop, false, 5_000],
]

for (const kind of ['TCP', 'Unix']) {
  test(`half-closed ${kind} socket: stays open while its client reads, and closes once it stops`, async (t) => {
    const { socket, pass, passUntilClosed, readSome } = await serve(t, kind, endWithLargeResponse)
    for (let period = 0; period < 6; period++) {
      await readSome()
      await runTurns()
      await pass(HALF_CLOSED_IDLE_MS * 0.9)
    }
    t.notOk(socket.destroyed)
    await passUntilClosed(HALF_CLOSED_IDLE_MS)
    t.ok(socket.wasDropped)
  })

  test(`half-closed ${kind} socket: stays open while the handler consumes input`, async (t) => {
    const handler: Handler = (socket) => socket.on('readable', noop).end()
    const { socket, client, pass, passUntilClosed } = await serve(t, kind, handler)
    client.write('abcdef')
    await pollUntil(() => socket.readableLength === 6)
    while (socket.read(1) !== null) await pass(HALF_CLOSED_IDLE_MS * 0.9)
    t.notOk(socket.destroyed)
    await passUntilClosed(HALF_CLOSED_IDLE_MS)
  })

  test(`half-closed ${kind} socket: an app's is never closed`, async (t) => {
    const { socket, pass, close } = await serve(
      t,
      kind,
      endWithLargeResponse,
      AppConnection as never,
    )
    for (let period = 0; period < 6; period++) await pass(HALF_CLOSED_IDLE_MS)
    t.notOk(socket.destroyed)
    await close()
  })

  /** More than the client takes without reading, and less than the kernel holds. */
  const heldBytes = kind === 'Unix' ? 190_000 : 1_000_000
  const endIntoKernel: Handler = (socket) => socket.end(Buffer.alloc(heldBytes))

  test(`lingering ${kind} socket: a late byte does not destroy output that the kernel holds`, async (t) => {
    const { socket, client, pass, passUntilClosed } = await serve(t, kind, endIntoKernel)
    await pollUntil(() => socket.writableFinished)
    for (let period = 0; period < 5; period++) await pass(LINGER_TIMEOUT_MS)
    t.notOk(socket.destroyed)
    client.resume().write('noop')
    await pollUntil(() => client.readableEnded)
    t.equal(client.bytesRead, heldBytes)
    await passUntilClosed(LINGER_TIMEOUT_MS)
  })

  for (const [name, Connection, parking, expectsNothing, maxStallMs] of stallRows) {
    test(`lingering ${kind} socket: ${name} waits ${maxStallMs} ms for a stalled client`, async (t) => {
      const { connection, socket, slot, close } = await serve(
        t,
        kind,
        endIntoKernel,
        Connection as never,
      )
      await pollUntil(() => socket.writableFinished)
      Object.assign(slot.parking, parking)
      socket.expectsNothing = expectsNothing
      t.ok(connection.isDelivering())
      let stallMs = 0
      t.capture(TransferProgress.prototype, 'idleMs', () => stallMs)
      for (stallMs of [4_999, 5_000, 29_999, 30_000, 3_600_000])
        t.equal(connection.isDelivering(), stallMs < maxStallMs, `after ${stallMs} ms`)
      await close()
    })
  }

  for (const expectsNothing of [false, true]) {
    const outcome = expectsNothing ? 'closes at once if no input is due' : 'keeps its first 2 s'
    test(`lingering ${kind} socket: past a drain's deadline, it ${outcome}`, async (t) => {
      const { socket, slot, pass } = await serve(t, kind, endIntoKernel)
      await pollUntil(() => socket.writableFinished)
      socket.expectsNothing = expectsNothing
      lingeringSockets.closeOverdueSockets()
      t.notOk(socket.destroyed, 'not before the deadline')
      let leftCount = 0
      const countLeftToKernel = () => leftCount++
      Object.assign(slot.parking, reload, { isPastLingerDeadline: true, countLeftToKernel })
      lingeringSockets.closeOverdueSockets()
      t.equal(socket.destroyed, expectsNothing)
      await pass(LINGER_TIMEOUT_MS)
      lingeringSockets.closeOverdueSockets()
      await pollUntil(() => socket.closed)
      t.equal(leftCount, 1)
    })
  }

  test(`lingering ${kind} socket: closes if its client never reads`, async (t) => {
    const { socket, passUntilClosed } = await serve(t, kind, endIntoKernel)
    await pollUntil(() => socket.writableFinished)
    await t.resolves(passUntilClosed(LINGER_TIMEOUT_MS))
  })
}

test('a paused reader loses the socket of a client that has reset, unless it reads on', async (t) => {
  const handler: Handler = (socket) => socket.on('data', noop).pause()
  const { connection, socket, client, pass, passUntilClosed } = await serve(t, 'TCP', handler)
  client.write(Buffer.alloc(300_000))
  await pollUntil(() => socket.readableLength >= socket.readableHighWaterMark)
  client.resetAndDestroy()
  await pollUntil(() => pollPeerState(socket.descriptor) === 'gone')
  connection.onTick()
  await pass(29_000)
  t.notOk(socket.destroyed)
  await passUntilClosed(1_000)
})

test('a handler that is still working gets the input of a Unix client that has closed', async (t) => {
  const { connection, socket, client, pass, close } = await serve(
    t,
    'Unix',
    () => new Promise(noop),
  )
  client.write('job', () => client.destroy())
  await pollUntil(() => socket.clientHasEnded)
  connection.onTick()
  await pass(29_000)
  t.equal(socket.destroyed || String(socket.read()), 'job')
  await close()
})
