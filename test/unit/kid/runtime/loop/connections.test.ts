/** How a kid finds, polls, reports, adopts and detaches its connections. */

import { test } from 'tap'
import { canPark } from '../../../../../src/kid/runtime/close-reason.js'
import type { ResponseKind } from '../../../../../src/kid/runtime/contract.js'
import { MAX_REPORTED_CONNECTIONS } from '../../../../../src/protocol/limits.js'
import { firstListenerFd, repeat, type TestConnection, TestKid } from './test-kid.js'

const detached = { status: () => '', terminate: () => {} }

test('kid connections: those with requests are polled once per second, from their second tick on', async (t) => {
  const kid = new TestKid({ slots: 2 })
  const [parked, waiting, complete] = [kid.park(), kid.park(), kid.park()]
  const working = kid.accept()
  complete.request('complete')
  complete.events.complete()
  kid.accept()
  waiting.request('waiting')
  const ticksAfter = (durationMs: number) => {
    kid.io.advance(durationMs)
    return [working, waiting, parked, complete].map(({ ticks }) => ticks)
  }
  t.strictSame(ticksAfter(1_999), [0, 0, 0, 0])
  t.strictSame(ticksAfter(1_001), [2, 2, 0, 0])
  kid.connections.destroyAll()
  t.ok(kid.served.every(({ socket }) => socket.destroyed))
  kid.io.advance(1_000)
  t.equal(kid.io.timers.size, 0, 'a kid without connections sleeps')
  const next = kid.accept()
  kid.io.advance(2_000)
  t.equal(next.ticks, 1, 'polling resumes with the next connection')
})

test('reportClients: lists the known clients that hold a slot, up to the limit', async (t) => {
  const kid = new TestKid({ slots: 1_000 })
  const [parked, complete, , working] = [kid.park(), kid.accept(), kid.accept(), kid.accept()]
  for (const connection of [parked, complete, working]) connection.client = `${connection.fd}`
  complete.events.complete()
  t.equal(kid.connections.reportClients(), 1)
  t.equal(kid.take('client'), `client 4 ${working.fd}`)
  repeat(MAX_REPORTED_CONNECTIONS, () => Object.assign(kid.accept(), { client: 'another' }))
  t.equal(kid.connections.reportClients(), MAX_REPORTED_CONNECTIONS)
})

test('adopted connection: is prepared before it starts, and begins parked', async (t) => {
  const kid = new TestKid({ connectionTimeout: 100 })
  kid.onStart = () => kid.log.push('start')
  const listener = { number: 1, name: 'tls', address: 'tls' }
  kid.connections.adopt(kid.io.connect(firstListenerFd), listener, () => kid.log.push('prepare'))
  t.strictSame([kid.log, kid.takeAfter(200)], [['prepare', 'start'], 'adopted 1'])
  const [connection] = kid.served as [TestConnection]
  t.strictSame([connection.slot.isAdopted, connection.handle.listener], [true, listener])
  connection.destroy()
  t.equal(kid.takeAfter(), 'done 0 1')
  t.hasStrict(kid.loop.scheduler, { activeConnectionCount: 0, parkedCount: 0 })
})

test('detach: frees the slot, and the connection counts until its socket closes', async (t) => {
  const kid = new TestKid()
  const { freeDescriptors } = kid.connections
  const connection = kid.park()
  const { handle, slot, socket, events } = connection
  t.notOk(slot.isDetached)
  connection.request('upgrade', { begin: () => handle.detach(socket, detached) })
  t.strictSame([kid.take(), kid.emptyCount], ['resume 1 1, detach 1 1', 0])
  t.strictSame([kid.takeAfter(), kid.emptyCount], ['', 1], 'a draining kid notices afterwards')
  t.strictSame([slot.isDetached, canPark(slot)], [true, false])
  t.equal(kid.connections.freeDescriptors, freeDescriptors - 1)
  events.complete()
  t.strictSame([kid.takeAfter(), kid.connections.freeDescriptors], ['ended 1', freeDescriptors - 1])
  events.closed()
  t.strictSame([kid.takeAfter(), kid.connections.freeDescriptors], ['', freeDescriptors])
})

test('detach: throws for a socket that holds no slot of this kid', async (t) => {
  const table: Record<string, (connection: TestConnection) => unknown> = {
    foreign: (connection) => Object.assign(connection, { socket: {} }),
    parked: ({ slot }) => slot.release(),
    complete: ({ events }) => events.complete(),
    destroyed: ({ socket }) => Object.assign(socket, { destroyed: true }),
    detached: ({ handle, socket }) => handle.detach(socket, detached),
  }
  for (const [title, act] of Object.entries(table)) {
    const kid = new TestKid({ slots: 2 })
    const [, connection] = [kid.accept(), kid.accept()]
    const { socket } = connection
    act(connection)
    t.throws(() => connection.handle.detach(socket, detached), /^detach: this socket/, title)
    kid.io.advance(0)
    t.equal(kid.emptyCount, 0)
  }
})

test('isIdle: a connection is idle only if its client cannot be waiting for a response', async (t) => {
  const streaming = { msSinceSent: 6_000, msSinceReceived: 7_000 }
  const simultaneous = { msSinceSent: 6_000, msSinceReceived: 6_000 }
  const fresh = { msSinceSent: 0, msSinceReceived: 0 }
  const serveHttp = (each: TestConnection) => each.setActivity()
  const respond = (kind: ResponseKind) => (each: TestConnection) =>
    each.setActivity({ responseKind: () => kind })
  type Row = [string, typeof fresh, (connection: TestConnection, kid: TestKid) => unknown, boolean]
  const table: Row[] = [
    ['a quiet stream', streaming, () => {}, true],
    ['recent traffic', fresh, () => {}, false],
    [
      'a known stream',
      fresh,
      (_, kid) => Object.assign(kid.connections, { sessionStreamOf: () => 'stream' }),
      true,
    ],
    ['a silent connection', fresh, (each) => Object.assign(each, { isSilent: true }), true],
    ['a parked connection', streaming, ({ slot }) => slot.release(), false],
    [
      'a lingering one',
      fresh,
      (each) => Object.assign(each, { isSilent: true }).events.complete(),
      false,
    ],
    [
      'unsent output',
      streaming,
      ({ socket }) => Object.assign(socket, { writableLength: 1 }),
      false,
    ],
    ['no socket', streaming, (each) => Object.assign(each, { socket: undefined }), false],
    ['an immediate reply in TCP', simultaneous, () => {}, true],
    ['perhaps a new request in HTTP', simultaneous, serveHttp, false],
    ['an HTTP stream', streaming, (each) => [serveHttp(each), each.request('request')], true],
    ['work that may overlap', streaming, (each) => each.request('request'), false],
    ['a quiet download', { msSinceSent: 7_000, msSinceReceived: 6_000 }, respond('download'), true],
    ['quiet events', streaming, respond('events'), true],
    ['busy events', fresh, respond('events'), false],
    ['a paused response to a POST', streaming, respond('result'), false],
    ['a subscription', fresh, respond('subscription'), true],
  ]
  for (const [title, ages, act, isIdle] of table) {
    const kid = new TestKid({ slots: 2 })
    act(kid.accept({ ages }), kid)
    t.equal(
      kid.connections.everyConnection((each) => kid.connections.isIdle(each)),
      isIdle,
      title,
    )
  }
})
