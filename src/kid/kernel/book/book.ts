/** What a kid decides: who gets its slots, and what its parent hears. `step(book, event)` returns what to do. Read it from top to bottom. */

import type { OrderCommand } from '../../../protocol/commands.js'
import { PARKED_SEQ } from '../../../protocol/limits.js'
import type { Status } from '../../../protocol/statuses.js'
import { hasNews, news, touch } from './news.js'
import type { Action, Book, ConnectionRecord, Event, ReportWhen, Rules, Work } from './records.js'

/*
 * One rule: a piece of work holds a slot.
 *   - A connection begins with one piece of work. For a handler that gets sockets it lasts until the connection ends.
 *   - With HTTP each request is a piece of work. So a kept connection has none between two requests: it is parked.
 *   - With HTTP/2 a connection may have several at the same time.
 *
 * Connections in the backlog need slots too, and the parent sends orders for them. Neither may starve, so free slots go in
 * turn to the backlog and to work that waits here:
 *   - If it is the backlog's turn, the parent is told at once, and the slot is kept for its order for a moment.
 *   - If an order was answered with 0 because no slot was free, the next one is owed to the backlog, if connections still
 *     wait there.
 *
 * The parent counts connections, not pieces of work. An order may take a slot that further work of a connection has. Then the
 * work of the new connection waits.
 *
 * The book belongs to the caller and is changed in place. Nothing else is read or written: no clock, no descriptor.
 */

const nothing: Action[] = []

/** A book without connections. */
export function newBook(rules: Rules): Book {
  return {
    rules,
    most: rules.stretches ? Number.POSITIVE_INFINITY : rules.slots,
    ...{ working: 0, further: 0, parked: 0, waiting: 0, queue: [] },
    ...{ takesOrders: true, standing: undefined, keptUntil: undefined },
    ...{ isOwed: false, isBacklogsTurn: false },
    ...{ toldWorking: 0, toldWaiting: 0, changed: [], ended: [] },
  }
}

/** Whether an order may accept a connection. */
export function isFree({ rules, working }: Book): boolean {
  return rules.stretches || working < (rules.inTurn ? 1 : rules.slots)
}

/** Whether the parent knows of a slot for the standing order, and so waits for the answer. */
export function isDue({ standing, toldWorking, rules }: Book): boolean {
  if (standing === undefined) return false
  return rules.stretches || toldWorking < (rules.inTurn ? 1 : rules.slots)
}

/** Handles one event. Returns what to do, in order. */
export function step(book: Book, event: Event): Action[] {
  switch (event.type) {
    case 'accept':
    case 'queue':
      return [accept(book, event)]
    case 'next':
      if (!book.takesOrders) return [accept(book, event)]
      book.standing = event
      // A kid that blocks looks for it when it has read its commands.
      return !book.rules.inTurn && isDue(book) && isFree(book) ? [accept(book, event)] : nothing
    case 'accepted':
      return answer(book, event)
    case 'ask': {
      const { connection, work } = event
      if (takeSlot(book, connection)) return [{ type: 'begin', connection, work }]
      if (connection.waits.push(work) === 1) {
        book.queue.push(connection)
        if (connection.works === 0) book.waiting++
      }
      return [...share(book), ...reportIf(book)]
    }
    case 'stays': {
      const { connection } = event
      connection.isRenewed ||= book.rules.renews || connection.isLabelled
      connection.isLabelled = false
      touch(book, connection)
      return reportIf(book)
    }
    case 'end':
      return endWork(book, event.connection, event.isBrief)
    case 'withdraw': {
      const { connection, work } = event
      connection.waits.splice(connection.waits.indexOf(work), 1)
      if (connection.waits.length > 0) return nothing
      leaveQueue(book, connection)
      return reportIf(book)
    }
    case 'over': {
      const { connection, how } = event
      const seq = connection.told === 'parked' ? PARKED_SEQ : connection.seq
      book.ended.push({ type: how, seq, count: 1 })
      remove(book, connection)
      const begun = book.queue.length === 0 ? nothing : share(book)
      return [...begun, { type: 'reportSoon', when: soonIfFree(book, 'now') }]
    }
    case 'detach': {
      const { connection } = event
      const { seq } = connection
      touch(book, connection)
      const said = say(book, { type: 'detach', seq, count: 1 })
      book.toldWorking--
      remove(book, connection)
      return [...said, ...share(book), ...dueNow(book)]
    }
    case 'label': {
      const { connection, text } = event
      touch(book, connection)
      const said = say(book, { type: 'label', seq: connection.seq, text })
      connection.isLabelled = true
      return said
    }
    case 'looked':
      book.isOwed = false
      if (!event.anyWait) return share(book, true)
      book.isBacklogsTurn = false
      book.keptUntil = event.now + book.rules.keepsFor
      return [
        { type: 'wake', at: book.keptUntil },
        { type: 'reportSoon', when: 'now' },
        ...share(book),
      ]
    case 'waited':
      return tellOfWait(book, event.connection)
    case 'decline': {
      const { standing: order } = book
      book.standing = undefined
      return order === undefined ? nothing : [{ type: 'accept', order, count: 0 }]
    }
    case 'leave': {
      const { standing } = book
      book.takesOrders = false
      book.isOwed = false
      book.keptUntil = undefined
      return [...(standing === undefined ? nothing : [accept(book, standing)]), ...share(book)]
    }
    case 'tell':
      return say(book, event.status)
    case 'report':
      // If there is an order for a slot that is free again, its answer goes with that.
      return book.standing !== undefined && isFree(book) ? [accept(book, book.standing)] : say(book)
    case 'wake':
      if (book.keptUntil === undefined) return nothing
      // Timers of Node.js may come up to 2 ms early. Nobody else would give the slot back.
      if (event.now < book.keptUntil) return [{ type: 'wake', at: book.keptUntil }]
      book.keptUntil = undefined
      return share(book)
    default:
      return event satisfies never
  }
}

