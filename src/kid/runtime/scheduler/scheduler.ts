/**
 * The slot scheduler of a kid: decides which work gets a slot and what to report to the parent.
 * `step(scheduler, event)` returns the actions to perform.
 */

import type { OrderCommand } from '../../../protocol/commands.js'
import { PARKED_SEQ } from '../../../protocol/limits.js'
import { MAX_STANDING_ORDER_SIZE } from '../../../protocol/standing-order-size.js'
import type { Status } from '../../../protocol/statuses.js'
import { isWriteRequest, nextRequestToStart } from './request-queue.js'
import type {
  Action,
  ConnectionRecord,
  Event,
  QueuedWork,
  ReportUrgency,
  Scheduler,
  SchedulerRules,
} from './types.js'
import { hasUnreportedChanges, markChanged, takeUnreportedChanges } from './unreported.js'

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

const noActions: Action[] = []

/** Creates the state of a kid without connections. */
export function createScheduler(rules: SchedulerRules): Scheduler {
  return {
    rules,
    maxRunning: rules.isUnbounded ? Number.POSITIVE_INFINITY : rules.slots,
    activeConnectionCount: 0,
    extraSlots: 0,
    parkedCount: 0,
    waitingCount: 0,
    queue: [],
    isNewestFirst: false,
    admittedWork: undefined,
    takesOrders: true,
    standingOrder: undefined,
    reservedUntil: undefined,
    isSlotOwedToBacklog: false,
    isBacklogsTurn: false,
    reportedActiveCount: 0,
    reportedWaitingCount: 0,
    changedConnections: [],
    unreportedEnds: [],
  }
}

/** Whether there is a slot for a new connection. */
export function canAccept({ rules, activeConnectionCount }: Scheduler): boolean {
  return rules.isUnbounded || activeConnectionCount < (rules.isSequential ? 1 : rules.slots)
}

/** Whether the parent knows of a free slot, and so expects an answer to the standing order. */
export function isStandingOrderDue({
  standingOrder,
  reportedActiveCount,
  rules,
}: Scheduler): boolean {
  if (standingOrder === undefined) return false
  return rules.isUnbounded || reportedActiveCount < (rules.isSequential ? 1 : rules.slots)
}

/** Whether a slot is free for the standing order, so that a report goes out with its answer. */
export function wouldReportAccept(
  scheduler: Scheduler,
): scheduler is Scheduler & { standingOrder: OrderCommand } {
  return scheduler.standingOrder !== undefined && canAccept(scheduler)
}

