/**
 * Tracks and reports overload, and finds the connections to shed. Runs at the end of every turn.
 */

import type { OldConnection } from '../events.js'
import { countUnansweredForListener } from '../orders/orders.js'
import type { StateView } from '../state-view.js'
import { isDueOrScheduleTurn, type Step, scheduleTurn } from '../step.js'
import { tryCountUnreadNotice } from '../unread-notices.js'
import type { ListenerState } from './listener-record.js'

/** How long connections must wait with no capacity before a graceful overload is reported. */
const startReportDelayMs = 100
/** How long an overload must be over before its end is reported. */
const endReportDelayMs = 1_000
/** The minimum time between two rounds of `pressure` notices. */
const pressureIntervalMs = 10
/** How many of the oldest connections the log lists. */
const maxLoggedConnections = 3
/**
 * The maximum number of connections shed per listener and turn, to keep the event loop responsive.
 */
export const maxShedPerTurn = 64

/**
 * Updates the overload state, and reports its start and end. `isPoolFull`: no kid has a free slot,
 * none is starting, and none may be spawned. `isOverloaded`: connections are waiting as well.
 */
export function updateOverload(
  step: Step,
  { isPoolFull, isOverloaded }: { readonly isPoolFull: boolean; readonly isOverloaded: boolean },
): void {
  const { state, now, effects } = step
  const { overload, settings } = state
  if (isOverloaded) {
    overload.beganAt ??= now
    overload.lastSeenAt = now
    overload.hadFreeSlot = false
    sendPressureNotices(step)
    const reportDueAt =
      overload.beganAt +
      (settings.overload === 'abrupt' ? 0 : startReportDelayMs * settings.timeScale)
    if (overload.reportedSince !== undefined) return
    if (!isDueOrScheduleTurn(step, reportDueAt)) return
    overload.reportedSince = overload.beganAt
    effects.push({ type: 'overloadBegan', held: oldestConnections(state, now) })
    return
  }
  endOverloadPeriod(step)
  if (!isPoolFull) overload.hadFreeSlot = true
  // The backlog may be empty only because it was shed. The overload lasts until a slot has been
  // free.
  if (overload.reportedSince === undefined || !overload.hadFreeSlot) return
  const reportEndAt = overload.lastSeenAt + endReportDelayMs
  if (!isDueOrScheduleTurn(step, reportEndAt)) return
  endOverload(step)
}

/**
 * Ends an overload now, and reports that if its start was reported. A server that stops or parks
 * calls this, because no later turn would.
 */
export function endOverload(step: Step): void {
  const { overload } = step.state
  endOverloadPeriod(step)
  if (overload.reportedSince === undefined) return
  step.effects.push({ type: 'overloadEnded', lasted: overload.lastSeenAt - overload.reportedSince })
  overload.reportedSince = undefined
}

/** Records that no connection waits any longer. A reported overload may span several periods. */
function endOverloadPeriod({ state: { overload }, now }: Step): void {
  overload.pressureSent = false
  if (overload.beganAt === undefined) return
  overload.total += now - overload.beganAt
  overload.beganAt = undefined
  overload.lastSeenAt = now
}

/*
 * Sends `pressure` once per overload period, immediately, so that idle connections do not keep
 * others waiting. A kid that gets a connection later in the period checks the backlog itself. The
 * minimum interval keeps a parent at the edge of its capacity from doing little else.
 */
function sendPressureNotices(step: Step): void {
  const { state, now, effects } = step
  const { overload, settings } = state
  if (!settings.sendsPressureNotices || overload.pressureSent) return
  const pressureDueAt = overload.pressureSentAt + pressureIntervalMs
  if (!isDueOrScheduleTurn(step, pressureDueAt)) return
  overload.pressureSent = true
  overload.pressureSentAt = now
  for (const kid of state.kids.values()) {
    const hasConnections = kid.held > 0 || kid.parked > 0
    if (hasConnections && kid.stage !== 'killed' && tryCountUnreadNotice(kid))
      effects.push({ type: 'pressure', kid: kid.number })
  }
}

/** The total milliseconds of overload, including the current period. */
export function totalOverloadMs(state: StateView, now: number): number {
  const { beganAt, total } = state.overload
  return beganAt === undefined ? total : total + now - beganAt
}

/**
 * How many connections at the head of a listener's backlog have waited longer than shedAfter. The
 * backlog is FIFO, so a connection that had arrived by some past sample and has not been taken has
 * waited at least since then. Connections of unanswered orders count as taken: shedding too few is
 * better than shedding the wrong ones. Call this once per turn with the current backlog length.
 */
export function countExpiredConnections(
  step: Step,
  listener: ListenerState,
  depth: number,
): number {
  const { state, now } = step
  const { shedAfter } = state.settings
  if (shedAfter === Number.POSITIVE_INFINITY) return 0
  const { arrivals } = listener
  if (depth === 0) {
    arrivals.length = 0
    return 0
  }
  const sampleIntervalMs = shedAfter / 10
  const lastArrival = arrivals.at(-1)
  if (lastArrival === undefined || now - lastArrival.at >= sampleIntervalMs) {
    arrivals.push({ at: now, arrivedCount: listener.dequeuedCount + depth })
  }
  scheduleTurn(step, (arrivals.at(-1)?.at ?? now) + sampleIntervalMs)
  while (arrivals[1] !== undefined && arrivals[1].at <= now - shedAfter) arrivals.shift()
  const oldestArrival = arrivals[0]
  if (oldestArrival === undefined) return 0
  if (oldestArrival.at > now - shedAfter) {
    scheduleTurn(step, oldestArrival.at + shedAfter)
    return 0
  }
  return Math.max(
    0,
    oldestArrival.arrivedCount -
      listener.dequeuedCount -
      countUnansweredForListener(state, listener.number),
  )
}

/** The few connections that have occupied a slot longest. */
export function oldestConnections(state: StateView, now: number): OldConnection[] {
  return [...state.kids.values()]
    .flatMap(({ number, activeBatches }) =>
      activeBatches.map(({ startedAt, label }) => ({ kid: number, age: now - startedAt, label })),
    )
    .sort((a, b) => b.age - a.age)
    .slice(0, maxLoggedConnections)
}
