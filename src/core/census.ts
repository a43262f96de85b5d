/**
 * Counts kids, orders and parked connections in one pass, and finds the next deadline. Runs once or
 * twice per turn.
 */

import { isFull, type Kid } from './kids/kid-record.js'
import { isBlocked } from './kids/kid-states.js'
import { isNearConnectionLimit } from './kids/recycling.js'
import type { PoolCounts } from './pool/pool.js'
import type { State } from './state.js'
import { canServe, isWorker } from './units/members.js'

const never = Number.POSITIVE_INFINITY

/** Totals derived from the records of all kids. */
export interface Census extends ReturnType<typeof takeCensus> {}

/**
 * The open orders of one listener. Late orders no longer reserve connections and are not counted.
 */
export interface OpenOrders {
  /** The number of open non-standing orders, and the connections that they reserve. */
  inFlight: number
  promised: number
  /** The number of connections covered by standing orders, which reserve nothing. */
  standing: number
}

/**
 * Computes the census. Counting in local variables costs half as much as in fields of the result.
 */
export function takeCensus({ kids, listeners, isNewestFirst }: State) {
  const orders: OpenOrders[] = []
  for (const _ of listeners) orders.push({ inFlight: 0, promised: 0, standing: 0 })
  // Kids that take orders now or later, that is, all that are not leaving or killed.
  let stayingCount = 0
  // Of the staying, unblocked kids: not up yet, idle, with an open order, and with a late order.
  let pendingCount = 0
  let idleCount = 0
  let orderedCount = 0
  let lateCount = 0
  // Free slots of kids with a late order. They become usable as soon as those kids recover.
  let lateFreeSlots = 0
  // Kids that are full but may still be ordered.
  let overcommittableCount = 0
  let leavingCount = 0
  const keptCounts: PoolCounts = {
    staying: 0,
    pending: 0,
    idle: 0,
    idleSince: never,
    hasIndexZero: false,
  }
  // Whether a kid is waiting to be replaced. Kids close to `maxConnections` do not count.
  let hasKidToReplace = false
  // Parked connections, and requests on them that wait for a slot in their kid.
  let parkedCount = 0
  let waitingCount = 0
  // The earliest deadline of any kid.
  let dueAt = never
  for (const kid of kids.values()) {
    const { order, stage } = kid
    parkedCount += kid.parked
    waitingCount += kid.waiting
    const openOrders = order === undefined || order.late ? undefined : orders[order.listener]
    if (openOrders !== undefined && order !== undefined) {
      if (order.isStanding) openOrders.standing += order.count
      else {
        openOrders.inFlight++
        openOrders.promised += order.count
      }
    }
    if (stage === 'killed') continue
    // Fast path: most kids have no connection and no open order.
    const isBusy = order !== undefined || kid.holds.length > 0
    const nextDueAt = isBusy ? nextDeadline(kid) : kid.deadline
    if (nextDueAt < dueAt) dueAt = nextDueAt
    const isKept = kid.replaceReason === ''
    if (kid.expiresAt < dueAt && (isKept || isNearConnectionLimit(kid)) && !isNewestFirst)
      dueAt = kid.expiresAt
    if (stage === 'leaving') {
      leavingCount++
      continue
    }
    const isKidBlocked = isBlocked(kid)
    const isFree = stage === 'up' && order === undefined && !isFull(kid) && !isKidBlocked
    stayingCount++
    if (stage === 'pending') pendingCount++
    else if (!canServe(kid)) {
      // It listens nowhere, so its slots are not capacity.
    } else if (isFree) idleCount++
    else if (isKidBlocked) {
      // A blocked kid offers no capacity, because it may not recover soon.
    } else if (order?.late) {
      lateCount++
      lateFreeSlots += Math.max(0, kid.slots - kid.held)
    } else if (order?.isStanding === false) orderedCount++
    else if (order === undefined && kid.canOvercommit) overcommittableCount++
    if (kid.isCanary || isWorker(kid)) continue
    if (!isKept) {
      hasKidToReplace ||= !isNearConnectionLimit(kid)
      continue
    }
    keptCounts.staying++
    keptCounts.hasIndexZero ||= kid.index === 0
    if (stage === 'pending') keptCounts.pending++
    if (!isFree) continue
    keptCounts.idle++
    if (kid.since < keptCounts.idleSince) keptCounts.idleSince = kid.since
  }
  return {
    staying: stayingCount,
    pending: pendingCount,
    idle: idleCount,
    ordered: orderedCount,
    late: lateCount,
    lateFreeSlots,
    overcommittable: overcommittableCount,
    leaving: leavingCount,
    kept: keptCounts,
    hasKidToReplace,
    parked: parkedCount,
    waiting: waitingCount,
    orders,
    due: dueAt,
  }
}

/** A kid's next deadline: its own, that of its oldest connection, or that of its order. */
export function nextDeadline({ deadline, holds, order, timeouts, inspectedAt }: Kid): number {
  // Holds are sorted by the time of the answer, so the first one is the oldest.
  const oldestHold = holds[0]
  let dueAt = deadline
  if (inspectedAt !== undefined) return dueAt
  if (oldestHold !== undefined) dueAt = Math.min(dueAt, oldestHold.due)
  if (order === undefined) return dueAt
  if (!order.late && !order.isStanding) dueAt = Math.min(dueAt, order.at + timeouts.lateAfterMs)
  return Math.min(dueAt, order.due)
}
