/**
 * Moves a reload through its phases: a new generation of kids starts next to the old one, or in
 * place of it. Each new kid that comes up lets one old kid drain.
 */

import type { Kid } from '../kids/kid-record.js'
import { isExiting } from '../kids/kid-states.js'
import { tryFinishLastJob } from '../kids/last-job.js'
import { compareLoad } from '../kids/load-comparison.js'
import { isPoolMember } from '../kids/pool-indexes.js'
import { tryPredrain } from '../kids/predrain.js'
import {
  awaitsSuccessor,
  isNearConnectionLimit,
  markForConnectionLimit,
  markForReplacement,
} from '../kids/recycling.js'
import { drainKid, drainKidPromptly, killKid } from '../kids/termination.js'
import { newCrashLoop } from '../pool/crash-loop.js'
import type { CoreSettings } from '../settings.js'
import { newFinishedKids, type State } from '../state.js'
import { poolSnapshot, type Step } from '../step.js'
import { isClusterWorker, markGenerationAsForking } from '../units/members.js'
import { kidsOfNewGeneration } from './canary-kids.js'
import type { Canary } from './canary-record.js'
import {
  type CheckSkipReason,
  enterPhase,
  maxStartFailures,
  newRollout,
  type Rollout,
  rolloutChangingPool,
} from './rollout-record.js'
import { replacesInPlace, rolloutStrategyOf, switchesAtOnce } from './strategies.js'

/**
 * Begins a reload, which spawns as many new kids as there are old ones. A reload in progress just
 * continues, unless its new kids are already serving: then they are replaced too.
 */
export function beginRollout(
  step: Step,
  settings: CoreSettings,
  plan: Canary | CheckSkipReason,
  drainsFirst: boolean,
): void {
  const { state } = step
  if (state.phase === 'parked') {
    state.phase = 'running'
    state.pool.establishedSize = 0
  }
  if (state.phase !== 'running' || state.rollout?.phase === 'starting') return
  endRollout(state)
  const { generations } = state
  const previousGeneration = { generation: generations.current, settings: state.settings }
  const canary = typeof plan === 'string' ? undefined : plan
  // A canary replaces this result if it reaches its verdict.
  const checkResult = { skipReason: typeof plan === 'string' ? plan : 'interrupted' } as const
  const rollout = newRollout({
    generation: ++generations.last,
    settings,
    previousGeneration,
    canary,
    checkResult,
    drainsFirst,
  })
  state.rollout = rollout
  if (canary === undefined || !rolloutStrategyOf(settings).runsCanaryBesideOldKids)
    makeGenerationCurrent(step, rollout)
}

/** Forgets the rollout, if any. Kids that are recycled later follow the configured `reloadStep`. */
function endRollout(state: State): void {
  const { rollout, settings } = state
  if (rollout?.drainsFirst)
    state.settings = { ...settings, reloadStep: rollout.configuredReloadStep }
  state.rollout = undefined
}

/** Makes the new generation the current one, and marks the kids of the pool for replacement. */
function makeGenerationCurrent(step: Step, rollout: Rollout): void {
  const { state, now } = step
  const { generation, settings } = rollout
  const poolKids = [...state.kids.values()].filter((kid) => !kid.isCanary && !isClusterWorker(kid))
  const oldKidCount = poolKids.filter((kid) => !isExiting(kid)).length + Number(rollout.hasVacancy)
  // Start at least one kid, even in an on-demand pool, to prove that the new handler loads.
  state.pool.initialKidsLeft = Math.min(
    settings.maxKids,
    Math.max(1, settings.startKids, oldKidCount),
  )
  rollout.maxStartingKids = rolloutStrategyOf(settings).maxStartingKids(
    state.pool.initialKidsLeft,
    settings.reloadStep,
  )
  state.settings = settings
  state.generations.current = generation
  // The new release does not inherit the restart backoff of the old one.
  for (const budget of [state.pool.budget, state.pool.misbehaviorBudget]) {
    budget.backoffMs = 0
    budget.backoffUntil = now
  }
  state.pool.crashLoop = newCrashLoop()
  state.pool.delayedRestarts = []
  state.pool.finished = newFinishedKids()
  for (const kid of poolKids) markForReplacement(kid, 'reload')
  step.cachedSnapshot = undefined
}

