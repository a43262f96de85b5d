/**
 * The decisions of a kid's drain. Like the parent's core, this folder does no I/O and reads no
 * clock: it gets facts and the time, and returns actions, which ../drain.ts performs.
 */

import { beginPoll, chooseScopeForClosing, endPoll } from './every-poll.js'
import type { DrainFacts } from './facts.js'
import { hasConnections, mayWaitAsPrimary } from './obstacles.js'
import { limitEndlessWork } from './outage.js'
import { hasHadGrace, isOverBeforeOrder, pollPredrain, startPredrain } from './predrain.js'
import {
  type DrainState,
  type DrainStep,
  drainSteps,
  hasReached,
  type Predrain,
  recordResponse,
  startTimeout,
} from './state.js'
import { logIfSignalWasEarly, logLeftovers, prepareForSignal, rulesByStep } from './steps.js'
import type { Drain, DrainAction, DrainEvent, PollResult } from './types.js'

/** Updates `state` in place. The same state, event, facts and time always give the same result. */
export function stepDrain(
  state: DrainState,
  event: DrainEvent,
  facts: DrainFacts,
  now: number,
): DrainAction[] {
  const drain: Drain = { state, facts, now, actions: [] }
  switch (event.type) {
    case 'predrain':
      if (state.step !== 'serving') break
      state.step = 'predrain'
      state.isExitAwaited = true
      state.predrain = startPredrain(drain, event.timeoutMs)
      continuePredrain(drain, state.predrain)
      break
    case 'order':
      if (
        state.step === 'predrain' &&
        state.predrain?.isOver === false &&
        isOverBeforeOrder(drain, state.predrain)
      )
        endPredrain(drain, state.predrain)
      break
    case 'start':
      start(drain)
      enterStep(drain, 'finishRequests')
      break
    case 'polled':
      // The start of the drain, or a quick stop, may have overtaken the poll.
      if (event.step !== state.step) break
      if (state.step === 'predrain' && state.predrain) continuePredrain(drain, state.predrain)
      else onPolled(drain, event)
      break
    case 'callEnded':
      if (event.step !== state.step) break
      state.hasCallEnded = true
      if (state.step === 'teardown') enterNextStep(drain)
      else drain.actions.push({ type: 'pollNow' })
      break
    case 'primarySignalled':
      prepareForSignal(drain)
      // A worker without a listener dies of its primary's signal, and so has no `exit` event.
      if (!facts.signal.hasListeners) logIfSignalWasEarly(drain)
      break
    case 'primaryMessage':
      if (
        hasReached(state, 'finishRequests') &&
        !hasReached(state, 'signal') &&
        mayWaitAsPrimary(drain)
      )
        recordResponse(state, now)
      break
    case 'quit':
      if (!hasReached(state, 'finishRequests')) start(drain)
      state.hasQuit = true
      if (!hasReached(state, 'teardown')) enterStep(drain, 'teardown')
      break
    case 'exit':
      logIfSignalWasEarly(drain)
      if (state.isTeardownEarly) logLeftovers(drain)
      break
    default:
      event satisfies never
  }
  return drain.actions
}

function continuePredrain(drain: Drain, predrain: Predrain): void {
  if (predrain.isOver) return
  if (pollPredrain(drain, predrain)) endPredrain(drain, predrain)
  else drain.actions.push({ type: 'poll', pauses: true, asksIfNeededAsPrimary: false })
}

function endPredrain({ facts, actions }: Drain, predrain: Predrain): void {
  predrain.isOver = true
  actions.push({ type: 'sendStatus', status: { type: 'predrained' } })
  // A unit drains as a whole, on the parent's command.
  if (!facts.isInClusterUnit) actions.push({ type: 'startDrain' })
}

function start(drain: Drain): void {
  const { state, now } = drain
  state.hasHadGrace = state.predrain !== undefined && hasHadGrace(drain, state.predrain)
  startTimeout(state, now)
  if (hasConnections(drain)) state.lastClientAt = now
}

function onPolled(drain: Drain, { work, isNeededAsPrimary }: PollResult): void {
  const rules = rulesByStep[drain.state.step]
  const result = { work: work && limitEndlessWork(drain, work), isNeededAsPrimary }
  beginPoll(drain, result)
  const isDone = rules.isDone?.(drain, drain.facts.tracksWork ? result : { ...result, work: [] })
  endPoll(drain, result)
  if (isDone) enterNextStep(drain)
  else {
    const scope =
      chooseScopeForClosing(drain) ?? (drain.facts.tracksWork ? rules.scope?.(drain) : undefined)
    const asksIfNeededAsPrimary = rules.asksIfNeededAsPrimary?.(drain) === true
    drain.actions.push({ type: 'poll', pauses: true, asksIfNeededAsPrimary, scope })
  }
}

function enterNextStep(drain: Drain): void {
  const laterSteps = drainSteps.slice(drainSteps.indexOf(drain.state.step) + 1)
  const next = laterSteps.find((step) => rulesByStep[step].applies?.(drain) ?? true)
  enterStep(drain, next ?? 'exit')
}

/** The first poll has no pause, because the step may have nothing to wait for. */
function enterStep(drain: Drain, step: DrainStep): void {
  const { state, now, actions } = drain
  const rules = rulesByStep[step]
  state.step = step
  state.stepStartedAt = now
  state.hasCallEnded = false
  rules.enter?.(drain)
  if (rules.isDone === undefined) return
  const asksIfNeededAsPrimary = rules.asksIfNeededAsPrimary?.(drain) === true
  actions.push({ type: 'poll', pauses: false, asksIfNeededAsPrimary })
}
