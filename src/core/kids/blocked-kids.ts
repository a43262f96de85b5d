/**
 * Detects kids whose event loop is blocked, by pinging those that are silent. Runs once per second.
 */

import type { Status } from '../../protocol/statuses.js'
import type { State } from '../state.js'
import type { Step } from '../step.js'
import { canServe, primaryOrSelf } from '../units/members.js'
import { postponeDeadlines } from './deadline-clock.js'
import type { Kid, PendingPing } from './kid-record.js'
import { markForReplacement } from './recycling.js'
import { killKid } from './termination.js'

/** The interval of the `tick` event, on which kids are checked. */
const checkIntervalMs = 1_000
/** A kid that leaves a ping unanswered for this long is blocked. The next check detects that. */
const blockedAfterMs = checkIntervalMs / 2
/**
 * The ping interval for a kid without connections or an order. No client waits if such a kid
 * blocks, and each ping wakes it up, whereas an idle server should use no CPU.
 */
const idlePingIntervalMs = 10_000

/*
 * A blocked kid is not broken: it is computing, and will finish its work. Meanwhile it gets no
 * orders, and its free slots do not count as capacity. It is killed only after hangTimeout, so that
 * its clients can reach another kid. If it is allowed to block indefinitely, it is logged instead.
 *
 * A kid has at most one outstanding ping, so its command pipe cannot fill up. Any line from the kid
 * counts as a sign of life.
 *
 * A kid that does not support `ping` is sent `report` instead. A report may be expensive, so it is
 * requested only while connections are waiting and every slot is taken.
 */

/**
 * Pings silent kids, and checks the unanswered pings. Call this once per second. Also call it with
 * `isOnDemand` when a status is requested: then idle kids are pinged too.
 */
export function checkForBlockedKids(step: Step, isOnDemand = false): void {
  const { state, now } = step
  const previousCheckAt = Math.min(now, state.nextBlockedCheckAt) - checkIntervalMs
  for (const kid of state.kids.values()) {
    // Starting and draining kids are covered by their own deadlines.
    if (kid.stage !== 'up') continue
    const hasClients = kid.held + kid.parked + kid.detached > 0 || kid.order !== undefined
    if (kid.inspectedAt !== undefined || !canPing(state, kid)) kid.ping = undefined
    else if (kid.ping !== undefined) checkUnansweredPing(step, kid)
    else if (
      kid.lastStatusAt < (hasClients || isOnDemand ? previousCheckAt : now - idlePingIntervalMs)
    )
      pingKid(step, kid)
  }
  if (!isOnDemand) state.nextBlockedCheckAt = now + checkIntervalMs
}

/** Pings a kid, unless a ping is already outstanding. */
export function pingKid({ now, effects }: Step, kid: Kid): void {
  if (kid.ping !== undefined) return
  kid.ping = { sentAt: now, timeoutStartedAt: now, isLate: false, isLogged: false }
  if (kid.supportsPing) effects.push({ type: 'ping', kid: kid.number })
  else requestConnectionReport(effects, kid)
}

/**
 * Handles a status while a ping is outstanding. Any status but the answer restarts the timeout,
 * unless it is a record from before the timeout started.
 */
export function updatePingOnStatus(
  kid: Kid,
  ping: PendingPing,
  { type }: Status,
  now: number,
): void {
  if (type === (kid.supportsPing ? 'pong' : 'reported')) {
    kid.answeredPingSentAt = ping.sentAt
    kid.ping = undefined
  } else if (now >= ping.timeoutStartedAt)
    kid.ping = { ...ping, timeoutStartedAt: now, isLate: false, isLogged: false }
}

/**
 * Marks the start or end of an inspection, which can block the kid's event loop for seconds.
 * Meanwhile the kid gets no orders, and its timeouts are paused.
 */
export function setKidInspected(step: Step, kid: Kid, isInspected: boolean): void {
  const { now } = step
  if (kid.inspectedAt !== undefined) postponeDeadlines(step.state, kid, now - kid.inspectedAt, now)
  kid.inspectedAt = isInspected ? now : undefined
  kid.ping = undefined
  step.cachedSnapshot = undefined
  step.effects.push({ type: 'again' })
}

/** Sends `report` to a kid, unless a report is already pending. */
export function requestConnectionReport(effects: Step['effects'], kid: Kid): void {
  if (kid.reportInProgress !== undefined) return
  kid.reportInProgress = { listedCount: 0 }
  effects.push({ type: 'report', kid: kid.number })
}

function canPing(
  { overload }: State,
  { supportsPing, reportsClients, held, timeouts }: Kid,
): boolean {
  if (supportsPing) return true
  return (
    reportsClients &&
    held > 0 &&
    !timeouts.mayExceedHangTimeout &&
    overload.reportedSince !== undefined
  )
}

function replaceClusterUnit(step: Step, primary: Kid, reason: string): void {
  markForReplacement(primary, reason)
  step.cachedSnapshot = undefined
  step.effects.push({ type: 'again' })
}

function checkUnansweredPing(step: Step, kid: Kid): void {
  const { ping, timeouts } = kid
  if (ping === undefined) return
  const blockedMs = step.now - ping.timeoutStartedAt
  // A process without listeners keeps no client waiting, and may be meant for CPU-bound work.
  const mayHang =
    timeouts.mayExceedHangTimeout || (!canServe(kid) && !step.state.settings.killsAnyHungKid)
  if (blockedMs >= timeouts.hangTimeoutMs && !mayHang) {
    const leader = primaryOrSelf(step.state, kid)
    if (leader?.unit !== undefined) replaceClusterUnit(step, leader, `kid ${kid.number} is blocked`)
    if (kid.unit === undefined) {
      killKid(step, kid, 'hangs', `its event loop was blocked for ${Math.round(blockedMs)} ms`)
      return
    }
    // The workers would die with their primary, so they drain first.
    kid.unit.isHung = true
  }
  if (blockedMs >= blockedAfterMs * step.state.settings.timeScale && !ping.isLate) {
    ping.isLate = true
    kid.since = step.now
    step.cachedSnapshot = undefined
    // The pool may need another kid.
    step.effects.push({ type: 'again' })
  }
  if (blockedMs >= timeouts.hangTimeoutMs && !ping.isLogged) {
    ping.isLogged = true
    step.effects.push({ type: 'blocked', kid: kid.number, lasted: blockedMs })
  }
}