/** Handles one event. Returns the actions to perform, in order. */
export function step(scheduler: Scheduler, event: Event): Action[] {
  switch (event.type) {
    case 'accept':
    case 'queue':
      return [acceptAction(scheduler, event)]
    case 'next':
      if (!scheduler.takesOrders) return [acceptAction(scheduler, event)]
      scheduler.standingOrder = event
      // A blocking kid handles the standing order after it has read all its commands.
      return !scheduler.rules.isSequential && isStandingOrderDue(scheduler) && canAccept(scheduler)
        ? [acceptAction(scheduler, event)]
        : noActions
    case 'accepted':
      return replyToOrder(scheduler, event)
    case 'adopt':
      scheduler.parkedCount++
      return sendStatuses(scheduler, { type: 'adopted', count: 1 })
    case 'ask': {
      const { connection, work, now } = event
      if (takeSlot(scheduler, connection)) return [{ type: 'begin', connection, work }]
      scheduler.queue.push({ connection, work, queuedAt: now, isDeferred: false })
      if (connection.waitingWork.push(work) === 1 && connection.runningWork === 0)
        scheduler.waitingCount++
      return [...assignFreeSlots(scheduler), ...reportIfChanged(scheduler)]
    }
    case 'reorder':
      scheduler.isNewestFirst = event.isNewestFirst
      return [...assignFreeSlots(scheduler), ...reportIfChanged(scheduler)]
    case 'admit':
      scheduler.admittedWork = event.request
      return assignFreeSlots(scheduler)
    case 'end':
      return endWork(scheduler, event.connection, event.wasSynchronous)
    case 'withdraw': {
      const request = scheduler.queue.find(({ work }) => work === event.work)
      if (request !== undefined) dequeue(scheduler, request)
      return reportIfChanged(scheduler)
    }
    case 'over': {
      const { connection, outcome } = event
      const seq = connection.reportedState === 'parked' ? PARKED_SEQ : connection.seq
      scheduler.unreportedEnds.push({ type: outcome, seq, count: 1 })
      removeConnection(scheduler, connection)
      return passSlotOn(scheduler, 'now')
    }
    case 'detach': {
      const { connection } = event
      const { seq } = connection
      markChanged(scheduler, connection)
      const statusActions = sendStatuses(scheduler, { type: 'detach', seq, count: 1 })
      scheduler.reportedActiveCount--
      removeConnection(scheduler, connection)
      // The parent now expects an answer, but the handler may go on to block.
      const declineActions = isLongOrder(scheduler, scheduler.standingOrder)
        ? step(scheduler, { type: 'decline' })
        : noActions
      return [
        ...statusActions,
        ...declineActions,
        ...assignFreeSlots(scheduler),
        ...reportIfOrderDue(scheduler),
      ]
    }
    case 'label': {
      const { connection, text } = event
      markChanged(scheduler, connection)
      const statusActions = sendStatuses(scheduler, { type: 'label', seq: connection.seq, text })
      connection.hasReportedLabel = true
      return statusActions
    }
    case 'backlogPolled':
      scheduler.isSlotOwedToBacklog = false
      if (!event.hasBacklog) return assignFreeSlots(scheduler, true)
      scheduler.isBacklogsTurn = false
      scheduler.reservedUntil = event.now + scheduler.rules.reservationMs
      return [
        { type: 'wake', at: scheduler.reservedUntil },
        { type: 'reportSoon', when: 'now' },
        ...assignFreeSlots(scheduler),
      ]
    case 'waited':
      return reportEarlierWait(scheduler, event.connection)
    case 'reserve':
      scheduler.isSlotOwedToBacklog = true
      return noActions
    case 'decline': {
      const { standingOrder: order } = scheduler
      scheduler.standingOrder = undefined
      return order === undefined ? noActions : [{ type: 'accept', order, count: 0 }]
    }
    case 'leave': {
      const { standingOrder } = scheduler
      scheduler.takesOrders = false
      scheduler.isSlotOwedToBacklog = false
      scheduler.reservedUntil = undefined
      return [
        ...(standingOrder === undefined ? noActions : [acceptAction(scheduler, standingOrder)]),
        ...assignFreeSlots(scheduler),
      ]
    }
    case 'sendStatus':
      return sendStatuses(scheduler, event.status)
    case 'report':
      return wouldReportAccept(scheduler)
        ? [acceptAction(scheduler, scheduler.standingOrder)]
        : sendStatuses(scheduler)
    case 'wake':
      if (scheduler.reservedUntil === undefined) return noActions
      // Node.js timers can fire up to 2 ms early. Set another one, or the slot would stay reserved.
      if (event.now < scheduler.reservedUntil)
        return [{ type: 'wake', at: scheduler.reservedUntil }]
      scheduler.reservedUntil = undefined
      return assignFreeSlots(scheduler)
    default:
      return event satisfies never
  }
}

function acceptAction(scheduler: Scheduler, order: OrderCommand): Action {
  scheduler.standingOrder = undefined
  const { rules, activeConnectionCount, takesOrders } = scheduler
  // Beyond its slots, a kid accepts one connection per event loop turn, and so none while it is
  // computing.
  const freeSlots = Math.max(rules.isUnbounded ? 1 : 0, rules.slots - activeConnectionCount)
  const count = order.type === 'queue' ? order.count : Math.min(order.count, freeSlots)
  return { type: 'accept', order, count: takesOrders ? count : 0 }
}

/** The parent cannot recall a long order, so one kid would get a whole burst of lasting connections. */
function mustEndLongOrder(scheduler: Scheduler, order: OrderCommand): boolean {
  return scheduler.parkedCount > 0 && isLongOrder(scheduler, order)
}

function isLongOrder({ rules }: Scheduler, order: OrderCommand | undefined): boolean {
  return rules.slots === 1 && order !== undefined && order.count > MAX_STANDING_ORDER_SIZE
}

function replyToOrder(
  scheduler: Scheduler,
  { order, attemptedCount, count, code }: Extract<Event, { type: 'accepted' }>,
): Action[] {
  const { seq } = order
  const remaining = order.count - count
  // A standing order stays open for further slots, unless the backlog is empty.
  const staysOpen = order.type === 'next' && count > 0 && remaining > 0 && code === ''
  const endsEarly = count < attemptedCount || mustEndLongOrder(scheduler, order)
  const statuses = takeUnreportedChanges(scheduler)
  statuses.push(
    code === '' ? { type: 'accepted', seq, count } : { type: 'failed', seq, count, code },
  )
  if (staysOpen && endsEarly) statuses.push({ type: 'accepted', seq, count: 0 })
  const statusActions = writeStatuses(scheduler, statuses)
  if (order.type === 'queue') {
    scheduler.parkedCount += count
    return statusActions
  }
  if (staysOpen && !endsEarly) scheduler.standingOrder = { ...order, count: remaining }
  scheduler.activeConnectionCount += count
  scheduler.reportedActiveCount += count
  scheduler.isSlotOwedToBacklog = attemptedCount === 0 && scheduler.takesOrders
  scheduler.reservedUntil = undefined
  if (scheduler.queue.length === 0 && scheduler.standingOrder === undefined) return statusActions
  return [...statusActions, ...assignFreeSlots(scheduler), ...reportIfOrderDue(scheduler)]
}

