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
  let staying = 0
  // Of the staying, unblocked kids: not up yet, idle, with an open order, and with a late order.
  let pending = 0
  let idle = 0
  let ordered = 0
  let late = 0
  // Free slots of kids with a late order. They become usable as soon as those kids recover.
  let lateFreeSlots = 0
  // Kids that are full but may still be ordered.
  let overcommittable = 0
  let leaving = 0
  const kept: PoolCounts = {
    staying: 0,
    pending: 0,
    idle: 0,
    idleSince: never,
    hasIndexZero: false,
  }
  // Whether a kid is waiting to be replaced. Kids close to `maxConnections` do not count.
  let hasKidToReplace = false
  // Parked connections, and requests on them that wait for a slot in their kid.
  let parked = 0
  let waiting = 0
  // The earliest deadline of any kid.
  let due = never
  for (const kid of kids.values()) {
    const { order, stage } = kid
    parked += kid.parked
    waiting += kid.waiting
    const open = order === undefined || order.late ? undefined : orders[order.listener]
    if (open !== undefined && order !== undefined) {
      if (order.isStanding) open.standing += order.count
      else {
        open.inFlight++
        open.promised += order.count
      }
    }
    if (stage === 'killed') continue
    // Fast path: most kids have no connection and no open order.
    const isBusy = order !== undefined || kid.holds.length > 0
    const next = isBusy ? nextDeadline(kid) : kid.deadline
    if (next < due) due = next
    const isKept = kid.replaceReason === ''
    if (kid.expiresAt < due && (isKept || isNearConnectionLimit(kid)) && !isNewestFirst)
      due = kid.expiresAt
    if (stage === 'leaving') {
      leaving++
      continue
    }
    const blocked = isBlocked(kid)
    const isFree = stage === 'up' && order === undefined && !isFull(kid) && !blocked
    staying++
    if (stage === 'pending') pending++
    else if (!canServe(kid)) {
      // It listens nowhere, so its slots are not capacity.
    } else if (isFree) idle++
    else if (blocked) {
      // A blocked kid offers no capacity, because it may not recover soon.
    } else if (order?.late) {
      late++
      lateFreeSlots += Math.max(0, kid.slots - kid.held)
    } else if (order?.isStanding === false) ordered++
    else if (order === undefined && kid.canOvercommit) overcommittable++
    if (kid.isCanary || isWorker(kid)) continue
    if (!isKept) {
      hasKidToReplace ||= !isNearConnectionLimit(kid)
      continue
    }
    kept.staying++
    kept.hasIndexZero ||= kid.index === 0
    if (stage === 'pending') kept.pending++
    if (!isFree) continue
    kept.idle++
    if (kid.since < kept.idleSince) kept.idleSince = kid.since
  }
  return {
    staying,
    pending,
    idle,
    ordered,
    late,
    lateFreeSlots,
    overcommittable,
    leaving,
    kept,
    hasKidToReplace,
    parked,
    waiting,
    orders,
    due,
  }
}

/** A kid's next deadline: its own, that of its oldest connection, or that of its order. */
export function nextDeadline({ deadline, holds, order, timeouts, inspectedAt }: Kid): number {
  // Holds are sorted by the time of the answer, so the first one is the oldest.
  const hold = holds[0]
  let due = deadline
  if (inspectedAt !== undefined) return due
  if (hold !== undefined) due = Math.min(due, hold.due)
  if (order === undefined) return due
  if (!order.late && !order.isStanding) due = Math.min(due, order.at + timeouts.lateAfterMs)
  return Math.min(due, order.due)
}
