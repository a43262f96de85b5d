/** A kid reports only what has changed since its last report, and freed slots before taken ones. */

import { test } from 'tap'
import {
  keepSlot,
  returnSlot,
  takeSlot,
} from '../../../../../src/kid/runtime/scheduler/scheduler.js'
import { SchedulerHarness } from './scheduler-harness.js'

/** A scheduler with these named connections in slots, one per order from 1. */
function withConnections(...names: readonly string[]): SchedulerHarness {
  const harness = new SchedulerHarness({ slots: 100 })
  for (const name of names) {
    harness.backlog = 1
    harness.order()
    const [last] = [...harness.connections.keys()].slice(-1) as [string]
    harness.connections.set(name, harness.connection(last))
    harness.connections.delete(last)
  }
  harness.take()
  return harness
}

/** Starts asynchronous work, which must be reported. */
function resume(harness: SchedulerHarness, name: string): void {
  harness.request(name)
  keepSlot(harness.scheduler, harness.connection(name))
}

test('kid status reports: nothing is sent without changes', async (t) => {
  const harness = withConnections('a', 'b', 'c')
  t.equal(harness.scheduler.reportedActiveCount, 3)
  t.equal(harness.report(), '')
})

test('kid status reports: park and resume are each sent once', async (t) => {
  const harness = withConnections('a', 'b', 'c')
  for (const name of ['a', 'b', 'c']) harness.end(name)
  t.equal(harness.scheduler.reportedActiveCount, 3, 'unchanged until the report')
  t.equal(harness.report(), 'park 1 1\npark 2 1\npark 3 1\n')
  t.equal(harness.scheduler.reportedActiveCount, 0)
  for (const name of ['b', 'c']) resume(harness, name)
  t.equal(harness.report(), 'resume 2 1\nresume 3 1\n')
  t.equal(harness.scheduler.reportedActiveCount, 2)
  t.equal(harness.report(), '', 'a second report is empty')
})

test('kid status reports: connections from the same order share one line', async (t) => {
  const harness = new SchedulerHarness({ slots: 4 })
  harness.backlog = 3
  harness.order(3)
  harness.backlog = 1
  harness.order()
  harness.take()
  for (const name of harness.connections.keys()) harness.end(name)
  t.equal(harness.report(), 'park 1 3\npark 2 1\n')
})

test('kid status reports: a park and a resume between two reports cancel out', async (t) => {
  const harness = withConnections('a')
  for (let i = 0; i < 2; i++) {
    harness.end('a')
    resume(harness, 'a')
  }
  t.equal(harness.report(), '')
  t.equal(harness.scheduler.reportedActiveCount, 1)
  harness.end('a')
  t.equal(harness.report(), 'park 1 1\n')
  resume(harness, 'a')
  harness.end('a')
  t.equal(harness.report(), '')
  t.equal(harness.scheduler.reportedActiveCount, 0)
})

test('kid status reports: a synchronous request is not reported', async (t) => {
  const harness = withConnections('a')
  harness.end('a')
  harness.report()
  harness.urgent = 0
  harness.request('a')
  harness.end('a')
  t.strictSame(
    [harness.scheduler.changedConnections.length, harness.urgent, harness.report()],
    [0, 0, ''],
  )
})

test('kid status reports: a new request is reported if its timeout or label must be reset', async (t) => {
  const harness = withConnections('a')
  harness.dispatch({ type: 'label', connection: harness.connection('a'), text: 'x' })
  t.equal(harness.take(), 'label 1 x\n')
  harness.end('a')
  resume(harness, 'a')
  t.equal(harness.report(), 'park 1 1\nresume 1 1\n')
  t.equal(harness.scheduler.reportedActiveCount, 1)
  harness.end('a')
  resume(harness, 'a')
  t.equal(harness.report(), '', 'only once')
  const renewingHarness = new SchedulerHarness({ slots: 1, restartsTimeoutPerRequest: true })
  renewingHarness.backlog = 1
  renewingHarness.order()
  renewingHarness.take()
  renewingHarness.end('1.0')
  resume(renewingHarness, '1.0')
  t.equal(renewingHarness.report(), 'park 1 1\nresume 1 1\n')
})

for (const outcome of ['done', 'cut', 'skip'] as const) {
  test(`kid status reports: \`${outcome}\` for a connection in a slot includes its order number`, async (t) => {
    const harness = withConnections('a', 'b')
    harness.complete('b', outcome)
    t.equal(harness.scheduler.reportedActiveCount, 2)
    t.equal(harness.report(), `${outcome} 2 1\n`)
    t.equal(harness.scheduler.reportedActiveCount, 1)
  })
}