function accept(book: Book, order: OrderCommand): Action {
  book.standing = undefined
  const { rules, working, takesOrders } = book
  // Beyond its slots a kid accepts one connection in each turn of its event loop. So it takes none while it computes.
  const free = Math.max(rules.stretches ? 1 : 0, rules.slots - working)
  const count = order.type === 'queue' ? order.count : Math.min(order.count, free)
  return { type: 'accept', order, count: takesOrders ? count : 0 }
}

function answer(
  book: Book,
  { order, tried, count, code }: Extract<Event, { type: 'accepted' }>,
): Action[] {
  const { seq } = order
  const left = order.count - count
  // A standing order lasts for the next free slots, unless there is nothing to accept any more.
  const lasts = order.type === 'next' && count > 0 && left > 0 && code === ''
  const isDry = count < tried
  const said = say(
    book,
    code === '' ? { type: 'accepted', seq, count } : { type: 'failed', seq, count, code },
    ...(lasts && isDry ? [{ type: 'accepted', seq, count: 0 } as const] : []),
  )
  if (order.type === 'queue') {
    book.parked += count
    return said
  }
  if (lasts && !isDry) book.standing = { ...order, count: left }
  book.working += count
  book.toldWorking += count
  book.isOwed = tried === 0 && book.takesOrders
  book.keptUntil = undefined
  if (book.queue.length === 0 && book.standing === undefined) return said
  return [...said, ...share(book), ...dueNow(book)]
}

/** Gives free slots to the backlog and to work that waits, in turn. `isEmpty`: nobody waits in the backlog. */
function share(book: Book, isEmpty = false): Action[] {
  const actions: Action[] = []
  const isFull = () =>
    book.most - book.working - book.further <= Number(book.keptUntil !== undefined)
  while (book.queue.length > 0 && !isFull()) {
    const isTheirs = book.keptUntil === undefined && (book.isOwed || book.isBacklogsTurn)
    if (isTheirs && book.takesOrders && !isEmpty) {
      actions.push({ type: 'look', isUrgent: book.isOwed })
      break
    }
    const connection = book.queue.shift() as ConnectionRecord
    if (connection.works === 0) book.waiting--
    const work = connection.waits.shift() as Work
    count(book, connection)
    actions.push({ type: 'begin', connection, work })
    // Its next piece of work waits behind that of others.
    if (connection.waits.length > 0) book.queue.push(connection)
    book.isBacklogsTurn = true
  }
  return actions
}

/**
 * Gives work of a connection a slot, if one is free and nobody waits for it. This and `returnSlot` are all that most requests need.
 * So the shell calls them itself, and makes no event for that.
 */