/** Ends the check, and lets the rollout go on with or without a verdict. */
export function endCanaryCheck(rollout: Rollout): void {
  rollout.canary = undefined
  if (rollout.phase === 'checking') enterPhase(rollout, 'replacing')
}

/** Begins to replace the pool after a side-by-side check, and moves the canary's kids into it. */
export function adoptCanaryIntoPool(step: Step, rollout: Rollout, { durationMs }: Canary): void {
  const { pool } = step.state
  const { generation } = rollout
  makeGenerationCurrent(step, rollout)
  const adoptedKids = kidsOfNewGeneration(step.state)
  for (const kid of adoptedKids) {
    kid.isCanary = false
    if (isClusterWorker(kid)) continue
    // A long canary's index is outside the pool, so its kid is replaced like an old one.
    if (durationMs > 0) markForReplacement(kid, 'reload')
    else if (isPoolMember(kid)) pool.initialKidsLeft--
  }
  if (adoptedKids.some(({ unit }) => unit !== undefined))
    markGenerationAsForking(step.state, generation)
  for (const kid of adoptedKids)
    if (isPoolMember(kid) && kid.stage === 'up') onSuccessorUp(step, kid)
}

/** Whether old kids must stay, because an in-place reload awaits its verdict or has failed. */
function mustKeepOldKids({ state }: Step): boolean {
  const phase = rolloutChangingPool(state)?.phase
  if (phase === 'halted') return true
  if (phase !== 'checking' || !replacesInPlace(state.settings)) return false
  // If the new kid has died, an old one must exit to make room for the next attempt.
  return kidsOfNewGeneration(state).length > 0
}

/** Stops a reload that cannot be rolled back. The remaining old kids stay until the next reload. */
export function haltRollout(step: Step, rollout: Rollout): void {
  rollout.canary = undefined
  enterPhase(rollout, 'halted')
  finishReloadIfDone(step)
}

/** Whether a new kid must stay pending until its whole generation is up. */
export function waitsForWholeGeneration({ rollout }: State, { generation }: Kid): boolean {
  return (
    rollout?.generation === generation &&
    rollout.phase === 'starting' &&
    switchesAtOnce(rollout.settings)
  )
}

/** Ends the starting phase, because new kids serve clients from now on. */
export function markRolloutServing(rollout: Rollout): void {
  if (rollout.phase === 'starting') enterPhase(rollout, rollout.canary ? 'checking' : 'replacing')
}

/** Handles a new kid that has come up: one of the kids marked for replacement may now drain. */
export function onSuccessorUp(step: Step, successor: Kid): void {
  if (successor.isCanary) return
  const { generations, rollout } = step.state
  if (successor.generation === generations.current) generations.proven = generations.current
  if (successor.generation === rollout?.generation) {
    markRolloutServing(rollout)
    rollout.startFailures = 0
  }
  if (successor.replaceReason === '') {
    if (successor.unit !== undefined) drainAllReplacedKids(step)
    else if (successor.generation === rollout?.generation && rollout.hasVacancy)
      rollout.hasVacancy = false
    // With in-place replacement, the old kid has already exited.
    else if (!replacesInPlace(step.state.settings)) {
      drainOneReplacedKid(step)
      if (step.state.pool.initialKidsLeft === 0) drainOldKidsOnLastJob(step)
    }
  }
  finishReloadIfDone(step)
}

/** Drains one kid that is marked for replacement: the least loaded, and among equals the oldest. */
export function drainOneReplacedKid(step: Step): void {
  const candidates = replaceableKids(step)
  // A promoted canary already runs the new release, so it goes last.
  const rankKid = (kid: Kid) => Number(isPromotedCanary(step.state, kid))
  const [first] = candidates.sort((a, b) => rankKid(a) - rankKid(b) || compareLoad(a, b))
  if (first !== undefined) drainReplacedKid(step, first)
}

/** No new kid is started for these, because their own successors are among the old kids. */
function drainOldKidsOnLastJob(step: Step): void {
  const { current } = step.state.generations
  for (const kid of replaceableKids(step))
    if (kid.lastJob !== undefined && kid.generation !== current) drainReplacedKid(step, kid)
}

/** Drains all kids that are marked for replacement, because a unit replaces the whole pool. */
export function drainAllReplacedKids(step: Step): void {
  for (const kid of replaceableKids(step)) drainReplacedKid(step, kid)
}

