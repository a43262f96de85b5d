/** Terminates kids (drain, quit or kill), and does the accounting when one has died. */

import type { KidEnding, KillReason } from '../events.js'
import { recordExitInOutage } from '../listeners/outage.js'
import { countUnansweredByKid, endOrder } from '../orders/orders.js'
import { recordExitWithoutRestart } from '../pool/auto-restart.js'
import { recordExitInFirstStart } from '../pool/portless-apps.js'
import { backOffAfterExit } from '../pool/spawn-backoff.js'
import { getListener, type State } from '../state.js'
import type { HasKids, KidView, StateView } from '../state-view.js'
import type { Step } from '../step.js'
import { isClusterWorker, primaryOrSelf, workersOf } from '../units/members.js'
import { hasBeenUp } from './ending.js'
import type { Kid, Order } from './kid-record.js'
import { isExiting } from './kid-states.js'
import { enterStage } from './stages.js'

/**
 * The exit timeout of a pending kid when something is waiting for its exit. A kid reads no commands
 * while its handler is loading.
 */
const startingKidExitTimeoutMs = 1_000

/** How long an app may clean up after it has failed to start. */
const cleanupTimeoutMs = 5_000

/** How long a draining kid has for its shutdown code once its memory is needed. */
const memoryShortageTimeoutMs = 5_000

/** How long a kid has to exit after `quit` before it is killed. */
export const quitTimeoutMs = 1_000

/**
 * Kills a kid. Its connections count as lost only when it is reaped, because until then it may
 * still accept more.
 */
export function killKid(step: Step, kid: Kid, reason: KillReason, detail: string): void {
  if (kid.stage === 'killed') return
  const { kills } = step.state.counters
  enterStage(step, kid, 'killed')
  kid.deadline = Number.POSITIVE_INFINITY
  kid.killReason = reason
  if (reason === 'asked') kid.isExitExpected = true
  kills[reason] = (kills[reason] ?? 0) + 1
  step.effects.push({ type: 'kill', kid: kid.number, reason, detail })
}

export function killForMissedOrder(step: Step, kid: Kid, { seq }: Order): void {
  const detail = `did not answer order ${seq} within ${kid.timeouts.orderTimeoutMs} ms`
  killKid(step, kid, 'accept timeout', detail)
}

/**
 * Marks a kid and its workers as leaving. They get no more orders, and are killed after
 * `timeoutMs`.
 */
export function markDraining(
  step: Step,
  kid: Kid,
  timeoutMs: number,
  killReason: KillReason,
): void {
  if (kid.stage !== 'leaving') {
    enterStage(step, kid, 'leaving')
    kid.deadline = Number.POSITIVE_INFINITY
    // A kid that is still starting has no clients. Without shutdown code, it exits at once.
    if (hasBeenUp(kid) || kid.hasShutdownCode) kid.drainTimeoutMs = step.state.settings.leaveTimeout
  }
  for (const worker of workersOf(step.state, kid)) {
    drainKid(step, worker)
    if (worker.stage === 'leaving') markDraining(step, worker, timeoutMs, killReason)
  }
  const deadline = Math.min(step.now + timeoutMs, step.state.shutdown.stopBy)
  if (deadline >= kid.deadline) return
  kid.deadline = deadline
  kid.deadlineReason = killReason
}

/** Sends `leave`, unless the kid is already leaving or killed. A `reason` is reported. */
export function drainKid(step: Step, kid: Kid, reason?: string): void {
  if (reason !== undefined) step.effects.push({ type: 'leaving', kid: kid.number, reason })
  if (isExiting(kid)) return
  kid.isExitExpected = true
  startDrainTimeout(step, kid)
  step.effects.push({ type: 'leave', kid: kid.number })
}

/**
 * Asks an app that failed to start to exit. The kid stays pending, so that its exit counts as a
 * failed start.
 */
export function askSlowStarterToExit(step: Step, kid: Kid): void {
  kid.wasAskedToExit = true
  kid.deadline = step.now + cleanupTimeoutMs
  step.effects.push({ type: 'leave', kid: kid.number })
  for (const worker of workersOf(step.state, kid)) {
    drainKid(step, worker)
    if (worker.stage === 'leaving') markDraining(step, worker, cleanupTimeoutMs, 'stop timeout')
  }
}

/**
 * Marks a kid as leaving, with `leaveTimeout` to finish its connections. During a stop, only the
 * stop's deadline applies.
 */
export function startDrainTimeout(step: Step, kid: Kid): void {
  const { phase, settings } = step.state
  const timeoutMs = phase === 'draining' ? Number.POSITIVE_INFINITY : settings.leaveTimeout
  markDraining(step, kid, timeoutMs, 'stop timeout')
}

/** Sends `quit`, which makes a kid drop its connections and exit. Skips a killed kid. */
export function quitKid(step: Step, kid: Kid): void {
  if (kid.stage === 'killed') return
  kid.isExitExpected = true
  markDraining(step, kid, quitTimeoutMs, 'quick stop')
  // A worker's signals belong to the app. Its primary sends it SIGINT, as Ctrl-C would.
  if (!isClusterWorker(kid)) step.effects.push({ type: 'quit', kid: kid.number })
}

