/** Clients' code starts at the end of a poll phase, and anything may happen to it until then. */

import { AsyncLocalStorage, createHook } from 'node:async_hooks'
import { test } from 'tap'
import { runAtPollEnd } from '../../../../../src/kid/runtime/loop/poll-end.js'
import { firstListenerFd, repeat, TestKid } from './test-kid.js'

// First, because only the first call opens the hook.
test("runAtPollEnd: creates nothing within its caller's stack that an async hook sees", async (t) => {
  const types: string[] = []
  await new Promise<void>((resolve) => {
    const hook = createHook({ init: (_, type) => void types.push(type) }).enable()
    runAtPollEnd(resolve)
    hook.disable()
  })
  t.strictSame(types, [])
})

test('runAtPollEnd: runs work in order, each without the context of its caller or of other work', async (t) => {
  const users = new AsyncLocalStorage<string>()
  t.teardown(() => users.disable())
  const seen: string[] = []
  const visit = (name: string) => () => {
    seen.push(`${name} as ${users.getStore()}`)
    users.enterWith(name)
  }
  for (const names of [['ann', 'bob'], ['cy']]) {
    for (const name of names) users.run(name, runAtPollEnd, visit(name))
    await new Promise<void>(runAtPollEnd)
  }
  t.strictSame(seen, ['ann as undefined', 'bob as undefined', 'cy as undefined'])
})

/** A kid whose only slot has just passed to the request `first`, while `second` waits. */
function passSlotOn() {
  const kid = new TestKid()
  const [connection, other] = [kid.park(), kid.park()]
  const holder = kid.accept()
  const work = connection.request('first')
  other.request('second')
  holder.destroy()
  return { kid, connection, work }
}

test('queued work starts at the end of a poll phase, not in the call that frees its slot', async (t) => {
  const { kid } = passSlotOn()
  t.strictSame(kid.log, [])
  kid.io.endPoll()
  t.strictSame(kid.log, ['first'])
})

test('a request that finds a free slot starts at once, unless other work is about to', async (t) => {
  const kid = new TestKid({ slots: 2 })
  const [early, queued, late] = [kid.park(), kid.park(), kid.park()]
  const holder = kid.accept()
  const work = early.request('early')
  t.strictSame(kid.log, ['early'])
  queued.request('queued')
  holder.destroy()
  early.slot.release(work)
  late.request('late')
  kid.io.endPoll()
  t.strictSame(kid.log, ['early', 'queued', 'late'])
})

for (const ending of ['is withdrawn', 'loses its connection']) {
  test(`work that ${ending} just before its start passes its slot on`, async (t) => {
    const { kid, connection, work } = passSlotOn()
    if (ending === 'is withdrawn') connection.slot.release(work)
    else connection.destroy()
    kid.io.endPoll()
    t.strictSame(kid.log, ['second'])
    t.equal(kid.loop.scheduler.activeConnectionCount, 1)
  })
}

test('work whose client half-closes just before its start still runs', async (t) => {
  const { connection, work } = passSlotOn()
  t.equal(connection.slot.clientClosed(work), true)
})

test('newest-first mode starts requests at the end of a poll phase, and one at a time', async (t) => {
  const kid = new TestKid()
  const connections = repeat(3, () => kid.park())
  kid.send('lifo')
  for (const [index, connection] of connections.entries()) {
    const begin = () => {
      kid.log.push(`request ${index}`)
      connection.slot.release(work)
    }
    const work = connection.request('', { begin })
  }
  t.strictSame(kid.log, [])
  kid.io.endPoll()
  t.strictSame(kid.log, ['request 2', 'request 1', 'request 0'], 'all within one turn')
})

test('work that has just got its slot starts, and is reported, before an order is answered', async (t) => {
  const { kid } = passSlotOn()
  kid.connect()
  kid.order('accept')
  t.strictSame(kid.log, ['first'])
  t.match(kid.take(), /resume 1 1, .*accepted 4 0$/)
})

