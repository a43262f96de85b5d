/**
 * The slot scheduler of a kid: decides which work gets a slot and what to report to the parent.
 * `step(scheduler, event)` returns the actions to perform.
 */

import type { OrderCommand } from '../../../protocol/commands.js'
import { PARKED_SEQ } from '../../../protocol/limits.js'
import type { Status } from '../../../protocol/statuses.js'
import { hasNews, news, touch } from './news.js'
import type { Action, Book, ConnectionRecord, Event, ReportWhen, Rules, Work } from './records.js'

/*
 * Each unit of work holds one slot.
 * - A connection starts with one unit. For a socket handler, it lasts until the connection ends.
 * - In HTTP each request is a unit, so a keep-alive connection has none between requests: it is
 *   parked.
 * - An HTTP/2 connection may have several units at once.
 *
 * Connections in the backlog need slots too, and the parent sends orders for them. So that neither
 * side starves, free slots alternate between the backlog and work that waits here:
 * - On the backlog's turn, the parent is notified at once and the slot is briefly reserved for its
 *   order.
 * - If an order was answered with 0 for lack of a slot, the next free slot is owed to the backlog,
 *   provided that it is not empty.
 *
 * The parent counts connections, not units of work. So an order may take a slot that an HTTP/2
 * stream is using, and the new connection's work then waits.
 *
 * The caller owns the state, which is mutated in place. There is no I/O and no clock here.
 */

const nothing: Action[] = []

/** Creates the state of a kid without connections. */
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

/** Whether there is a slot for a new connection. */
export function isFree({ rules, working }: Book): boolean {
  return rules.stretches || working < (rules.inTurn ? 1 : rules.slots)
}

/** Whether the parent knows of a free slot, and so expects an answer to the standing order. */
export function isDue({ standing, toldWorking, rules }: Book): boolean {
  if (standing === undefined) return false
  return rules.stretches || toldWorking < (rules.inTurn ? 1 : rules.slots)
}

/** Handles one event. Returns the actions to perform, in order. */
export function step(book: Book, event: Event): Action[] {
  switch (event.type) {
    case 'accept':
    case 'queue':
      return [accept(book, event)]
    case 'next':
      if (!book.takesOrders) return [accept(book, event)]
      book.standing = event
      // A blocking kid handles the standing order after it has read all its commands.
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
      // If a slot is free for the standing order, the report goes out with its answer.
      return book.standing !== undefined && isFree(book) ? [accept(book, book.standing)] : say(book)
    case 'wake':
      if (book.keptUntil === undefined) return nothing
      // Node.js timers can fire up to 2 ms early. Set another one, or the slot would stay reserved.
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
  // Beyond its slots, a kid accepts one connection per event loop turn, and so none while it is
  // computing.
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
  // A standing order stays open for further slots, unless the backlog is empty.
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

/** Assigns free slots alternately to the backlog and to waiting work. */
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
    // Round robin: the connection's next unit of work goes to the back of the queue.
    if (connection.waits.length > 0) book.queue.push(connection)
    book.isBacklogsTurn = true
  }
  return actions
}

/**
 * Takes a slot for a connection's work if one is free and nothing is waiting. This and `returnSlot`
 * are the fast path of most requests, so the loop calls them directly instead of creating events.
 */
export function takeSlot(book: Book, connection: ConnectionRecord): boolean {
  if (!canTakeSlot(book)) return false
  count(book, connection)
  return true
}

/** Whether new work would start immediately. */
export function canTakeSlot(book: Book): boolean {
  const kept = Number(book.keptUntil !== undefined) + Number(book.isOwed)
  return book.queue.length === 0 && book.most - book.working - book.further > kept
}

/** Whether a slot is free, even if it is reserved for the backlog. */
export function hasFreeSlot(book: Book): boolean {
  return book.working + book.further < book.most
}

/**
 * Releases a request's slot if nothing is waiting and the parent never learned that it was taken.
 * On false, dispatch `end` instead.
 */
export function returnSlot(book: Book, connection: ConnectionRecord): boolean {
  if (connection.works > 1 || connection.told !== 'parked' || connection.isChanged) return false
  if (book.queue.length > 0 || book.standing !== undefined) return false
  connection.works = 0
  book.working--
  book.parked++
  return true
}

/** Updates the counters when a unit of the connection's work gets a slot. */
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
  // The client may send its next request right away, so report the free slot promptly only if the
  // backlog is not empty.
  return [...begun, { type: 'reportSoon', when: soonIfFree(book, isBrief ? 'later' : 'ifAwaited') }]
}

/**
 * Briefly reports a request that has just started as waiting, so that the parent replies whether
 * other kids have room.
 */
function tellOfWait(book: Book, connection: ConnectionRecord): Action[] {
  // The parent counts connections, and this one has other work in a slot.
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

/** Removes a connection and all its work. */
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

/** Sends statuses to the parent, preceded by all unreported changes. */
function say(book: Book, ...statuses: Status[]): Action[] {
  const said: Action = { type: 'say', statuses: [...news(book), ...statuses] }
  if (book.standing === undefined) return [said]
  // If the parent now knows of a free slot, it expects the answer to the standing order.
  return [said, ...dueNow(book)]
}

function dueNow(book: Book): Action[] {
  return isDue(book) ? [{ type: 'reportSoon', when: 'now' }] : nothing
}

function reportIf(book: Book): Action[] {
  return hasNews(book) ? [{ type: 'reportSoon', when: 'later' }] : nothing
}

/**
 * A report is urgent if the parent expects the answer to an order, if the kid has become idle, or
 * if the parent thinks that the kid is full while half of its slots are free.
 */
function soonIfFree(book: Book, soon: ReportWhen): ReportWhen {
  const { rules, toldWorking, working } = book
  if (book.standing !== undefined && isDue(book)) return 'now'
  const untold = toldWorking - working
  const wasFull = toldWorking >= rules.slots && untold * 2 >= rules.slots
  return untold > 0 && (working === 0 || wasFull) ? soon : 'later'
}
