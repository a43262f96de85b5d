/** Stopping, parking and handover. A graceful stop serves the backlog, then drains every kid. */

import { tryPredrain } from './kids/predrain.js'
import { markForReplacement } from './kids/recycling.js'
import {
  awaitExitOfAllKids,
  drainAllKids,
  markDraining,
  quitKid,
  quitTimeoutMs,
} from './kids/termination.js'
import { unwatchListener } from './listeners/backoff.js'
import { endOverload } from './listeners/overload.js'
import { countUnansweredForListener } from './orders/orders.js'
import {
  allowReplacementsInStop,
  canReplaceKidInStop,
  replaceKidInStop,
} from './pool/stop-replacements.js'
import { cancelReload } from './rollout/rollout.js'
import { poolSnapshot, type Step, scheduleTurn } from './step.js'

/**
 * Clients that stay connected may never free a slot for the backlog. So the kids get `leave` this
 * long before the deadline, or a third of `stopTimeout`, and can still run their shutdown code.
 */
const maxDrainReserveMs = 5_000

/** Begins a stop. A quick stop overrides a graceful one, but not the other way round. */
export function beginStop(step: Step, graceful: boolean, backlogLengths: readonly number[]): void {
  const { state, now } = step
  if (state.phase === 'stopped') return
  state.shutdown.isOnlyHandover = false
  if (!graceful) {
    quitAllKids(step, backlogLengths)
    return
  }
  applyStopDeadline(step)
  if (state.phase !== 'running' && state.phase !== 'parked') return
  state.rollout = undefined
  // The new parent of an upgrade may start a kid as soon as ours has exited.
  if (state.phase === 'running' && !state.isParkPending) allowReplacementsInStop(step)
  state.phase = 'draining'
  state.shutdown.since = now
  unwatchAllListeners(step)
  state.listeners.forEach((listener, number) => {
    // An open order may not have taken its connections from the backlog yet, or may have; count
    // them too.
    listener.remainingToAccept = !state.settings.takesOrders
      ? 0
      : listener.depthKnown
        ? Math.max(0, backlogLengths[number] ?? 0) + countUnansweredForListener(state, number)
        : Number.POSITIVE_INFINITY
  })
}

/** Sets the stop's deadline, and applies it to replaced kids, whose drain timeout may be longer. */
function applyStopDeadline(step: Step): void {
  const { shutdown, settings, kids } = step.state
  shutdown.stopBy = Math.min(shutdown.stopBy, step.now + settings.stopTimeout)
  for (const kid of kids.values()) {
    if (kid.stage === 'leaving') markDraining(step, kid, settings.stopTimeout, 'stop timeout')
  }
}

/**
 * Continues a graceful stop. Drains all kids and closes the listeners once the backlog is served,
 * no kid is left or can be started to serve it, or the deadline is near. A backlog of unknown length
 * counts as served when it has been seen empty.
 */
export function continueGracefulStop(
  step: Step,
  backlogLengths: readonly number[],
  unservedCounts: readonly number[],
): void {
  const { listeners, shutdown, settings } = step.state
  const drainBy = shutdown.stopBy - Math.min(maxDrainReserveMs, settings.stopTimeout / 3)
  const { orders, stayingCount } = poolSnapshot(step)
  const isAllTaken = listeners.every(
    ({ remainingToAccept }, number) =>
      (remainingToAccept <= 0 || (backlogLengths[number] ?? 0) <= 0) &&
      orders[number]?.openOrderCount === 0,
  )
  const canReplace = canReplaceKidInStop(step.state, drainBy)
  if (!isAllTaken && (stayingCount > 0 || canReplace) && step.now < drainBy) {
    if (canReplace) replaceKidInStop(step, unservedCounts)
    scheduleTurn(step, drainBy)
    return
  }
  drainAllKids(step)
  backlogLengths.forEach((count, listener) => {
    if (count > 0)
      step.effects.push({ type: 'backlogReset', listener, count, isOutOfTime: step.now >= drainBy })
  })
  closeListeners(step, backlogLengths)
}

/**
 * Drains all kids, but keeps the listeners open. New connections wait in the backlog until a
 * reload.
 */
export function parkServer(step: Step): void {
  const { state, effects } = step
  state.isParkPending = false
  if (state.phase !== 'running') return
  state.phase = 'parked'
  cancelReload(state)
  drainAllKids(step)
  unwatchAllListeners(step)
  endOverload(step)
  effects.push({ type: 'parked' })
}

/**
 * Parks the server for an upgrade, but first lets one copy wait. However that wait ends, the next
 * turn parks before it could spawn a kid beside that of the new parent.
 */
export function parkAfterPredrain(step: Step): void {
  const { state } = step
  awaitExitOfAllKids(state)
  if (state.phase !== 'running') return
  // A primary has a lower number than its workers.
  const [kid] = state.kids.values()
  // If the upgrade fails during the wait, this pool starts the successor.
  if (kid !== undefined) markForReplacement(kid, 'upgrade')
  if (kid !== undefined && tryPredrain(step, kid)) state.isParkPending = true
  else parkServer(step)
}

/** Drains all kids after a new parent has taken over. The backlog is left to that parent. */
export function drainAfterHandover(step: Step): void {
  const { state, now } = step
  if (state.phase !== 'running' && state.phase !== 'parked') return
  state.shutdown.since = now
  state.shutdown.stopBy = now + state.settings.leaveTimeout
  state.shutdown.isOnlyHandover = true
  drainAllKids(step)
  closeListeners(step, [], true)
}

/** Completes the stop if no kid is left. Call this whenever a kid has exited. */
export function finishStopIfDone({ state, effects }: Step): void {
  if (state.phase !== 'leaving' || state.kids.size > 0) return
  state.phase = 'stopped'
  effects.push({ type: 'stopped' })
}

/** Stops a server that cannot start, because none of its initial kids came up. */
export function abortStartup(step: Step, backlogLengths: readonly number[]): void {
  step.state.shutdown.gaveUp = true
  quitAllKids(step, backlogLengths)
}

function quitAllKids(step: Step, backlogLengths: readonly number[]): void {
  const { state, now } = step
  state.shutdown.isQuick = true
  state.shutdown.since = Math.min(state.shutdown.since, now)
  state.shutdown.stopBy = Math.min(state.shutdown.stopBy, now + quitTimeoutMs)
  for (const kid of state.kids.values()) quitKid(step, kid)
  closeListeners(step, backlogLengths)
  finishStopIfDone(step)
}

function unwatchAllListeners(step: Step): void {
  for (const listener of step.state.listeners) unwatchListener(step, listener)
}

function closeListeners(step: Step, backlogLengths: readonly number[], handedOver = false): void {
  const { state, effects } = step
  if (state.phase === 'leaving') return
  state.phase = 'leaving'
  state.shutdown.handedOver = handedOver
  state.rollout = undefined
  unwatchAllListeners(step)
  endOverload(step)
  state.listeners.forEach((listener, number) => {
    listener.open = false
    if (listener.depthKnown) {
      state.counters.abandoned += Math.max(0, backlogLengths[number] ?? 0)
    }
    effects.push({ type: 'closeListener', listener: number, handedOver })
  })
  finishStopIfDone(step)
}