/** The kid that has been draining longest, if that is at least `stopTimeout`. */
export function oldestDrainingKid<Record extends KidView>(
  { kids, settings }: HasKids<Record> & Pick<StateView, 'settings'>,
  now: number,
): Record | undefined {
  return [...kids.values()]
    .filter((kid) => !isClusterWorker(kid))
    .filter(({ stage, since }) => stage === 'leaving' && since + settings.stopTimeout <= now)
    .sort((a, b) => a.since - b.since)[0]
}

/**
 * Frees memory by ending the longest drain, one kid at a time. `quit` would skip SIGTERM listeners
 * and pending work, so an app or a handler gets a short deadline, unless it would spend that on
 * queued requests.
 */
export function endOldestDrain(step: Step): void {
  const oldestKid = oldestDrainingKid(step.state, step.now)
  if (oldestKid === undefined || oldestKid.deadlineReason === 'quick stop') return
  if (oldestKid.isMemoryNeeded) return
  step.effects.push({ type: 'leaving', kid: oldestKid.number, reason: 'memory is short' })
  const members = [oldestKid, ...workersOf(step.state, oldestKid)]
  const hasQueue = members.some(({ queued }) => queued > 0)
  if (oldestKid.mayHavePendingWork && hasBeenUp(oldestKid) && !hasQueue) {
    for (const kid of members) kid.isMemoryNeeded = true
    markDraining(step, oldestKid, memoryShortageTimeoutMs, 'stop timeout')
  } else quitKid(step, oldestKid)
}

/**
 * Drains a kid while an operation awaits its exit. A pending kid has no clients, so it gets a
 * short timeout instead of time to finish loading its handler, unless it has shutdown code to run.
 */
export function drainKidPromptly(step: Step, kid: Kid): void {
  // Kids that call accept() themselves may have clients before they count as up.
  const hasNoClients = kid.stage === 'pending' && step.state.settings.takesOrders
  drainKid(step, kid)
  if (hasNoClients && !hasShutdownCode(step.state, kid))
    markDraining(step, kid, startingKidExitTimeoutMs, 'stop timeout')
}

/** The processes of a unit exit in a fixed order, so the listener of one needs them all. */
function hasShutdownCode(state: State, kid: Kid): boolean {
  const leader = primaryOrSelf(state, kid) ?? kid
  return [leader, ...workersOf(state, leader)].some((each) => each.hasShutdownCode)
}

/** Drains all kids, when the server stops, parks or hands over. */
export function drainAllKids(step: Step): void {
  for (const kid of step.state.kids.values()) drainKidPromptly(step, kid)
}

/** Records that no new kid will start until the present ones have exited. */
export function awaitExitOfAllKids({ kids }: State): void {
  for (const kid of kids.values()) kid.isExitAwaited = true
}

/** Removes a reaped kid whose last status lines have been read, and counts its lost connections. */
export function removeDeadKid(
  step: Step,
  kid: Kid,
  ending: KidEnding,
  runningRequestCount = 0,
): void {
  const { state, effects } = step
  const { counters } = state
  const unansweredCount = countUnansweredByKid(kid)
  if (kid.order !== undefined) {
    getListener(state, kid.order.listener).dequeuedCount += unansweredCount
    endOrder(state, kid, kid.order)
  }
  counters.deaths++
  counters.unanswered += unansweredCount
  const lostCount = kid.held + kid.parked + kid.detached
  counters.lost += lostCount
  // A connection still counts as parked if its request waits, or has not been reported yet.
  const unreportedCount = Math.max(0, runningRequestCount - kid.held)
  const idleCount = Math.max(0, kid.parked - Math.max(kid.queued, kid.waiting) - unreportedCount)
  counters.lostIdle += idleCount
  if (lostCount + unansweredCount > 0) {
    const label = kid.activeBatches.map((hold) => hold.label).find((text) => text !== '') ?? ''
    effects.push({
      type: 'lost',
      kid: kid.number,
      lost: lostCount,
      idle: idleCount,
      unanswered: unansweredCount,
      label,
    })
  }
  state.kids.delete(kid.number)
  step.cachedSnapshot = undefined
  for (const worker of workersOf(state, kid)) drainKid(step, worker)
  effects.push({ type: 'gone', kid: kid.number })
  recordExitInFirstStart(step, kid, ending)
  // A death in an old or abandoned generation does not count against the current one.
  if (state.phase !== 'running' || kid.generation !== state.generations.current) return
  recordExitWithoutRestart(state, kid, ending)
  recordExitInOutage(state, kid, ending)
  backOffAfterExit(step, kid, ending)
  if (!hasBeenUp(kid) && !isClusterWorker(kid) && state.settings.autoRestart !== 'off')
    retryInitialKid(state)
}

/**
 * An app's start waits for `startKids` kids without a timeout, but an elastic pool that has an idle
 * kid would not replace one of them that has died.
 */
function retryInitialKid({ pool, settings, generations, kids }: State): void {
  if (
    !settings.startsFirstKidAlone ||
    !pool.hasEverBeenUp ||
    generations.last > 1 ||
    kids.size === 0
  )
    return
  pool.initialKidsLeft = Math.max(pool.initialKidsLeft, settings.startKids - kids.size)
}
