/** A kid reports only what has changed since its last report, and freed slots before taken ones. */

import t from 'tap'
import { returnSlot, takeSlot } from '../../../../src/kid/kernel/book/book.js'
import { Shelf } from './shelf.js'

/** A scheduler with these named connections in slots, one per order from 1. */
function withConnections(...names: readonly string[]): Shelf {
  const shelf = new Shelf({ slots: 100 })
  for (const name of names) {
    shelf.backlog = 1
    shelf.order()
    const [last] = [...shelf.connections.keys()].slice(-1) as [string]
    shelf.connections.set(name, shelf.of(last))
    shelf.connections.delete(last)
  }
  shelf.take()
  return shelf
}

/** Starts asynchronous work, which must be reported. */
function resume(shelf: Shelf, name: string): void {
  shelf.request(name)
  shelf.feed({ type: 'stays', connection: shelf.of(name) })
}

t.test('reports: nothing is sent without changes', async (t) => {
  const shelf = withConnections('a', 'b', 'c')
  t.equal(shelf.book.toldWorking, 3)
  t.equal(shelf.report(), '')
})

t.test('reports: park and resume are each sent once', async (t) => {
  const shelf = withConnections('a', 'b', 'c')
  for (const name of ['a', 'b', 'c']) shelf.end(name)
  t.equal(shelf.book.toldWorking, 3, 'unchanged until the report')
  t.equal(shelf.report(), 'park 1 1\npark 2 1\npark 3 1\n')
  t.equal(shelf.book.toldWorking, 0)
  for (const name of ['b', 'c']) resume(shelf, name)
  t.equal(shelf.report(), 'resume 2 1\nresume 3 1\n')
  t.equal(shelf.book.toldWorking, 2)
  t.equal(shelf.report(), '', 'a second report is empty')
})

t.test('reports: connections of one order share a line', async (t) => {
  const shelf = new Shelf({ slots: 4 })
  shelf.backlog = 3
  shelf.order(3)
  shelf.backlog = 1
  shelf.order()
  shelf.take()
  for (const name of shelf.connections.keys()) shelf.end(name)
  t.equal(shelf.report(), 'park 1 3\npark 2 1\n')
})

t.test('reports: a park and a resume between two reports cancel out', async (t) => {
  const shelf = withConnections('a')
  for (let i = 0; i < 2; i++) {
    shelf.end('a')
    resume(shelf, 'a')
  }
  t.equal(shelf.report(), '')
  t.equal(shelf.book.toldWorking, 1)
  shelf.end('a')
  t.equal(shelf.report(), 'park 1 1\n')
  resume(shelf, 'a')
  shelf.end('a')
  t.equal(shelf.report(), '')
  t.equal(shelf.book.toldWorking, 0)
})

t.test('reports: a synchronous request is not reported', async (t) => {
  const shelf = withConnections('a')
  shelf.end('a')
  shelf.report()
  shelf.urgent = 0
  shelf.request('a')
  shelf.end('a')
  t.strictSame([shelf.book.changed.length, shelf.urgent, shelf.report()], [0, 0, ''])
})

t.test('reports: a new request is reported if its timer or label must be reset', async (t) => {
  const shelf = withConnections('a')
  shelf.feed({ type: 'label', connection: shelf.of('a'), text: 'x' })
  t.equal(shelf.take(), 'label 1 x\n')
  shelf.end('a')
  resume(shelf, 'a')
  t.equal(shelf.report(), 'park 1 1\nresume 1 1\n')
  t.equal(shelf.book.toldWorking, 1)
  shelf.end('a')
  resume(shelf, 'a')
  t.equal(shelf.report(), '', 'only once')
  const renewing = new Shelf({ slots: 1, renews: true })
  renewing.backlog = 1
  renewing.order()
  renewing.take()
  renewing.end('1.0')
  resume(renewing, '1.0')
  t.equal(renewing.report(), 'park 1 1\nresume 1 1\n')
})

for (const how of ['done', 'cut', 'skip'] as const) {
  t.test(`reports: ${how} of a connection in a slot names its order`, async (t) => {
    const shelf = withConnections('a', 'b')
    shelf.over('b', how)
    t.equal(shelf.book.toldWorking, 2)
    t.equal(shelf.report(), `${how} 2 1\n`)
    t.equal(shelf.book.toldWorking, 1)
  })
}