/** Assigns free slots alternately to the backlog and to waiting work. */
function assignFreeSlots(scheduler: Scheduler, isBacklogEmpty = false): Action[] {
  const actions: Action[] = []
  const isFull = () =>
    scheduler.maxRunning - scheduler.activeConnectionCount - scheduler.extraSlots <=
    Number(scheduler.reservedUntil !== undefined)
  while (!isFull()) {
    const request = nextRequestToStart(scheduler)
    if (request === undefined) break
    const isForBacklog =
      scheduler.reservedUntil === undefined &&
      (scheduler.isSlotOwedToBacklog || scheduler.isBacklogsTurn)
    if (isForBacklog && scheduler.takesOrders && !isBacklogEmpty) {
      actions.push({ type: 'pollBacklog', isUrgent: scheduler.isSlotOwedToBacklog })
      break
    }
    const { connection, work } = request
    dequeue(scheduler, request)
    // A connection with running work does not count as waiting, even if more of its work does.
    if (connection.waitingWork.length > 0 && connection.runningWork === 0) scheduler.waitingCount--
    occupySlot(scheduler, connection)
    actions.push({ type: 'begin', connection, work })
    if (connection.waitingWork.length > 0 && !scheduler.isNewestFirst)
      moveReadsToBack(scheduler, connection)
    scheduler.isBacklogsTurn = true
  }
  return actions
}

/** Round robin, so that the streams of one HTTP/2 connection cannot starve the other clients. */
function moveReadsToBack(scheduler: Scheduler, owner: ConnectionRecord): void {
  const { queue, rules } = scheduler
  const shouldMove = ({ connection, work }: QueuedWork) =>
    connection === owner && !isWriteRequest(rules, work)
  scheduler.queue = [
    ...queue.filter((request) => !shouldMove(request)),
    ...queue.filter(shouldMove),
  ]
}

/**
 * Takes a slot for a connection's work if one is free and nothing is waiting. This, `keepSlot` and
 * `returnSlot` are the fast path of most requests, so they are called directly, without events.
 */
export function takeSlot(scheduler: Scheduler, connection: ConnectionRecord): boolean {
  if (!canTakeSlot(scheduler)) return false
  occupySlot(scheduler, connection)
  return true
}

/** Whether new work would start immediately. */
export function canTakeSlot(scheduler: Scheduler): boolean {
  const reservedSlots =
    Number(scheduler.reservedUntil !== undefined) + Number(scheduler.isSlotOwedToBacklog)
  return (
    scheduler.queue.length === 0 &&
    !scheduler.isNewestFirst &&
    scheduler.maxRunning - scheduler.activeConnectionCount - scheduler.extraSlots > reservedSlots
  )
}

/** Whether a slot is free, even if it is reserved for the backlog. */
export function hasFreeSlot(scheduler: Scheduler): boolean {
  return scheduler.activeConnectionCount + scheduler.extraSlots < scheduler.maxRunning
}

/** Marks work that did not finish synchronously. The caller must schedule a report. */
export function keepSlot(scheduler: Scheduler, connection: ConnectionRecord): void {
  connection.hasStartedNewWork ||=
    scheduler.rules.restartsTimeoutPerRequest || connection.hasReportedLabel
  connection.hasReportedLabel = false
  markChanged(scheduler, connection)
}

/**
 * Releases a request's slot if nothing is waiting and the parent never learned that it was taken.
 * On false, dispatch `end` instead.
 */
export function returnSlot(scheduler: Scheduler, connection: ConnectionRecord): boolean {
  if (connection.runningWork > 1 || connection.reportedState !== 'parked') return false
  // The parent would count too many slots as taken, which may make the pending report urgent.
  if (
    connection.isInChangedList &&
    scheduler.reportedActiveCount >= scheduler.activeConnectionCount
  )
    return false
  if (scheduler.queue.length > 0 || scheduler.standingOrder !== undefined) return false
  connection.runningWork = 0
  scheduler.activeConnectionCount--
  scheduler.parkedCount++
  return true
}

/** Updates the counters when a unit of the connection's work gets a slot. */
function occupySlot(scheduler: Scheduler, connection: ConnectionRecord): void {
  if (connection.runningWork++ > 0) scheduler.extraSlots++
  else {
    scheduler.parkedCount--
    scheduler.activeConnectionCount++
  }
}