test('kid status reports: the end of a connection reported as parked has order number 0', async (t) => {
  const harness = withConnections('a', 'b', 'c')
  for (const name of ['a', 'b', 'c']) harness.end(name)
  harness.report()
  harness.complete('a')
  harness.complete('b')
  harness.complete('c', 'cut')
  t.equal(harness.report(), 'done 0 2\ncut 0 1\n')
  t.equal(harness.scheduler.reportedActiveCount, 0)
})

test("kid status reports: a connection's end has the order number of its last reported state", async (t) => {
  const harness = withConnections('a', 'b')
  // Parked and ended before a report: for the parent it never left its slot.
  harness.end('a')
  harness.complete('a')
  t.equal(harness.report(), 'done 1 1\n')
  harness.end('b')
  harness.report()
  // Resumed and ended before a report: for the parent it stayed parked.
  resume(harness, 'b')
  harness.complete('b')
  t.equal(harness.report(), 'done 0 1\n')
  t.equal(harness.scheduler.reportedActiveCount, 0)
})

test('kid status reports: freed slots come first, then taken slots, then the waiting count', async (t) => {
  const harness = withConnections('a', 'b', 'c', 'd', 'e', 'f')
  for (const name of ['a', 'b']) harness.end(name)
  harness.report()
  resume(harness, 'a')
  harness.end('c')
  harness.complete('d', 'skip')
  harness.complete('e', 'cut')
  harness.complete('f')
  harness.request('g')
  harness.dispatch({ type: 'waited', connection: harness.connection('g') })
  t.equal(harness.take(), 'done 6 1\ncut 5 1\nskip 4 1\npark 3 1\nresume 1 1\nwaiting 1\n')
  t.equal(harness.scheduler.reportedActiveCount, 1)
})

test('kid status reports: the waiting count is sent when it leaves or reaches 0, doubles or halves', async (t) => {
  const harness = new SchedulerHarness({ slots: 1 })
  harness.backlog = 1
  harness.order()
  harness.take()
  const setWaitingCount = (count: number) => {
    while (harness.scheduler.waitingCount < count)
      harness.request(`r${harness.scheduler.waitingCount}`)
    while (harness.scheduler.waitingCount > count) {
      const connection = harness.connection(`r${harness.scheduler.waitingCount - 1}`)
      harness.dispatch({
        type: 'withdraw',
        connection,
        work: connection.waitingWork[0] as object,
      })
    }
    return harness.report()
  }
  const table = [[0], [1, 1], [2], [3, 3], [6], [7, 7], [4], [3, 3], [2], [1, 1], [0, 0]] as const
  for (const [count, expected] of table) {
    t.equal(
      setWaitingCount(count),
      expected === undefined ? '' : `waiting ${expected}\n`,
      `${count} wait`,
    )
  }
  for (let i = 0; i < 5; i++) harness.request(`s${i}`)
  for (let i = 0; i < 5; i++) {
    const connection = harness.connection(`s${i}`)
    harness.dispatch({ type: 'withdraw', connection, work: connection.waitingWork[0] as object })
  }
  t.equal(harness.report(), '', 'a wait that ended before the report is not sent')
})

test('kid status reports: a detached connection gets a detach line', async (t) => {
  const harness = withConnections('a', 'b')
  harness.end('a')
  harness.report()
  resume(harness, 'a')
  harness.dispatch({ type: 'detach', connection: harness.connection('a') })
  t.equal(harness.take(), 'resume 1 1\ndetach 1 1\n')
  t.equal(harness.scheduler.reportedActiveCount, 1)
  t.match(harness.scheduler, { activeConnectionCount: 1, parkedCount: 0 })
})

test('kid status reports: pending changes are sent before the answer to an order', async (t) => {
  const harness = withConnections('a')
  harness.complete('a')
  harness.backlog = 1
  harness.order()
  t.equal(harness.take(), 'done 1 1\naccepted 2 1\n')
})

test('standing order: the kid answers it in the same write that reports the free slot', async (t) => {
  const harness = new SchedulerHarness()
  harness.backlog = 1
  harness.order()
  harness.order(2, true)
  t.equal(harness.take(), 'accepted 1 1\n', 'not while the kid is full')
  harness.backlog = 5
  harness.complete('1.0')
  t.equal(harness.take(), '')
  t.equal(harness.report(), 'done 1 1\naccepted 2 1\n')
  harness.complete('2.0')
  t.equal(harness.report(), 'done 2 1\naccepted 2 1\n', 'and it lasts for two')
  harness.complete('2.0')
  t.equal(harness.report(), 'done 2 1\n')
})

