/** Finds what is due, and acts on it. Asked at the start of every turn. */

import { settingsOfKid } from './canary/canary-kids.js'
import { dueOf } from './census.js'
import { ping } from './kids/hanging.js'
import type { Kid } from './kids/kid-record.js'
import { askToEnd, killKid } from './kids/leaving.js'
import { replaceSoon } from './kids/recycling.js'
import type { KidNumber } from './numbers.js'
import { lapseOrder } from './orders/orders.js'
import type { State } from './scoreboard.js'
import { comeUp } from './statuses.js'
import type { Step } from './step.js'
import { isWorker } from './units/members.js'

/** How long, in milliseconds, a kid without a limit may take to start if others wait for that: the default of readyTimeout. */
const startsWithin = 10_000

/**
 * The kids with something overdue at `now`. Before the turn acts, the parent reads their status pipes once more. If the
 * parent itself was blocked, the answers may already be there, and it must not punish these kids.
 */
export function overdueKids({ kids, due }: State, now: number): KidNumber[] {
  if (now < due) return []
  const isOverdue = (kid: Kid) => kid.stage !== 'killed' && dueOf(kid) <= now
  return [...kids.values()].filter(isOverdue).map(({ number }) => number)
}

/** Acts on everything that is due. Call this when the time has come. */
export function expire(step: Step): void {
  const { state, now } = step
  for (const kid of state.kids.values()) {
    if (kid.oldAt <= now && !state.isNewestFirst) replaceSoon(kid, 'maxAge')
  }
  for (const kid of state.kids.values()) if (kid.stage !== 'killed') expireKid(step, kid)
}

function expireKid(step: Step, kid: Kid): void {
  const { state, now } = step
  if (kid.deadline <= now) {
    if (kid.stage === 'pending' && !state.settings.commanded) {
      comeUp(step, kid, 1)
      return
    }
    const detail = whyOverdue(state, kid, now)
    const { asksFirst } = settingsOfKid(state, kid)
    if (asksFirst && kid.stage === 'pending' && !kid.wasAsked && !kid.hungUp) {
      askToEnd(step, kid)
      step.effects.push({ type: 'tooSlow', kid: kid.number, detail })
    } else killKid(step, kid, kid.overdue, detail)
    return
  }
  if (kid.inspectedAt !== undefined) return
  const { patience, order } = kid
  const hold = kid.holds[0]
  if (hold !== undefined && hold.due <= now) {
    const age = Math.round(now - hold.since)
    const label = hold.label === '' ? '' : `: ${hold.label}`
    killKid(step, kid, 'connection timeout', `held a connection for ${age} ms${label}`)
    return
  }
  if (order === undefined) return
  if (order.due <= now) {
    const { answer } = patience
    // An order for the queue goes to a kid that is busy, perhaps with a request that blocks.
    const mayBlock = patience.mayBlock || (order.isForQueue && kid.takesPings)
    if (!mayBlock || kid.answeredPing > order.at) {
      killKid(step, kid, 'accept timeout', `did not answer order ${order.seq} within ${answer} ms`)
      return
    }
    // Its event loop has not turned since the order, or nobody knows. Ask, and look again after as much time.
    ping(step, kid)
    order.due = now + answer
  }
  if (order.late || order.isStanding || order.at + patience.late > now) return
  lapseOrder(state, kid, order, now)
}

/** Another reload waits. Kids that have no limit get the usual one, unless they are ready and wait for others. */
export function hurry({ state, now }: Step): void {
  const { canary } = state.generations
  if (canary !== undefined) canary.isAwaited = true
  for (const kid of state.kids.values()) {
    const isReady = kid.readySlots > 0 && kid.unit?.hasStarted !== false
    const isStarting = kid.stage === 'pending' && !isReady && !isWorker(kid)
    if (!isStarting || kid.deadline !== Number.POSITIVE_INFINITY) continue
    kid.deadline = Math.max(now, kid.since + startsWithin)
    state.due = Math.min(state.due, kid.deadline)
  }
}

function whyOverdue(state: State, kid: Kid, now: number): string {
  const { ending } = state
  const { overdue, since } = kid
  if (overdue === 'closed its pipe') return 'it is still running, but the parent cannot reach it'
  if (overdue === 'ready timeout') {
    const { readyTimeout } = settingsOfKid(state, kid)
    const limit = Number.isFinite(readyTimeout) ? readyTimeout : Math.round(now - since)
    return `did not start within ${limit} ms`
  }
  // In a stop a kid may be told to leave only at the end, when it has served what waited.
  return `did not exit within ${((now - Math.min(since, ending.since)) / 1_000).toFixed(1)} s`
}