/** The kids that are marked for replacement and may drain now. */
function replaceableKids(step: Step): Kid[] {
  const { kids, generations, pool, settings } = step.state
  const keepsOldKids = mustKeepOldKids(step)
  // A unit drains as a whole, so it stays until all its replacements are up.
  const canUnitDrain = () =>
    replacesInPlace(settings) ||
    (pool.initialKidsLeft === 0 && poolSnapshot(step).memberCounts.startingCount === 0)
  const canDrain = (kid: Kid) =>
    !kid.isCanary &&
    !isClusterWorker(kid) &&
    !(keepsOldKids && kid.generation !== generations.current) &&
    (kid.unit === undefined || canUnitDrain())
  return [...kids.values()].filter(
    (kid) =>
      awaitsSuccessor(kid) && !isNearConnectionLimit(kid) && !isExiting(kid) && canDrain(kid),
  )
}

function isPromotedCanary({ generations }: State, { generation, replaceReason }: Kid): boolean {
  return generation === generations.current && replaceReason === 'reload'
}

/** Drains a kid that is marked for replacement, unless it is exiting or may finish its work first. */
export function drainReplacedKid(step: Step, kid: Kid): void {
  if (isExiting(kid) || tryFinishLastJob(step, kid) || tryPredrain(step, kid)) return
  step.effects.push({ type: 'leaving', kid: kid.number, reason: kid.replaceReason })
  if (replacesInPlace(step.state.settings)) drainKidPromptly(step, kid)
  else drainKid(step, kid)
}

/**
 * Ends a reload early. If no new kid has been up yet, the old generation and settings are restored.
 */
export function cancelReload(state: State): void {
  const rollout = rolloutChangingPool(state)
  state.pool.initialKidsLeft = 0
  endRollout(state)
  if (rollout?.phase !== 'starting') return
  state.generations.current = rollout.previousGeneration.generation
  state.settings = rollout.previousGeneration.settings
}

/**
 * Handles a kid that died before it was up. If no new kid has been up yet, the reload fails: the
 * old generation stays, and the new kids are killed. Otherwise old kids or their clients are
 * already gone, so there is no rollback.
 */
export function failReload(step: Step, dead: Kid): void {
  const { state, effects } = step
  const rollout = rolloutChangingPool(state)
  const failedGeneration = state.generations.current
  if (rollout === undefined || dead.generation !== failedGeneration) return
  if (rollout.phase !== 'starting' || rollout.switchoverAt !== undefined) {
    // Otherwise an elastic pool would take the old kids for surplus, and drain them.
    if (rollout.phase !== 'halted' && hasOldKids(state)) state.pool.initialKidsLeft++
    if (++rollout.startFailures !== maxStartFailures || rollout.phase === 'halted') return
    endCanaryCheck(rollout)
    effects.push({ type: 'reloadStuck', generation: failedGeneration, kid: dead.number })
    return
  }
  cancelReload(state)
  for (const kid of state.kids.values()) {
    if (kid.generation === failedGeneration) {
      const detail = 'another kid of its generation failed to start'
      if (!isExiting(kid)) killKid(step, kid, 'failed reload', detail)
    } else if (kid.replaceReason === 'reload' && kid.generation === state.generations.current) {
      kid.replaceReason = ''
      // The kid may have had another reason to be replaced. Check it again.
      if (kid.lastJob?.isExpired) markForReplacement(kid, 'maxAge')
      else if (kid.acceptedCount >= kid.recycleThreshold) markForConnectionLimit(kid)
    }
  }
  effects.push({ type: 'reloadFailed', generation: failedGeneration, kid: dead.number })
}

/**
 * Completes the reload once all old kids are draining. Call this whenever that may have become
 * true.
 */
export function finishReloadIfDone(step: Step): void {
  const { state, effects } = step
  if (state.rollout === undefined) return
  const { phase, checkResult } = state.rollout
  if ((phase !== 'replacing' && phase !== 'halted') || state.pool.initialKidsLeft > 0) return
  // Do not wait for pending kids: if kids are short-lived, there is always one.
  if (hasOldKids(state)) return
  endRollout(state)
  if (phase === 'halted') return
  for (const kid of state.kids.values())
    if (isPromotedCanary(state, kid)) drainReplacedKid(step, kid)
  effects.push({ type: 'reloaded', generation: state.generations.current, check: checkResult })
}

function hasOldKids({ kids, generations }: State): boolean {
  return [...kids.values()].some((kid) => !isExiting(kid) && kid.generation !== generations.current)
}