t.test('reports: the end of a connection reported as parked has order 0', async (t) => {
  const shelf = withConnections('a', 'b', 'c')
  for (const name of ['a', 'b', 'c']) shelf.end(name)
  shelf.report()
  shelf.over('a')
  shelf.over('b')
  shelf.over('c', 'cut')
  t.equal(shelf.report(), 'done 0 2\ncut 0 1\n')
  t.equal(shelf.book.toldWorking, 0)
})

t.test('reports: the order number of an end follows the last reported state', async (t) => {
  const shelf = withConnections('a', 'b')
  // Parked and ended before a report: for the parent it never left its slot.
  shelf.end('a')
  shelf.over('a')
  t.equal(shelf.report(), 'done 1 1\n')
  shelf.end('b')
  shelf.report()
  // Resumed and ended before a report: for the parent it stayed parked.
  resume(shelf, 'b')
  shelf.over('b')
  t.equal(shelf.report(), 'done 0 1\n')
  t.equal(shelf.book.toldWorking, 0)
})

t.test('reports: freed slots come first, then taken slots, then the waiting count', async (t) => {
  const shelf = withConnections('a', 'b', 'c', 'd', 'e', 'f')
  for (const name of ['a', 'b']) shelf.end(name)
  shelf.report()
  resume(shelf, 'a')
  shelf.end('c')
  shelf.over('d', 'skip')
  shelf.over('e', 'cut')
  shelf.over('f')
  shelf.request('g')
  shelf.feed({ type: 'waited', connection: shelf.of('g') })
  t.equal(shelf.take(), 'done 6 1\ncut 5 1\nskip 4 1\npark 3 1\nresume 1 1\nwaiting 1\n')
  t.equal(shelf.book.toldWorking, 1)
})

t.test(
  'reports: the waiting count is sent when it leaves or reaches 0, doubles or halves',
  async (t) => {
    const shelf = new Shelf({ slots: 1 })
    shelf.backlog = 1
    shelf.order()
    shelf.take()
    const waiting = (count: number) => {
      while (shelf.book.waiting < count) shelf.request(`r${shelf.book.waiting}`)
      while (shelf.book.waiting > count) {
        const connection = shelf.of(`r${shelf.book.waiting - 1}`)
        shelf.feed({ type: 'withdraw', connection, work: connection.waits[0] as object })
      }
      return shelf.report()
    }
    const table = [
      ...[[0], [1, 1], [2], [3, 3], [6], [7, 7], [4], [3, 3], [2], [1, 1], [0, 0]],
    ] as const
    for (const [count, told] of table) {
      t.equal(waiting(count), told === undefined ? '' : `waiting ${told}\n`, `${count} wait`)
    }
    for (let i = 0; i < 5; i++) shelf.request(`s${i}`)
    for (let i = 0; i < 5; i++) {
      const connection = shelf.of(`s${i}`)
      shelf.feed({ type: 'withdraw', connection, work: connection.waits[0] as object })
    }
    t.equal(shelf.report(), '', 'a wait that ended before the report is not sent')
  },
)

t.test('reports: a detached connection gets a detach line', async (t) => {
  const shelf = withConnections('a', 'b')
  shelf.end('a')
  shelf.report()
  resume(shelf, 'a')
  shelf.feed({ type: 'detach', connection: shelf.of('a') })
  t.equal(shelf.take(), 'resume 1 1\ndetach 1 1\n')
  t.equal(shelf.book.toldWorking, 1)
  t.match(shelf.book, { working: 1, parked: 0 })
})

t.test('reports: pending changes precede the answer to an order', async (t) => {
  const shelf = withConnections('a')
  shelf.over('a')
  shelf.backlog = 1
  shelf.order()
  t.equal(shelf.take(), 'done 1 1\naccepted 2 1\n')
})