test('standing order: is answered without delay once another status has reported the free slot', async (t) => {
  const harness = withConnections()
  const singleSlotHarness = new SchedulerHarness()
  singleSlotHarness.backlog = 1
  singleSlotHarness.order()
  singleSlotHarness.order(1, true)
  singleSlotHarness.complete('1.0')
  singleSlotHarness.urgent = 0
  singleSlotHarness.dispatch({ type: 'sendStatus', status: { type: 'shutdown', graceful: true } })
  t.ok(singleSlotHarness.urgent > 0)
  singleSlotHarness.backlog = 1
  singleSlotHarness.take()
  t.equal(singleSlotHarness.report(), 'accepted 2 1\n')
  t.equal(harness.report(), '')
})

test('standing order: the kid ends it with `accepted 0` when it has emptied the backlog', async (t) => {
  const harness = new SchedulerHarness({ slots: 3 })
  harness.backlog = 1
  harness.order(5, true)
  t.equal(harness.take(), 'accepted 1 1\naccepted 1 0\n')
  t.equal(harness.scheduler.standingOrder, undefined)
})

test('kid status reports: are sent at once if the kid becomes idle or the backlog needs the slot', async (t) => {
  const harness = withConnections('a', 'b')
  const urgentAfter = (change: () => void) => {
    harness.report()
    harness.urgent = 0
    change()
    return harness.urgent
  }
  t.equal(
    urgentAfter(() => harness.complete('a')),
    0,
    'not urgent while another connection is active',
  )
  t.equal(
    urgentAfter(() => harness.end('b')),
    0,
    'not urgent, because the client may send another request',
  )
  resume(harness, 'b')
  harness.backlog = 1
  t.equal(
    urgentAfter(() => harness.end('b')),
    1,
  )
  harness.backlog = 0
  resume(harness, 'b')
  t.equal(
    urgentAfter(() => harness.complete('b')),
    1,
  )
})

test('accept order: gets a single answer if fewer connections wait than were ordered', async (t) => {
  const harness = new SchedulerHarness({ slots: 3 })
  harness.backlog = 1
  harness.order(3)
  t.equal(harness.take(), 'accepted 1 1\n')
})

test('kid status reports: a request that a busy kid delayed is briefly reported as waiting', async (t) => {
  const harness = new SchedulerHarness({ slots: 3 })
  harness.request('a')
  harness.dispatch({ type: 'waited', connection: harness.connection('a') })
  t.equal(harness.take(), 'waiting 1\n')
  t.equal(harness.report(), 'resume 1 1\nwaiting 0\n', 'the next report shows it running')
  harness.dispatch({ type: 'ask', connection: harness.connection('a'), work: {}, now: 0 })
  harness.dispatch({ type: 'waited', connection: harness.connection('a') })
  t.equal(harness.take(), '', 'not if the connection has other work')
})

test('kid status reports: a slot reserved for an order is reported urgently', async (t) => {
  const harness = new SchedulerHarness()
  harness.backlog = 100
  harness.order()
  for (const name of ['a', 'b']) harness.request(name)
  const [first] = [...harness.connections.keys()] as [string]
  harness.dispatch({ type: 'over', connection: harness.connection(first), outcome: 'done' })
  t.strictSame(harness.started, ['a'])
  harness.urgent = 0
  harness.end('a')
  t.ok(harness.urgent > 0)
  t.strictSame(harness.started, ['a'], 'the next request waits for its turn')
})

test('kid scheduler: a connection with two running requests is not parked when one ends', async (t) => {
  const harness = withConnections('a')
  const [{ scheduler }, connection] = [harness, harness.connection('a')]
  harness.dispatch({ type: 'end', connection, wasSynchronous: false })
  harness.report()
  t.ok(takeSlot(scheduler, connection) && takeSlot(scheduler, connection))
  if (!returnSlot(scheduler, connection))
    harness.dispatch({ type: 'end', connection, wasSynchronous: false })
  t.match(scheduler, { activeConnectionCount: 1, extraSlots: 0, parkedCount: 0 })
})

test('kid scheduler: asynchronous work returns its slot directly, unless a report may be urgent', async (t) => {
  const harness = withConnections('a', 'b')
  const [{ scheduler }, connection] = [harness, harness.connection('a')]
  harness.end('a')
  harness.report()
  resume(harness, 'a')
  t.ok(returnSlot(scheduler, connection))
  t.equal(harness.report(), '')
  resume(harness, 'a')
  harness.end('b')
  t.notOk(returnSlot(scheduler, connection), 'the kid becomes idle, and the parent does not know')
})
