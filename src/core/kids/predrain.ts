/**
 * The wait before the drain of an app that runs as one copy. Nobody serves new clients while that
 * copy drains, so it first keeps serving until its earlier connections and work have ended.
 */

import { blocksClientsInDrain } from '../../protocol/drain-deadline.js'
import type { State } from '../state.js'
import { isDueOrScheduleTurn, type Step, scheduleTurn } from '../step.js'
import { canServe, workersOf } from '../units/members.js'
import { pingKid } from './blocked-kids.js'
import { isWithheldFromOrders, type Kid, type Predrain } from './kid-record.js'
import { isBlocked } from './kid-states.js'
import { drainKid } from './termination.js'

/*
 * Only the kid knows what it has in progress, so it is sent `predrain`, and answers `predrained`.
 * It stays up meanwhile, and every rule for such a kid applies. So a stop, a park and
 * `maxConnections` drain it as usual, and the wait ends with that.
 *
 * The kid cannot undo `predrain`. Every wait ends in a drain, even if its reason has gone.
 */

/** How often a long wait is reported. */
const noticeIntervalMs = 5_000

/** Lets a marked kid wait instead of draining it, if it may. Returns whether it waits. */
export function tryPredrain(step: Step, kid: Kid): boolean {
  const { state } = step
  if (!canPredrain(state, kid)) return false
  state.predrain ??= beginPredrain(step, kid)
  return true
}

function beginPredrain(step: Step, copy: Kid): Predrain {
  const { state, now, effects } = step
  const timeoutMs = Math.round(state.settings.leaveTimeout)
  const upKids = [copy, ...workersOf(state, copy)].filter(({ stage }) => stage === 'up')
  for (const kid of upKids) {
    effects.push({ type: 'predrain', kid: kid.number, timeoutMs })
    // A blocked kid without clients would otherwise go unnoticed for 10 s.
    pingKid(step, kid)
  }
  scheduleTurn(step, now + timeoutMs)
  return {
    kid: copy.number,
    reason: copy.replaceReason,
    endsAt: now + timeoutMs,
    busyKids: upKids.map(({ number }) => ({ kid: number })),
    nextNoticeAt: now,
  }
}

/** Whether a kid is the only copy, and new clients gain from its wait. */
function canPredrain(state: State, kid: Kid): boolean {
  if (kid.stage !== 'up' || !blocksClientsInDrain(state.settings)) return false
  const members = [kid, ...workersOf(state, kid)]
  const isOnlyCopy = members.length === state.kids.size
  return isOnlyCopy && members.every(({ mayPredrain }) => mayPredrain) && members.some(takesClients)
}

function takesClients(kid: Kid): boolean {
  return kid.stage === 'up' && canServe(kid) && !isBlocked(kid) && !isWithheldFromOrders(kid)
}

/** Handles the status `awaits`. The wait may have ended while that was in transit. */
export function onAwaits({ state: { predrain } }: Step, { number }: Kid, text: string): void {
  if (predrain === undefined) return
  predrain.busyKids = predrain.busyKids.map((busy) =>
    busy.kid === number ? { kid: number, awaits: text } : busy,
  )
}

/** Handles the status `predrained` at once, because a kid outside a unit accepts no more. */
export function onPredrained(step: Step, { number }: Kid): void {
  const { predrain } = step.state
  if (predrain === undefined) return
  predrain.busyKids = predrain.busyKids.filter(({ kid }) => kid !== number)
  if (predrain.busyKids.length === 0) endPredrain(step, predrain)
}

/** Ends the wait if that is due, or reports it. Call this in every turn, before orders and spawns. */
export function supervisePredrain(step: Step, predrain: Predrain): void {
  const { state, now, effects } = step
  const copy = state.kids.get(predrain.kid)
  predrain.busyKids = predrain.busyKids.filter(({ kid }) => state.kids.get(kid)?.stage === 'up')
  const isUseful = copy !== undefined && predrain.busyKids.length > 0 && canPredrain(state, copy)
  if (!isUseful || isDueOrScheduleTurn(step, predrain.endsAt)) {
    endPredrain(step, predrain)
    return
  }
  if (predrain.busyKids.every(({ awaits }) => awaits === undefined)) return
  if (now >= predrain.nextNoticeAt) {
    effects.push({ type: 'predraining', kid: predrain.kid })
    predrain.nextNoticeAt = now + noticeIntervalMs
  }
  scheduleTurn(step, predrain.nextNoticeAt)
}

function endPredrain(step: Step, { kid, reason }: Predrain): void {
  const { state } = step
  const copy = state.kids.get(kid)
  state.predrain = undefined
  if (copy?.stage === 'up') drainKid(step, copy, reason)
}
