/** Enforces the deadlines of kids, connections and orders. Runs at the start of a turn. */

import { formatDuration, pluralize } from '../common/format.js'
import { blocksClientsInDrain } from '../protocol/drain-deadline.js'
import type { KidNumber } from './id-types.js'
import { pingKid } from './kids/blocked-kids.js'
import { hasBeenUp } from './kids/ending.js'
import type { Kid } from './kids/kid-record.js'
import { markForReplacement } from './kids/recycling.js'
import { askSlowStarterToExit, killForMissedOrder, killKid } from './kids/termination.js'
import { markOrderLate } from './orders/orders.js'
import { nextKidDeadline } from './pool-snapshot.js'
import { settingsForKid } from './rollout/canary-kids.js'
import type { State } from './state.js'
import { markKidUp } from './statuses.js'
import type { Step } from './step.js'
import { isClusterWorker } from './units/members.js'

/**
 * The start timeout of a kid that has none, once another reload waits for it. Equals the default
 * `readyTimeout`.
 */
const fallbackReadyTimeoutMs = 10_000

/**
 * The kids that have missed a deadline at `now`. The parent reads their status pipes again before
 * the turn acts: if the parent itself was blocked, the answers may already be there, and the kids
 * must not be killed.
 */
export function findOverdueKids({ kids, nextTurnAt }: State, now: number): KidNumber[] {
  if (now < nextTurnAt) return []
  const isOverdue = (kid: Kid) => kid.stage !== 'killed' && nextKidDeadline(kid) <= now
  return [...kids.values()].filter(isOverdue).map(({ number }) => number)
}

/** Acts on all expired deadlines. Call this once `state.due` has passed. */
export function enforceDeadlines(step: Step): void {
  const { state, now } = step
  for (const kid of state.kids.values()) {
    const isExpired = kid.expiresAt <= now && kid.stage !== 'pending'
    if (isExpired && !state.isNewestFirst) markForReplacement(kid, 'maxAge')
  }
  for (const kid of state.kids.values()) if (kid.stage !== 'killed') enforceKidDeadlines(step, kid)
}

function enforceKidDeadlines(step: Step, kid: Kid): void {
  const { state, now } = step
  if (kid.deadline <= now) {
    if (kid.stage === 'pending' && !state.settings.takesOrders) {
      markKidUp(step, kid, 1)
      return
    }
    const detail = describeMissedDeadline(state, kid, now)
    const { drainsOnReadyTimeout } = settingsForKid(state, kid)
    if (
      drainsOnReadyTimeout &&
      kid.stage === 'pending' &&
      !kid.wasAskedToExit &&
      !kid.hasClosedPipe
    ) {
      askSlowStarterToExit(step, kid)
      step.effects.push({ type: 'tooSlow', kid: kid.number, detail })
    } else killKid(step, kid, kid.deadlineReason, detail)
    return
  }
  if (kid.inspectedAt !== undefined) return
  const { timeouts, order } = kid
  const oldestHold = kid.activeBatches[0]
  if (oldestHold !== undefined && oldestHold.dueAt <= now) {
    const ageMs = Math.round(now - oldestHold.startedAt)
    const label = oldestHold.label === '' ? '' : `: ${oldestHold.label}`
    killKid(step, kid, 'connection timeout', `held a connection for ${ageMs} ms${label}`)
    return
  }
  if (order === undefined) return
  if (order.dueAt <= now) {
    if (!order.sparesBlockedKid || kid.answeredPingSentAt > order.timeoutStartedAt) {
      killForMissedOrder(step, kid, order)
      return
    }
    // The kid's event loop may not have turned since the order. Ping it, and check again after
    // another accept timeout.
    pingKid(step, kid)
    order.dueAt = now + timeouts.orderTimeoutMs
  }
  if (order.isLate || order.isStanding || order.timeoutStartedAt + timeouts.lateAfterMs > now)
    return
  markOrderLate(state, kid, order, now)
}

/**
 * Another reload is waiting. Gives the default start timeout to starting kids that have none,
 * except those that are ready and only wait for the rest of their generation.
 */
export function limitStartTimeForQueuedReload({ state, now }: Step): void {
  const canary = state.rollout?.canary
  if (canary !== undefined) canary.isBlockingNextChange = true
  for (const kid of state.kids.values()) {
    const isReady = kid.readySlots > 0 && kid.unit?.hasStarted !== false
    const isStarting = kid.stage === 'pending' && !isReady && !isClusterWorker(kid)
    if (!isStarting || kid.deadline !== Number.POSITIVE_INFINITY) continue
    kid.deadline = Math.max(now, kid.since + fallbackReadyTimeoutMs)
    state.nextTurnAt = Math.min(state.nextTurnAt, kid.deadline)
  }
}

function describeMissedDeadline(state: State, kid: Kid, now: number): string {
  const { shutdown } = state
  const { deadlineReason, since } = kid
  if (deadlineReason === 'closed its pipe')
    return 'it is still running, but the parent cannot reach it'
  if (deadlineReason === 'ready timeout') {
    const { readyTimeout } = settingsForKid(state, kid)
    const limit = Number.isFinite(readyTimeout) ? readyTimeout : Math.round(now - since)
    return `did not start within ${limit} ms`
  }
  // During a stop, a kid may get `leave` only after the backlog is drained, so count from the stop.
  const missed = `did not exit within ${formatDuration(now - Math.min(since, shutdown.since), 'seconds')}`
  if (deadlineReason !== 'stop timeout' || !(hasBeenUp(kid) || kid.hasShutdownCode)) return missed
  const open = kid.held + kid.parked + kid.detached
  const pending =
    open === 0
      ? 'with its own shutdown code pending'
      : `in step "finish requests" with ${pluralize(open, 'connection')}`
  if (kid.isMemoryNeeded) return `${missed}, ${pending} (memory is short)`
  const isStop = shutdown.stopBy <= now && !shutdown.isOnlyHandover
  if (!isStop && blocksClientsInDrain(state.settings)) return `${missed}, ${pending}`
  return `${missed}, ${pending} (${isStop ? 'stopTimeout' : 'leaveTimeout'} gives more time)`
}