export function takeSlot(book: Book, connection: ConnectionRecord): boolean {
  if (!canTakeSlot(book)) return false
  count(book, connection)
  return true
}

/** Whether work would begin at once. */
export function canTakeSlot(book: Book): boolean {
  const kept = Number(book.keptUntil !== undefined) + Number(book.isOwed)
  return book.queue.length === 0 && book.most - book.working - book.further > kept
}

/** Whether a slot is free, though it may be kept for the backlog. */
export function hasFreeSlot(book: Book): boolean {
  return book.working + book.further < book.most
}

/** Takes back the slot of a request, if nobody waits for it and the parent has not heard of that. If not, feed `end`. */
export function returnSlot(book: Book, connection: ConnectionRecord): boolean {
  if (connection.works > 1 || connection.told !== 'parked' || connection.isChanged) return false
  if (book.queue.length > 0 || book.standing !== undefined) return false
  connection.works = 0
  book.working--
  book.parked++
  return true
}

/** A further piece of work of a connection has a slot. */
function count(book: Book, connection: ConnectionRecord): void {
  if (connection.works++ > 0) book.further++
  else {
    book.parked--
    book.working++
  }
}

function endWork(book: Book, connection: ConnectionRecord, isBrief: boolean): Action[] {
  if (returnSlot(book, connection)) return nothing
  if (--connection.works > 0) book.further--
  else {
    book.working--
    book.parked++
    if (connection.waits.length > 0) book.waiting++
  }
  if (connection.told === 'slot' && connection.works === 0) touch(book, connection)
  const begun = book.queue.length === 0 ? nothing : share(book)
  if (!connection.isChanged) {
    return book.standing === undefined ? begun : [...begun, ...dueNow(book)]
  }
  // A client may send its next request in a moment. So the parent need only hear soon of a free slot if connections wait.
  return [...begun, { type: 'reportSoon', when: soonIfFree(book, isBrief ? 'later' : 'ifAwaited') }]
}

/** Reports work as waiting that has waited until now, so that the parent says whether other kids have room. */
function tellOfWait(book: Book, connection: ConnectionRecord): Action[] {
  // The parent counts connections. This one has other work in a slot.
  if (connection.works > 1) return nothing
  connection.works = 0
  book.waiting++
  touch(book, connection)
  const said = say(book)
  book.waiting--
  connection.works = 1
  touch(book, connection)
  return [...said, ...reportIf(book)]
}

/** Takes a connection out of the book, with all its work. */
function remove(book: Book, connection: ConnectionRecord): void {
  connection.told = undefined
  if (connection.waits.length > 0) {
    connection.waits.length = 0
    leaveQueue(book, connection)
  }
  if (connection.works === 0) book.parked--
  else {
    book.working--
    book.further -= connection.works - 1
    connection.works = 0
  }
}

function leaveQueue(book: Book, connection: ConnectionRecord): void {
  book.queue.splice(book.queue.indexOf(connection), 1)
  if (connection.works === 0) book.waiting--
}

/** Tells the parent something, after all that it has not heard yet. */
function say(book: Book, ...statuses: Status[]): Action[] {
  const said: Action = { type: 'say', statuses: [...news(book), ...statuses] }
  if (book.standing === undefined) return [said]
  // The parent has heard of a free slot, so it waits for the answer to the standing order.
  return [said, ...dueNow(book)]
}

function dueNow(book: Book): Action[] {
  return isDue(book) ? [{ type: 'reportSoon', when: 'now' }] : nothing
}

function reportIf(book: Book): Action[] {
  return hasNews(book) ? [{ type: 'reportSoon', when: 'later' }] : nothing
}

/**
 * The parent should hear soon if it waits for the answer to an order, or if the kid has nothing left to do. It should also
 * hear soon if it believes that the kid is full and half of the slots are free again.
 */
function soonIfFree(book: Book, soon: ReportWhen): ReportWhen {
  const { rules, toldWorking, working } = book
  if (book.standing !== undefined && isDue(book)) return 'now'
  const untold = toldWorking - working
  const wasFull = toldWorking >= rules.slots && untold * 2 >= rules.slots
  return untold > 0 && (working === 0 || wasFull) ? soon : 'later'
}