t.test('standing order: answered together with the report of the free slot', async (t) => {
  const shelf = new Shelf()
  shelf.backlog = 1
  shelf.order()
  shelf.order(2, true)
  t.equal(shelf.take(), 'accepted 1 1\n', 'not while the kid is full')
  shelf.backlog = 5
  shelf.over('1.0')
  t.equal(shelf.take(), '')
  t.equal(shelf.report(), 'done 1 1\naccepted 2 1\n')
  shelf.over('2.0')
  t.equal(shelf.report(), 'done 2 1\naccepted 2 1\n', 'and it lasts for two')
  shelf.over('2.0')
  t.equal(shelf.report(), 'done 2 1\n')
})

t.test('standing order: becomes urgent when another status reports the free slot', async (t) => {
  const shelf = withConnections()
  const one = new Shelf()
  one.backlog = 1
  one.order()
  one.order(1, true)
  one.over('1.0')
  one.urgent = 0
  one.feed({ type: 'tell', status: { type: 'shutdown', graceful: true } })
  t.ok(one.urgent > 0)
  one.backlog = 1
  one.take()
  t.equal(one.report(), 'accepted 2 1\n')
  t.equal(shelf.report(), '')
})

t.test('standing order: ends with accepted 0 when it empties the backlog', async (t) => {
  const shelf = new Shelf({ slots: 3 })
  shelf.backlog = 1
  shelf.order(5, true)
  t.equal(shelf.take(), 'accepted 1 1\naccepted 1 0\n')
  t.equal(shelf.book.standing, undefined)
})

t.test('reports: urgent if the kid becomes idle or the backlog needs the slot', async (t) => {
  const shelf = withConnections('a', 'b')
  const urgentAfter = (change: () => void) => {
    shelf.report()
    shelf.urgent = 0
    change()
    return shelf.urgent
  }
  t.equal(
    urgentAfter(() => shelf.over('a')),
    0,
    'not urgent while another connection is active',
  )
  t.equal(
    urgentAfter(() => shelf.end('b')),
    0,
    'not urgent, because the client may send another request',
  )
  resume(shelf, 'b')
  shelf.backlog = 1
  t.equal(
    urgentAfter(() => shelf.end('b')),
    1,
  )
  shelf.backlog = 0
  resume(shelf, 'b')
  t.equal(
    urgentAfter(() => shelf.over('b')),
    1,
  )
})

t.test('order: a partly filled one gets a single answer', async (t) => {
  const shelf = new Shelf({ slots: 3 })
  shelf.backlog = 1
  shelf.order(3)
  t.equal(shelf.take(), 'accepted 1 1\n')
})

t.test('reports: work that was delayed by a busy kid is briefly reported as waiting', async (t) => {
  const shelf = new Shelf({ slots: 3 })
  shelf.request('a')
  shelf.feed({ type: 'waited', connection: shelf.of('a') })
  t.equal(shelf.take(), 'waiting 1\n')
  t.equal(shelf.report(), 'resume 1 1\nwaiting 0\n', 'the next report shows it running')
  shelf.feed({ type: 'ask', connection: shelf.of('a'), work: {} })
  shelf.feed({ type: 'waited', connection: shelf.of('a') })
  t.equal(shelf.take(), '', 'not if the connection has other work')
})

t.test('reports: a slot reserved for an order is reported urgently', async (t) => {
  const shelf = new Shelf()
  shelf.backlog = 100
  shelf.order()
  for (const name of ['a', 'b']) shelf.request(name)
  const [first] = [...shelf.connections.keys()] as [string]
  shelf.feed({ type: 'over', connection: shelf.of(first), how: 'done' })
  t.strictSame(shelf.begun, ['a'])
  shelf.urgent = 0
  shelf.end('a')
  t.ok(shelf.urgent > 0)
  t.strictSame(shelf.begun, ['a'], 'the next request waits for its turn')
})

t.test(
  'scheduler: a connection with two running requests is not parked when one ends',
  async (t) => {
    const shelf = withConnections('a')
    const [{ book }, connection] = [shelf, shelf.of('a')]
    shelf.feed({ type: 'end', connection, isBrief: false })
    shelf.report()
    t.ok(takeSlot(book, connection) && takeSlot(book, connection))
    if (!returnSlot(book, connection)) shelf.feed({ type: 'end', connection, isBrief: false })
    t.match(book, { working: 1, further: 0, parked: 0 })
  },
)
