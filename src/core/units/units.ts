/** Supervises a primary of node:cluster and the workers that it forks, as one unit. */

import type { Event } from '../events.js'
import type { Kid } from '../kids/kid-record.js'
import { isExiting } from '../kids/kid-states.js'
import { isPoolMember } from '../kids/pool-indexes.js'
import { isNearConnectionLimit, markForReplacement } from '../kids/recycling.js'
import { addKid } from '../kids/stages.js'
import { askSlowStarterToExit, drainKid, killKid } from '../kids/termination.js'
import { settingsForKid } from '../rollout/canary-kids.js'
import { drainAllReplacedKids, finishReloadIfDone } from '../rollout/rollout.js'
import { rolloutChangingPool } from '../rollout/rollout-record.js'
import { getKid, type State } from '../state.js'
import { markKidUp } from '../statuses.js'
import { isDueOrScheduleTurn, type Step } from '../step.js'
import {
  canServe,
  liveWorkersOf,
  markGenerationAsForking,
  primaryOrSelf,
  workersOf,
} from './members.js'
import { unitReadyTime } from './readiness.js'
import { type ClusterUnit, newClusterUnit, type UnitStartRules } from './unit-record.js'

/*
 * Workers are kids: each has a record and its own pipes, and takes orders. But the app decides
 * how many there are and when they exit. So the pool counts only the primary, and any reason to
 * replace one process replaces the whole unit. A unit comes up and drains as a whole
 * (`markDraining` in termination.ts).
 */

const never = Number.POSITIVE_INFINITY

/** How long the primary may take to fork a replacement for a worker that has crashed. */
const reforkTimeoutMs = 5_000
/** Crashes allowed per worker during startup if no other kid serves, as `node` survives them. */
const maxStartCrashes = 3

/** Handles `cluster.fork()` by adding a record for the new worker. */
export function onFork(step: Step, event: Extract<Event, { type: 'fork' }>): void {
  const { state, effects } = step
  const primary = getKid(state, event.kid)
  const unit = primary.unit ?? createUnitOnFirstFork(step, primary, event.rules, event.listeners)
  unit.crashedAt.shift()
  const { generation } = primary
  const { index } = event
  const settings = settingsForKid(state, primary)
  const worker = addKid(step, { index, generation, settings, isPrimary: false })
  worker.workerOf = primary.number
  worker.isCanary = primary.isCanary
  worker.servedListeners = new Set()
  // A worker has no start timeout or connection limit. It serves until its unit is replaced.
  worker.deadline = never
  worker.connectionLimit = never
  effects.push({ type: 'spawn', kid: worker.number, index, generation, workerOf: primary.number })
  if (isExiting(primary) || primary.wasAskedToExit) drainKid(step, worker)
}

function createUnitOnFirstFork(
  step: Step,
  primary: Kid,
  rules: UnitStartRules,
  listeners: readonly number[],
): ClusterUnit {
  const { state, now } = step
  const unit = newClusterUnit(rules, now)
  unit.hasStarted = primary.stage !== 'pending'
  primary.unit = unit
  primary.servedListeners ??= new Set(listeners)
  primary.connectionLimit = never
  state.hasUnits = true
  step.cachedSnapshot = undefined
  if (!isExiting(primary)) markGenerationAsForking(state, primary.generation)
  if (!isPoolMember(primary) || primary.generation !== state.generations.current) return unit
  for (const kid of state.kids.values()) {
    if (kid !== primary && isPoolMember(kid)) drainKid(step, kid, 'the app forks its own workers')
  }
  if (unit.hasStarted) drainAllReplacedKids(step)
  finishReloadIfDone(step)
  return unit
}

/** Handles `process.send('ready')` from a process of a unit. */
export function onAppReady({ state, now }: Step, { kid }: { kid: number }): void {
  const unit = primaryOrSelf(state, getKid(state, kid))?.unit
  if (unit === undefined || unit.hasStarted || unit.readyKids.includes(kid)) return
  unit.readyKids.push(kid)
  unit.listenedAt = now
}