function endWork(scheduler: Scheduler, connection: ConnectionRecord, isBrief: boolean): Action[] {
  if (returnSlot(scheduler, connection)) return noActions
  if (--connection.runningWork > 0) scheduler.extraSlots--
  else {
    scheduler.activeConnectionCount--
    scheduler.parkedCount++
    if (connection.waitingWork.length > 0) scheduler.waitingCount++
  }
  if (connection.reportedState === 'slot' && connection.runningWork === 0)
    markChanged(scheduler, connection)
  // The client may send its next request right away, so report the free slot promptly only if the
  // backlog is not empty.
  if (connection.isInChangedList) return passSlotOn(scheduler, isBrief ? 'later' : 'ifAwaited')
  return [...assignFreeSlots(scheduler), ...reportIfOrderDue(scheduler)]
}

/** Offers a slot that has become free to waiting work, and schedules the report. */
function passSlotOn(scheduler: Scheduler, whenUrgent: ReportUrgency): Action[] {
  const startActions = scheduler.queue.length === 0 ? undefined : assignFreeSlots(scheduler)
  const report: Action = { type: 'reportSoon', when: reportUrgency(scheduler, whenUrgent) }
  return startActions === undefined ? [report] : [...startActions, report]
}

/**
 * Briefly reports a request that has just started as waiting, so that the parent replies whether
 * other kids have room.
 */
function reportEarlierWait(scheduler: Scheduler, connection: ConnectionRecord): Action[] {
  // The parent counts connections, and this one has other work in a slot.
  if (connection.runningWork > 1) return noActions
  connection.runningWork = 0
  scheduler.waitingCount++
  markChanged(scheduler, connection)
  const statusActions = sendStatuses(scheduler)
  scheduler.waitingCount--
  connection.runningWork = 1
  markChanged(scheduler, connection)
  return [...statusActions, ...reportIfChanged(scheduler)]
}

/** Removes a connection and all its work. */
function removeConnection(scheduler: Scheduler, connection: ConnectionRecord): void {
  connection.reportedState = undefined
  if (connection.waitingWork.length > 0) {
    for (const request of scheduler.queue.filter((each) => each.connection === connection))
      dequeue(scheduler, request)
  }
  if (connection.runningWork === 0) scheduler.parkedCount--
  else {
    scheduler.activeConnectionCount--
    scheduler.extraSlots -= connection.runningWork - 1
    connection.runningWork = 0
  }
}

function dequeue(scheduler: Scheduler, request: QueuedWork): void {
  const { connection, work } = request
  scheduler.queue.splice(scheduler.queue.indexOf(request), 1)
  if (request === scheduler.admittedWork) scheduler.admittedWork = undefined
  connection.waitingWork.splice(connection.waitingWork.indexOf(work), 1)
  if (connection.waitingWork.length === 0 && connection.runningWork === 0) scheduler.waitingCount--
}

/** Sends all unreported changes to the parent, and then `status`. */
function sendStatuses(scheduler: Scheduler, status?: Status): Action[] {
  const statuses = takeUnreportedChanges(scheduler)
  if (status !== undefined) statuses.push(status)
  return writeStatuses(scheduler, statuses)
}

function writeStatuses(scheduler: Scheduler, statuses: Status[]): Action[] {
  const statusAction: Action = { type: 'writeStatuses', statuses }
  if (scheduler.standingOrder === undefined) return [statusAction]
  // If the parent now knows of a free slot, it expects the answer to the standing order.
  return [statusAction, ...reportIfOrderDue(scheduler)]
}

function reportIfOrderDue(scheduler: Scheduler): Action[] {
  return isStandingOrderDue(scheduler) ? [{ type: 'reportSoon', when: 'now' }] : noActions
}

function reportIfChanged(scheduler: Scheduler): Action[] {
  return hasUnreportedChanges(scheduler) ? [{ type: 'reportSoon', when: 'later' }] : noActions
}

/**
 * A report is urgent if the parent expects the answer to an order, if the kid has become idle, or
 * if the parent thinks that the kid is full while half of its slots are free.
 */
function reportUrgency(scheduler: Scheduler, whenUrgent: ReportUrgency): ReportUrgency {
  const { rules, reportedActiveCount, activeConnectionCount } = scheduler
  if (scheduler.standingOrder !== undefined && isStandingOrderDue(scheduler)) return 'now'
  const unreportedFree = reportedActiveCount - activeConnectionCount
  const wasFull = reportedActiveCount >= rules.slots && unreportedFree * 2 >= rules.slots
  return unreportedFree > 0 && (activeConnectionCount === 0 || wasFull) ? whenUrgent : 'later'
}
