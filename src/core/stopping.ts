/** Stopping, parking and handover. A graceful stop serves the backlog, then drains every kid. */

import { giveUpReload } from './kids/generations.js'
import { partWith, quickTimeout, tellAllToLeave, tellToQuit } from './kids/leaving.js'
import { unwatch } from './listeners/resting.js'
import { unansweredOf } from './orders/orders.js'
import { census, type Step, wake } from './step.js'

/** Begins a stop. A quick stop overrides a graceful one, but not the other way round. */
export function beginStop(step: Step, graceful: boolean, depths: readonly number[]): void {
  const { state, now } = step
  if (state.phase === 'stopped') return
  if (!graceful) {
    quitAll(step, depths)
    return
  }
  hurryLeaving(step)
  if (state.phase !== 'running' && state.phase !== 'parked') return
  state.phase = 'draining'
  state.generations.reload = undefined
  state.generations.canary = undefined
  state.ending.since = now
  unwatchAll(step)
  state.listeners.forEach((listener, number) => {
    // An open order may not have taken its connections from the backlog yet, or may have; count
    // them too.
    listener.toServe = !state.settings.commanded
      ? 0
      : listener.depthKnown
        ? Math.max(0, depths[number] ?? 0) + unansweredOf(state, number)
        : Number.POSITIVE_INFINITY
  })
}

/** Sets the stop's deadline, and applies it to replaced kids, whose drain timeout may be longer. */
function hurryLeaving(step: Step): void {
  const { ending, settings, kids } = step.state
  ending.stopBy = Math.min(ending.stopBy, step.now + settings.stopTimeout)
  for (const kid of kids.values()) {
    if (kid.stage === 'leaving') partWith(step, kid, settings.stopTimeout, 'stop timeout')
  }
}

/**
 * Continues a graceful stop. Drains all kids and closes the listeners once the backlog is served,
 * no kid is left to serve it, or the deadline has passed. A backlog of unknown length counts as
 * served when it has been seen empty.
 */
export function drainOn(step: Step, depths: readonly number[]): void {
  const { listeners, ending } = step.state
  const { orders, staying } = census(step)
  const taken = listeners.every(
    ({ toServe }, number) =>
      (toServe <= 0 || (depths[number] ?? 0) <= 0) && orders[number]?.out === 0,
  )
  if (!taken && staying > 0 && step.now < ending.stopBy) {
    wake(step, ending.stopBy)
    return
  }
  tellAllToLeave(step)
  closeListeners(step, depths)
}

/**
 * Drains all kids, but keeps the listeners open. New connections wait in the backlog until a
 * reload.
 */
export function park(step: Step): void {
  const { state, effects } = step
  if (state.phase !== 'running') return
  state.phase = 'parked'
  giveUpReload(state)
  tellAllToLeave(step)
  unwatchAll(step)
  effects.push({ type: 'parked' })
}

/** Drains all kids after a new parent has taken over. The backlog is left to that parent. */
export function handOver(step: Step): void {
  const { state, now } = step
  if (state.phase !== 'running' && state.phase !== 'parked') return
  state.ending.since = now
  state.ending.stopBy = now + state.settings.leaveTimeout
  tellAllToLeave(step)
  closeListeners(step, [], true)
}

/** Completes the stop if no kid is left. Call this whenever a kid has exited. */
export function endStop({ state, effects }: Step): void {
  if (state.phase !== 'leaving' || state.kids.size > 0) return
  state.phase = 'stopped'
  effects.push({ type: 'stopped' })
}

/** Stops a server that cannot start, because none of its initial kids came up. */
export function giveUp(step: Step, depths: readonly number[]): void {
  step.state.ending.gaveUp = true
  quitAll(step, depths)
}

function quitAll(step: Step, depths: readonly number[]): void {
  const { state, now } = step
  state.ending.isQuick = true
  state.ending.since = Math.min(state.ending.since, now)
  state.ending.stopBy = Math.min(state.ending.stopBy, now + quickTimeout)
  for (const kid of state.kids.values()) tellToQuit(step, kid)
  closeListeners(step, depths)
  endStop(step)
}

function unwatchAll(step: Step): void {
  for (const listener of step.state.listeners) unwatch(step, listener)
}

function closeListeners(step: Step, depths: readonly number[], handedOver = false): void {
  const { state, effects } = step
  if (state.phase === 'leaving') return
  state.phase = 'leaving'
  state.ending.handedOver = handedOver
  state.generations.reload = undefined
  state.generations.canary = undefined
  unwatchAll(step)
  state.listeners.forEach((listener, number) => {
    listener.open = false
    if (listener.depthKnown) {
      state.counters.abandoned += Math.max(0, depths[number] ?? 0)
    }
    effects.push({ type: 'closeListener', listener: number, handedOver })
  })
  endStop(step)
}
