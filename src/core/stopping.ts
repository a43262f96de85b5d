/** Stopping, parking and handover. A graceful stop serves the backlog, then drains every kid. */

import { drainAllKids, markLeaving, quitKid, quitTimeoutMs } from './kids/termination.js'
import { unwatchListener } from './listeners/backoff.js'
import { unansweredAtListener } from './orders/orders.js'
import { cancelReload } from './rollout/rollout.js'
import { census, type Step, scheduleTurn } from './step.js'

/** Begins a stop. A quick stop overrides a graceful one, but not the other way round. */
export function beginStop(step: Step, graceful: boolean, depths: readonly number[]): void {
  const { state, now } = step
  if (state.phase === 'stopped') return
  if (!graceful) {
    quitAll(step, depths)
    return
  }
  applyStopDeadline(step)
  if (state.phase !== 'running' && state.phase !== 'parked') return
  state.phase = 'draining'
  state.rollout = undefined
  state.ending.since = now
  unwatchAll(step)
  state.listeners.forEach((listener, number) => {
    // An open order may not have taken its connections from the backlog yet, or may have; count
    // them too.
    listener.toServe = !state.settings.takesOrders
      ? 0
      : listener.depthKnown
        ? Math.max(0, depths[number] ?? 0) + unansweredAtListener(state, number)
        : Number.POSITIVE_INFINITY
  })
}

/** Sets the stop's deadline, and applies it to replaced kids, whose drain timeout may be longer. */
function applyStopDeadline(step: Step): void {
  const { ending, settings, kids } = step.state
  ending.stopBy = Math.min(ending.stopBy, step.now + settings.stopTimeout)
  for (const kid of kids.values()) {
    if (kid.stage === 'leaving') markLeaving(step, kid, settings.stopTimeout, 'stop timeout')
  }
}

/**
 * Continues a graceful stop. Drains all kids and closes the listeners once the backlog is served,
 * no kid is left to serve it, or the deadline has passed. A backlog of unknown length counts as
 * served when it has been seen empty.
 */
export function continueDrain(step: Step, depths: readonly number[]): void {
  const { listeners, ending } = step.state
  const { orders, staying } = census(step)
  const isAllTaken = listeners.every(
    ({ toServe }, number) =>
      (toServe <= 0 || (depths[number] ?? 0) <= 0) && orders[number]?.inFlight === 0,
  )
  if (!isAllTaken && staying > 0 && step.now < ending.stopBy) {
    scheduleTurn(step, ending.stopBy)
    return
  }
  drainAllKids(step)
  closeListeners(step, depths)
}

/**
 * Drains all kids, but keeps the listeners open. New connections wait in the backlog until a
 * reload.
 */
export function parkServer(step: Step): void {
  const { state, effects } = step
  if (state.phase !== 'running') return
  state.phase = 'parked'
  cancelReload(state)
  drainAllKids(step)
  unwatchAll(step)
  effects.push({ type: 'parked' })
}

/** Drains all kids after a new parent has taken over. The backlog is left to that parent. */
export function handOver(step: Step): void {
  const { state, now } = step
  if (state.phase !== 'running' && state.phase !== 'parked') return
  state.ending.since = now
  state.ending.stopBy = now + state.settings.leaveTimeout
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
export function abortStartup(step: Step, depths: readonly number[]): void {
  step.state.ending.gaveUp = true
  quitAll(step, depths)
}

function quitAll(step: Step, depths: readonly number[]): void {
  const { state, now } = step
  state.ending.isQuick = true
  state.ending.since = Math.min(state.ending.since, now)
  state.ending.stopBy = Math.min(state.ending.stopBy, now + quitTimeoutMs)
  for (const kid of state.kids.values()) quitKid(step, kid)
  closeListeners(step, depths)
  finishStopIfDone(step)
}

function unwatchAll(step: Step): void {
  for (const listener of step.state.listeners) unwatchListener(step, listener)
}

function closeListeners(step: Step, depths: readonly number[], handedOver = false): void {
  const { state, effects } = step
  if (state.phase === 'leaving') return
  state.phase = 'leaving'
  state.ending.handedOver = handedOver
  state.rollout = undefined
  unwatchAll(step)
  state.listeners.forEach((listener, number) => {
    listener.open = false
    if (listener.depthKnown) {
      state.counters.abandoned += Math.max(0, depths[number] ?? 0)
    }
    effects.push({ type: 'closeListener', listener: number, handedOver })
  })
  finishStopIfDone(step)
}
