/** What a kid tells of its connections: only what has changed since the last word, and slots become free first. */

import t from 'tap'
import { returnSlot, takeSlot } from '../../../../src/kid/kernel/book/book.js'
import { Shelf } from './shelf.js'

/** Connections in slots, one of each order from 1 on, by these names. */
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

/** Work begins and goes on, so that the parent must hear of it. */
function resume(shelf: Shelf, name: string): void {
  shelf.request(name)
  shelf.feed({ type: 'stays', connection: shelf.of(name) })
}

t.test('nothing is told of nothing', async (t) => {
  const shelf = withConnections('a', 'b', 'c')
  t.equal(shelf.book.toldWorking, 3)
  t.equal(shelf.report(), '')
})

t.test('parked and resumed', async (t) => {
  const shelf = withConnections('a', 'b', 'c')
  for (const name of ['a', 'b', 'c']) shelf.end(name)
  t.equal(shelf.book.toldWorking, 3, 'until it is told')
  t.equal(shelf.report(), 'park 1 1\npark 2 1\npark 3 1\n')
  t.equal(shelf.book.toldWorking, 0)
  for (const name of ['b', 'c']) resume(shelf, name)
  t.equal(shelf.report(), 'resume 2 1\nresume 3 1\n')
  t.equal(shelf.book.toldWorking, 2)
  t.equal(shelf.report(), '', 'once')
})

t.test('connections of one order are one line', async (t) => {
  const shelf = new Shelf({ slots: 4 })
  shelf.backlog = 3
  shelf.order(3)
  shelf.backlog = 1
  shelf.order()
  shelf.take()
  for (const name of shelf.connections.keys()) shelf.end(name)
  t.equal(shelf.report(), 'park 1 3\npark 2 1\n')
})

t.test('what was parked and resumed between two words is not told', async (t) => {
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

t.test('a request that ends in the call that it begins in is not told', async (t) => {
  const shelf = withConnections('a')
  shelf.end('a')
  shelf.report()
  shelf.urgent = 0
  shelf.request('a')
  shelf.end('a')
  t.strictSame([shelf.book.changed.length, shelf.urgent, shelf.report()], [0, 0, ''])
})

t.test('unless its time, or its label, is to begin again', async (t) => {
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
  t.test(`${how} of one in a slot names its order`, async (t) => {
    const shelf = withConnections('a', 'b')
    shelf.over('b', how)
    t.equal(shelf.book.toldWorking, 2)
    t.equal(shelf.report(), `${how} 2 1\n`)
    t.equal(shelf.book.toldWorking, 1)
  })
}

t.test('of one that the parent knows to be parked it is of order 0', async (t) => {
  const shelf = withConnections('a', 'b', 'c')
  for (const name of ['a', 'b', 'c']) shelf.end(name)
  shelf.report()
  shelf.over('a')
  shelf.over('b')
  shelf.over('c', 'cut')
  t.equal(shelf.report(), 'done 0 2\ncut 0 1\n')
  t.equal(shelf.book.toldWorking, 0)
})

t.test('what counts is where the parent believes it to be', async (t) => {
  const shelf = withConnections('a', 'b')
  // Parked and ended before anything was told: it has never left its slot.
  shelf.end('a')
  shelf.over('a')
  t.equal(shelf.report(), 'done 1 1\n')
  shelf.end('b')
  shelf.report()
  // Resumed and ended: it was parked all the time.
  resume(shelf, 'b')
  shelf.over('b')
  t.equal(shelf.report(), 'done 0 1\n')
  t.equal(shelf.book.toldWorking, 0)
})

t.test('slots become free before others are taken, and what waits comes last', async (t) => {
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
  'how many requests wait is told if there are any or none, or twice or half as many',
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
    t.equal(shelf.report(), '', 'and what has passed meanwhile is not')
  },
)

t.test('one that lives on without a slot has a line of its own', async (t) => {
  const shelf = withConnections('a', 'b')
  shelf.end('a')
  shelf.report()
  resume(shelf, 'a')
  shelf.feed({ type: 'detach', connection: shelf.of('a') })
  t.equal(shelf.take(), 'resume 1 1\ndetach 1 1\n')
  t.equal(shelf.book.toldWorking, 1)
  t.match(shelf.book, { working: 1, parked: 0 })
})

t.test('an answer comes after all that was to be said', async (t) => {
  const shelf = withConnections('a')
  shelf.over('a')
  shelf.backlog = 1
  shelf.order()
  t.equal(shelf.take(), 'done 1 1\naccepted 2 1\n')
})

t.test('a standing order is taken up with the report of the free slot', async (t) => {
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

t.test('if another line tells of the free slot, the parent waits for the answer', async (t) => {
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

t.test(
  'a standing order that finds less than there are slots says at once that this was all',
  async (t) => {
    const shelf = new Shelf({ slots: 3 })
    shelf.backlog = 1
    shelf.order(5, true)
    t.equal(shelf.take(), 'accepted 1 1\naccepted 1 0\n')
    t.equal(shelf.book.standing, undefined)
  },
)

t.test(
  'the parent hears at once if nothing is left to do, or if others wait for the slot',
  async (t) => {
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
      'another one is at work',
    )
    t.equal(
      urgentAfter(() => shelf.end('b')),
      0,
      'its client may send a request in a moment',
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
  },
)

t.test('an order that finds less than it asks for has one answer', async (t) => {
  const shelf = new Shelf({ slots: 3 })
  shelf.backlog = 1
  shelf.order(3)
  t.equal(shelf.take(), 'accepted 1 1\n')
})

t.test(
  'work that has waited because the kid was busy is told of as waiting, for a moment',
  async (t) => {
    const shelf = new Shelf({ slots: 3 })
    shelf.request('a')
    shelf.feed({ type: 'waited', connection: shelf.of('a') })
    t.equal(shelf.take(), 'waiting 1\n')
    t.equal(shelf.report(), 'resume 1 1\nwaiting 0\n', 'it is at work by now')
    shelf.feed({ type: 'ask', connection: shelf.of('a'), work: {} })
    shelf.feed({ type: 'waited', connection: shelf.of('a') })
    t.equal(shelf.take(), '', 'not if the connection has other work')
  },
)

t.test('the parent hears at once of a slot that is kept for its order', async (t) => {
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
  t.strictSame(shelf.begun, ['a'], 'the next one waits for its turn')
})

t.test('a connection with two requests at work is not parked by the end of one', async (t) => {
  const shelf = withConnections('a')
  const [{ book }, connection] = [shelf, shelf.of('a')]
  shelf.feed({ type: 'end', connection, isBrief: false })
  shelf.report()
  t.ok(takeSlot(book, connection) && takeSlot(book, connection))
  if (!returnSlot(book, connection)) shelf.feed({ type: 'end', connection, isBrief: false })
  t.match(book, { working: 1, further: 0, parked: 0 })
})
