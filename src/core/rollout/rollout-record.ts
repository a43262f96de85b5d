/** The state of a reload, from its first new kid until its last old one is draining. */

import { InternalError } from '../../common/errors.js'
import type { CoreSettings } from '../settings.js'
import type { Canary } from './canary-record.js'
import type { CanaryEvidence } from './verdict.js'

type RolloutPhase =
  | 'starting' // no new kid serves yet, so a failure undoes the reload
  | 'checking' // new kids serve, and the rollout waits for the verdict on them
  | 'replacing' // the remaining old kids are being replaced
  | 'halted' // the check ended badly after old kids had drained; the others stay

const allowedNextPhases: Record<RolloutPhase, readonly RolloutPhase[]> = {
  starting: ['checking', 'replacing'],
  checking: ['replacing', 'halted'],
  replacing: [],
  halted: [],
}

/** Why a reload has no check, or one that ended before its verdict. */
export type CheckSkipReason =
  | 'notRequested'
  | 'noOldKids'
  | 'noTraffic'
  | 'acceptsItself' // the parent cannot observe a server that calls accept() itself
  | 'mixedReleases' // a stuck reload has left no single baseline to compare with
  | 'interrupted'

/** What is known about a release that is being deployed. */
export type CheckResult = { readonly skipReason: CheckSkipReason } | CanaryEvidence

export interface Rollout {
  phase: RolloutPhase
  /** The new generation, and its settings. */
  readonly generation: number
  settings: CoreSettings
  /** Memory is short, so all old kids exit first. `settings` has `reloadStep: 0` meanwhile. */
  readonly drainsFirst: boolean
  readonly configuredReloadStep: CoreSettings['reloadStep']
  /** The generation that it replaces, which a failed start restores. */
  readonly previousGeneration: { readonly generation: number; readonly settings: CoreSettings }
  /** The check on real traffic. Undefined if the rollout has none, and after its verdict. */
  canary: Canary | undefined
  checkResult: CheckResult
  /** The check has drained an old kid ahead of its successor, so that successor drains none. */
  hasVacancy: boolean
  /** How many new kids may be starting at once. */
  maxStartingKids: number
  /** Consecutive new kids that failed to start. */
  startFailures: number
  /** When all clients switch to the new kids, if they switch at once. */
  switchoverAt: number | undefined
}

/** The part of the state, or of its view, that these queries read. */
interface RolloutState<Record> {
  readonly generations: { readonly current: number }
  readonly rollout: Record | undefined
}

export function newRollout(
  plan: Pick<
    Rollout,
    'generation' | 'settings' | 'previousGeneration' | 'canary' | 'checkResult' | 'drainsFirst'
  >,
): Rollout {
  return {
    ...plan,
    settings: plan.drainsFirst ? { ...plan.settings, reloadStep: 0 } : plan.settings,
    configuredReloadStep: plan.settings.reloadStep,
    phase: 'starting',
    hasVacancy: false,
    maxStartingKids: 1,
    startFailures: 0,
    switchoverAt: undefined,
  }
}

/** A reload counts as stuck after this many consecutive new kids have failed to start. */
export const maxStartFailures = 3

/** Whether a reload is running, and has neither been halted nor reported as stuck. */
export function isRolloutAdvancing(rollout: Rollout | undefined): boolean {
  return (
    rollout !== undefined && rollout.phase !== 'halted' && rollout.startFailures < maxStartFailures
  )
}

export function enterPhase(rollout: Rollout, phase: RolloutPhase): void {
  if (!allowedNextPhases[rollout.phase].includes(phase)) {
    throw new InternalError(`a rollout that is ${rollout.phase} cannot become ${phase}`)
  }
  rollout.phase = phase
}

/**
 * Whether a release is being checked on one extra kid next to the pool. The old generation is then
 * still the current one: its settings apply, and kids that exit are replaced from it.
 */
export function isSideBySideCheck({ rollout, generations }: RolloutState<{ generation: number }>) {
  return rollout !== undefined && rollout.generation !== generations.current
}

/** The rollout that is changing the pool. Undefined during a side-by-side check, which does not. */
export function rolloutChangingPool<Record extends { readonly generation: number }>(
  state: RolloutState<Record>,
): Record | undefined {
  return isSideBySideCheck(state) ? undefined : state.rollout
}
