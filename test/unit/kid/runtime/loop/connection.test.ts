/** The life of one connection in a kid: its slot, its timeouts and its completion. */

import { test } from 'tap'
import { appSettings, repeat, type TestConnection, TestKid } from './test-kid.js'

const detached = { status: () => '', terminate: () => {} }

test('kid connection: its end is reported once, as `done` or as `cut`', async (t) => {
  const table = [
    [false, 'done 1 1'],
    [true, 'cut 1 1'],
  ] as const
  for (const [isCut, line] of table) {
    const kid = new TestKid()
    const { slot, events } = kid.accept()
    if (isCut) slot.markCut()
    repeat(2, () => events.complete())
    t.strictSame([kid.takeAfter(0), kid.emptyCount], [line, 0], 'the socket is still open')
    repeat(2, () => events.closed())
    t.strictSame([kid.takeAfter(), kid.emptyCount], ['', 1])
  }
})

test("kid connection: once closed, it drops its references to the protocol's callbacks", async (t) => {
  const kid = new TestKid()
  const [connection] = [kid.park(), kid.park()]
  connection.setActivity()
  connection.request('request')
  connection.destroy()
  for (const name of ['activity', 'served', 'lastWork'])
    t.equal(Reflect.get(connection.slot, name), undefined, name)
  t.equal(kid.emptyCount, 0, 'the other connection is still open')
})

test('slot: a request is reported to the parent only if it does not finish synchronously', async (t) => {
  const kid = new TestKid()
  const connection = kid.park()
  connection.request('synchronous', {
    begin() {
      connection.slot.release(this as never)
    },
  })
  t.equal(kid.takeAfter(), '')
  const work = connection.request('asynchronous')
  t.equal(kid.takeAfter(), 'resume 1 1')
  connection.slot.release()
  t.equal(kid.takeAfter(), '', 'the initial work ends only once')
  repeat(2, () => connection.slot.release(work))
  t.equal(kid.takeAfter(), 'park 1 1')
  t.hasStrict(kid.loop.scheduler, { activeConnectionCount: 0, parkedCount: 1, extraSlots: 0 })
})

test('slot: parking is reported at once if clients wait, unless a first request may still follow', async (t) => {
  for (const [isInStart, lines] of [
    [true, ['accepted 1 1', 'park 1 1']],
    [false, ['accepted 1 1, park 1 1', '']],
  ] as const) {
    const kid = new TestKid()
    if (isInStart) kid.onStart = ({ slot }) => slot.release()
    kid.connect(2)
    kid.order('accept')
    kid.served[0]?.slot.release()
    t.strictSame([kid.takeAfter(0), kid.takeAfter()], lines)
  }
})

test('slot: a request needs none if the connection is detached', async (t) => {
  const kid = new TestKid()
  const stream = kid.accept()
  stream.handle.detach(stream.socket, detached)
  kid.accept()
  stream.slot.release()
  stream.slot.release(stream.request('late'))
  t.strictSame(
    [kid.log, kid.takeAfter(), kid.loop.scheduler.activeConnectionCount],
    [['late'], '', 1],
  )
})

test('slot: a waiting request never starts if it is canceled or its connection closes', async (t) => {
  const kid = new TestKid()
  const [running, cancelled, closed, last] = [kid.park(), kid.park(), kid.park(), kid.park()]
  const work = running.request('running')
  cancelled.slot.release(cancelled.request('cancelled'))
  closed.request('closed')
  last.request('last')
  closed.destroy()
  running.slot.release(work)
  kid.io.endPoll()
  t.strictSame(kid.log, ['running', 'last'])
})

test('slot: an exception in the app is rethrown in the next tick, and the request keeps its slot', async (t) => {
  const kid = new TestKid()
  const connection = kid.park()
  const { nextTick } = process
  const callbacks: (() => void)[] = []
  process.nextTick = (callback) => callbacks.push(callback as () => void)
  try {
    connection.request('failing', { begin: () => JSON.parse('a bug') })
  } finally {
    process.nextTick = nextTick
  }
  t.throws(() => callbacks[0]?.(), SyntaxError)
  t.equal(kid.takeAfter(), 'resume 1 1')
})