/** Handles a worker that its primary has reaped. The `reaped` event follows. */
export function onWorkerExit(step: Step, event: Extract<Event, { type: 'workerExit' }>): void {
  const { state, now } = step
  const worker = getKid(state, event.kid)
  const primary = primaryOrSelf(state, worker)
  const unit = primary?.unit
  if (!event.isCrash) worker.isExitExpected = true
  if (primary === undefined || unit === undefined || isExiting(primary) || primary.wasAskedToExit)
    return
  if (canServe(worker)) unit.vacatedAt = now
  if (!event.isCrash) return
  // The primary may have forked the replacement in advance.
  const remainingWorkers = liveWorkersOf(state, primary).filter((other) => other !== worker)
  if (!event.isReplaced && remainingWorkers.length < unit.initialWorkerCount)
    unit.crashedAt.push(now)
  if (primary.stage !== 'pending') return
  const allowedCrashes = isReleaseUnderTest(state, unit)
    ? 0
    : maxStartCrashes * workersOf(state, primary).length
  if (++unit.startCrashes > allowedCrashes) failUnitStart(step, primary, unit, worker)
}

/** Whether one worker crash rejects the unit, because another release or kid can serve instead. */
function isReleaseUnderTest(state: State, { rules }: ClusterUnit): boolean {
  if (rules.isTrialRun || rolloutChangingPool(state) !== undefined) return true
  return [...state.kids.values()].some((kid) => kid.stage === 'up' && canServe(kid))
}

/** Asks the primary to exit before it is up, which fails the start or reload as for any kid. */
function failUnitStart(step: Step, primary: Kid, unit: ClusterUnit, worker?: Kid): void {
  unit.hasStarted = false
  step.effects.push({ type: 'unitFailed', kid: primary.number, worker: worker?.number })
  askSlowStarterToExit(step, primary)
}

/** Starts, replaces or kills units whose time has come. Call this in every turn. */
export function superviseUnits(step: Step): void {
  for (const primary of step.state.kids.values()) {
    const { unit, stage, wasAskedToExit } = primary
    if (unit === undefined) continue
    if (stage === 'up') replaceUnitIfDue(step, primary, unit)
    else if (stage === 'pending' && !wasAskedToExit && !unit.hasStarted)
      startUnitIfDue(step, primary, unit)
    else if (stage === 'leaving' && unit.isHung) killUnitIfDrained(step, primary)
  }
}

/** Kills a hung primary once its workers have drained. It cannot stop them, so they die with it. */
function killUnitIfDrained(step: Step, primary: Kid): void {
  const hasClients = ({ held, parked, order }: Kid) => held + parked > 0 || order !== undefined
  if (workersOf(step.state, primary).some(hasClients)) return
  killKid(step, primary, 'hangs', 'its event loop does not turn, and its workers have drained')
}

function startUnitIfDue(step: Step, primary: Kid, unit: ClusterUnit): void {
  const upAt = unitReadyTime(step.state, primary, unit)
  if (isDueOrScheduleTurn(step, upAt)) {
    unit.hasStarted = true
    unit.startupMs = unit.listenedAt - unit.forkedAt
    unit.initialWorkerCount = liveWorkersOf(step.state, primary).length
    markKidUp(step, primary, primary.readySlots)
  } else if (upAt === never && workersOf(step.state, primary).length === 0) {
    if (isDueOrScheduleTurn(step, reforkDeadline(unit))) failUnitStart(step, primary, unit)
  }
}

function replaceUnitIfDue(step: Step, primary: Kid, unit: ClusterUnit): void {
  // The workers of a job end one by one, and its run goes on.
  if (step.state.settings.isScheduled) return
  // Other kids drain exactly at their connection limit. A unit waits for its successor.
  if (isNearConnectionLimit(primary)) markForReplacement(primary, 'maxConnections of its unit')
  if (primary.replaceReason !== '') return
  const reason = isDueOrScheduleTurn(step, reforkDeadline(unit))
    ? 'a worker has crashed, and the app has not forked another'
    : workersOf(step.state, primary).map(workerReplaceReason).find(Boolean)
  if (reason === undefined) return
  markForReplacement(primary, reason)
  step.cachedSnapshot = undefined
}

function workerReplaceReason({
  number,
  replaceReason,
  stage,
  isExitExpected,
}: Kid): string | undefined {
  if (replaceReason !== '') return `${replaceReason} (its worker kid ${number})`
  return stage === 'leaving' && isExitExpected ? `its worker kid ${number} leaves` : undefined
}

function reforkDeadline({ crashedAt: [first = never] }: ClusterUnit): number {
  return first + reforkTimeoutMs
}