test('deferStarts: work that finds a free slot waits for the end of a poll phase', async (t) => {
  const kid = new TestKid({ slots: 2 })
  const [returned, next] = [kid.park(), kid.park()]
  kid.loop.deferStarts(() => returned.request('returned'))
  t.strictSame(kid.log, [])
  kid.io.endPoll()
  next.request('next')
  t.strictSame(kid.log, ['returned', 'next'])
})

/** A kid with a standing order, whose only slot is taken while a client waits. */
function bookKid() {
  const kid = new TestKid()
  const parked = kid.park()
  const holder = kid.accept()
  kid.connect()
  kid.order('next')
  kid.onStart = () => void kid.log.push('handler')
  const finish = () => {
    holder.destroy()
    kid.io.setImmediate(() => kid.log.push('immediate'))
  }
  return { kid, parked, holder, finish }
}

test('a standing order accepts at the end of the same poll phase if no immediate is pending', async (t) => {
  const { kid, holder } = bookKid()
  kid.io.endTurn()
  holder.destroy()
  t.strictSame(kid.log, [])
  kid.io.endPoll()
  t.strictSame(kid.log, ['handler'])
  t.equal(kid.take(), 'done 2 1, accepted 3 1')
})

test("a standing order accepts at the end of the poll phase after the last client's immediates", async (t) => {
  const { kid, finish } = bookKid()
  finish()
  kid.io.endTurn()
  t.strictSame(kid.log, ['immediate'])
  kid.io.endPoll()
  t.strictSame(kid.log, ['immediate', 'handler'])
  t.equal(kid.take(), 'done 2 1, accepted 3 1')
})

test("the timer of a batched report accepts nothing before the last client's immediates", async (t) => {
  const { kid, parked, finish } = bookKid()
  parked.destroy()
  kid.io.endTurn()
  finish()
  kid.io.fireTimers(2)
  kid.io.advance(0)
  t.strictSame(kid.log, ['immediate', 'handler'])
})

test("a report of a full kid does not wait, and so cannot overtake the last client's immediates", async (t) => {
  const { kid, finish } = bookKid()
  kid.loop.statusWriter.scheduleReport('now')
  kid.io.endTurn()
  finish()
  kid.io.advance(0)
  t.strictSame(kid.log, ['immediate', 'handler'])
})

test('a request that arrives just before a standing order is answered does not take its slot', async (t) => {
  const { kid, parked, finish } = bookKid()
  finish()
  kid.io.endTurn()
  parked.request('request')
  kid.io.advance(0)
  t.strictSame(kid.log, ['immediate', 'handler'])
})

test('a request takes the slot of a standing order at once if the backlog is empty', async (t) => {
  const { kid, parked, finish } = bookKid()
  kid.io.backlogOf(firstListenerFd).length = 0
  finish()
  kid.io.endTurn()
  parked.request('request')
  t.strictSame(kid.log, ['immediate', 'request'])
})

test("a standing order gets the backlog's slot even if a long turn outlasts its reservation", async (t) => {
  const kid = new TestKid()
  const [first, second] = [kid.park(), kid.park()]
  const holder = kid.accept()
  const work = first.request('first')
  second.request('second')
  holder.destroy()
  kid.io.advance(2)
  kid.connect()
  kid.order('next')
  kid.onStart = () => void kid.log.push('handler')
  first.slot.release(work)
  kid.io.endTurn()
  kid.io.fireTimers(50)
  kid.io.advance(0)
  t.strictSame(kid.log, ['first', 'handler'])
})

test('a kid that stops accepting just before its standing order is due answers 0, once', async (t) => {
  const { kid, finish } = bookKid()
  finish()
  kid.io.endTurn()
  kid.loop.stopAccepting()
  t.equal(kid.takeAfter(), 'done 2 1, accepted 3 0')
  t.strictSame(kid.log, ['immediate'])
})