test('shedAfter: sheds a request that still waits for a slot, but not one that has started', async (t) => {
  const kid = new TestKid({ shedAfter: 100 })
  const [first, second, third] = [kid.park(), kid.park(), kid.park()]
  const work = first.request('first')
  second.request('second')
  third.request('third')
  third.slot.release(third.request('cancelled'))
  kid.io.advance(99)
  first.slot.release(work)
  kid.io.advance(1)
  t.strictSame(kid.log, ['first', 'second', 'third is shed'])
})

test('connectionTimeout: cuts off a connection that holds its slot for too long', async (t) => {
  const kid = new TestKid({ connectionTimeout: 100 })
  const { socket } = kid.accept()
  t.equal(kid.takeAfter(99), '')
  t.strictSame([kid.takeAfter(1), socket.destroyed], ['cut 1 1', true])
})

test('connectionTimeout: applies to each request, which gets an error response if possible', async (t) => {
  for (const canRespond of [true, false]) {
    const kid = new TestKid({ connectionTimeout: 100 })
    const [connection, queued] = [kid.park(), kid.queue()]
    connection.slot.release(connection.request('fast'))
    kid.io.advance(500)
    connection.request('slow', canRespond ? {} : { refuse: () => false })
    kid.io.advance(99)
    t.notOk(connection.socket.destroyed || queued.socket.destroyed, 'parked time is not limited')
    kid.io.advance(1)
    t.strictSame(kid.log, ['fast', 'slow', ...(canRespond ? ['slow times out'] : [])])
    t.equal(connection.socket.destroyed, !canRespond)
    connection.destroy()
    t.equal(kid.takeAfter(2, 'cut'), 'cut 1 1')
  }
})

test('firstByteTimeout: cuts off only a client that has sent nothing', async (t) => {
  const table: [string, (connection: TestConnection) => unknown, string][] = [
    ['silent', () => {}, 'cut 1 1'],
    ['its bytes were read', ({ socket }) => Object.assign(socket, { bytesRead: 1 }), ''],
    ['its bytes are unread', ({ peer }) => Object.assign(peer, { hasUnreadBytes: true }), ''],
    ['its socket is closing', ({ socket }) => Object.assign(socket, { destroyed: true }), ''],
  ]
  for (const [title, act, line] of table) {
    const kid = new TestKid({ firstByteTimeout: 100 })
    act(kid.accept())
    t.strictSame([kid.takeAfter(99), kid.takeAfter(1)], ['', line], title)
  }
})

test('kid connection: no timer is left once it is complete or detached', async (t) => {
  const endings: Record<string, (connection: TestConnection) => void> = {
    complete: ({ events }) => events.complete(),
    detached: ({ handle, socket }) => handle.detach(socket, detached),
  }
  for (const [title, end] of Object.entries(endings)) {
    const kid = new TestKid({ slots: 3, connectionTimeout: 100, firstByteTimeout: 100 })
    const [fresh, running, starting] = [kid.accept(), kid.park(), kid.park()]
    running.request('running')
    starting.request('starting', { begin: () => end(starting) })
    end(fresh)
    end(running)
    kid.io.advance(2)
    t.notOk(kid.io.hasRefTimer, title)
  }
})

