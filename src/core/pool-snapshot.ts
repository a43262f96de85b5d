/**
 * Counts kids, orders and parked connections in one pass, and finds the next deadline. Runs once or
 * twice per turn.
 */

import type { ListenerNumber } from './id-types.js'
import {
  isFull,
  isOutOfDescriptors,
  isWithheldFromOrders,
  type Kid,
  type Order,
} from './kids/kid-record.js'
import { isBlocked } from './kids/kid-states.js'
import { awaitsSuccessor, isNearConnectionLimit } from './kids/recycling.js'
import type { PoolCounts } from './pool/pool.js'
import type { State } from './state.js'
import { canServe, isClusterWorker } from './units/members.js'

const never = Number.POSITIVE_INFINITY

/** Totals derived from the records of all kids. */
export interface PoolSnapshot extends ReturnType<typeof takePoolSnapshot> {}

/**
 * The open orders of one listener. Late orders no longer reserve connections and are not counted.
 */
export interface OpenOrders {
  /** The number of open non-standing orders, and the connections that they reserve. */
  openOrderCount: number
  reservedConnections: number
  /** The number of connections covered by standing orders, which reserve nothing. */
  standingConnections: number
}

/** One listener's part of the snapshot. It reads only one field of each kid. */
export function countOpenOrders({ kids }: State, listener: ListenerNumber): OpenOrders {
  const openOrders = { openOrderCount: 0, reservedConnections: 0, standingConnections: 0 }
  for (const { order } of kids.values())
    if (order?.listener === listener) addOrder(openOrders, order)
  return openOrders
}

function addOrder(openOrders: OpenOrders, { isLate, isStanding, count }: Order): void {
  if (isLate) return
  if (isStanding) openOrders.standingConnections += count
  else {
    openOrders.openOrderCount++
    openOrders.reservedConnections += count
  }
}

/**
 * Computes the census. Counting in local variables costs half as much as in fields of the result.
 */
export function takePoolSnapshot({ kids, listeners, isNewestFirst, settings, rollout }: State) {
  // V8 keeps each time in an object of its own, so reading one costs a cache miss per kid.
  const canExpire = !isNewestFirst && (settings.maxAge < never || rollout !== undefined)
  const isOnDemand = settings.minSpare === 0
  const orders: OpenOrders[] = []
  for (const _ of listeners)
    orders.push({ openOrderCount: 0, reservedConnections: 0, standingConnections: 0 })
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
    stayingCount: 0,
    startingCount: 0,
    idleCount: 0,
    longestIdleSince: never,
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
    if (order !== undefined) addOrder(orders[order.listener] as OpenOrders, order)
    if (stage === 'killed') continue
    // Most kids are up with no connection and no open order, and so have no deadline.
    if (stage !== 'up' || order !== undefined || kid.held > 0)
      dueAt = Math.min(dueAt, nextKidDeadline(kid))
    const isKept = kid.replaceReason === ''
    const mayExpire = canExpire && stage !== 'pending' && (isKept || isNearConnectionLimit(kid))
    if (mayExpire && kid.expiresAt < dueAt) dueAt = kid.expiresAt
    if (stage === 'leaving') {
      leavingCount++
      continue
    }
    const isKidBlocked = isBlocked(kid)
    const isFree = stage === 'up' && order === undefined && !isFull(kid) && !isKidBlocked
    stayingCount++
    if (stage === 'pending') pendingCount++
    else if (!canServe(kid) || isWithheldFromOrders(kid)) {
      // It listens nowhere or gets no orders, so its slots are not capacity.
    } else if (isFree) idleCount++
    else if (isKidBlocked) {
      // A blocked kid offers no capacity, because it may not recover soon.
    } else if (order?.isLate) {
      lateCount++
      lateFreeSlots += Math.max(0, kid.slots - kid.held)
    } else if (order?.isStanding === false) orderedCount++
    else if (order === undefined && kid.canOvercommit) overcommittableCount++
    if (kid.isCanary || isClusterWorker(kid)) continue
    if (!isKept) {
      hasKidToReplace ||= awaitsSuccessor(kid) && !isNearConnectionLimit(kid)
      continue
    }
    keptCounts.stayingCount++
    keptCounts.hasIndexZero ||= kid.index === 0
    if (stage === 'pending') keptCounts.startingCount++
    if (!isFree || isOutOfDescriptors(kid)) continue
    keptCounts.idleCount++
    if (isOnDemand && kid.since < keptCounts.longestIdleSince)
      keptCounts.longestIdleSince = kid.since
  }
  return {
    stayingCount,
    startingCount: pendingCount,
    idleCount,
    orderedCount,
    lateCount: lateCount,
    lateFreeSlots,
    overcommittableCount,
    leavingCount,
    memberCounts: keptCounts,
    hasKidToReplace,
    parkedCount,
    waitingCount,
    orders,
    nextDeadline: dueAt,
  }
}

/** A kid's next deadline: its own, that of its oldest connection, or that of its order. */
export function nextKidDeadline({
  deadline,
  activeBatches,
  order,
  timeouts,
  inspectedAt,
}: Kid): number {
  // Holds are sorted by the time of the answer, so the first one is the oldest.
  const oldestHold = activeBatches[0]
  let dueAt = deadline
  if (inspectedAt !== undefined) return dueAt
  if (oldestHold !== undefined) dueAt = Math.min(dueAt, oldestHold.dueAt)
  if (order === undefined) return dueAt
  if (!order.isLate && !order.isStanding)
    dueAt = Math.min(dueAt, order.timeoutStartedAt + timeouts.lateAfterMs)
  return Math.min(dueAt, order.dueAt)
}