test('client disconnect: the slot stays taken while the app is still working, up to a deadline', async (t) => {
  const table = [
    ['the app finishes', {}, 95, 100],
    ['the app never finishes', {}, Number.POSITIVE_INFINITY, 30_000],
    ['connectionTimeout', { connectionTimeout: 200 }, Number.POSITIVE_INFINITY, 700],
    ['the parent would kill', { killedAfter: 1_000 }, Number.POSITIVE_INFINITY, 900],
  ] as const
  for (const [title, options, workMs, heldMs] of table) {
    for (const isRequest of [false, true]) {
      const kid = new TestKid(options)
      const connection = isRequest ? kid.park() : kid.accept()
      if (isRequest) {
        kid.io.advance(5_000)
        connection.request('request')
      }
      const doneAt = kid.io.now() + workMs
      connection.setActivity({ isAppWorking: () => kid.io.now() < doneAt })
      repeat(2, () => connection.events.closed())
      t.strictSame(
        [kid.takeAfter(heldMs - 1, 'done'), kid.emptyCount, kid.takeAfter(1), kid.emptyCount],
        ['', 0, 'done 1 1', 1],
        `${title}, ${isRequest ? 'in a request' : 'in the initial work'}`,
      )
    }
  }
})

test('client disconnect: a socket that stays open still counts after its slot is freed', async (t) => {
  const kid = new TestKid()
  const connection = kid.accept()
  connection.setActivity({ isAppWorking: (isGraceOver) => !isGraceOver })
  connection.events.complete()
  t.strictSame([kid.takeAfter(500), kid.emptyCount], ['done 1 1', 0])
})

test('kid.gone: is aborted whether it is read before or after the disconnect', async (t) => {
  const kid = new TestKid({ slots: 2 })
  const [early, late] = [kid.accept(), kid.accept()]
  const { gone } = early.handle
  t.strictSame(
    [gone.aborted, early.slot.isGoneSignalUsed, late.slot.isGoneSignalUsed],
    [false, true, false],
  )
  for (const { events } of [early, late]) events.clientGone()
  t.strictSame([gone.aborted, late.handle.gone.aborted], [true, true])
})

test('kid.label: is sent only while the connection holds a slot', async (t) => {
  const kid = new TestKid()
  const connection = kid.park()
  connection.handle.label('parked')
  connection.request('request', { begin: () => connection.handle.label('working') })
  t.equal(kid.takeAfter(), 'resume 1 1, label 1 working')
  connection.events.complete()
  connection.handle.label('complete')
  t.equal(kid.takeAfter(), 'done 1 1')
})

test("slot.peerKind: is 'local' only for an open, local client without the PROXY protocol", async (t) => {
  const kid = new TestKid({ slots: 2 })
  const [near, far] = [kid.accept({ isNear: true }), kid.accept()]
  const proxied = new TestKid({ proxyProtocol: 'required' }).accept({ isNear: true })
  t.hasStrict(near.slot, { peerKind: 'local', isAdopted: false })
  t.equal(near.slot.parking.maxKids, 4)
  t.strictSame([far.slot.peerKind, proxied.slot.peerKind], ['remote', 'proxyProtocol'])
  near.destroy()
  t.equal(near.slot.peerKind, 'remote', 'its descriptor may have been reused')
})

test('slot.measureWaitMs: a wait is reported to the parent, and counts once other kids have room', async (t) => {
  const kid = new TestKid()
  const connection = kid.park()
  connection.request('request')
  const measure = (msSinceReceived: number) => {
    kid.takeAfter(100)
    connection.peer.ages = { msSinceSent: 0, msSinceReceived }
    return [connection.slot.measureWaitMs(kid.io.now()), kid.takeAfter()]
  }
  t.strictSame(measure(0), [0, ''])
  t.strictSame(measure(40), [0, 'park 1 1, waiting 1, resume 1 1, waiting 0'])
  kid.send('room')
  t.strictSame(measure(40), [40, ''])
  connection.destroy()
  t.strictSame(measure(40), [0, ''], 'a closed connection is not measured')
})

test('isOverfull: is true for 1 s after a `room` notice if an app exceeds its slots', async (t) => {
  const kid = new TestKid(appSettings)
  const { slot } = kid.accept()
  kid.send('room')
  t.notOk(slot.parking.isOverfull, 'within its slots')
  kid.accept()
  kid.io.advance(999)
  t.ok(slot.parking.isOverfull)
  kid.io.advance(1)
  t.notOk(slot.parking.isOverfull, 'the command has expired')
})
