/** The three ways in which new kids replace old ones. The option `reloadStep` selects one. */

import type { Options } from '../../options/registry.js'

export interface RolloutStrategy {
  /** When an old kid drains, relative to the start of new kids. */
  readonly drainsOldKidWhen: 'afterSuccessor' | 'afterAllSuccessors' | 'beforeSuccessor'
  /** Whether the check runs on an extra kid, before the pool changes. */
  readonly runsCanaryBesideOldKids: boolean
  /** What happens to a release that fails its check. */
  readonly onRejection: 'drainCanary' | 'rollBack' | 'keep'
  /** How many new kids may be starting at once in a reload that replaces `kids` kids. */
  maxStartingKids(kids: number, reloadStep: ReloadStep): number
}

type ReloadStep = Options['reloadStep']

/** The fraction of the pool that a reload replaces at a time, unless `reloadStep` is a number. */
const defaultReloadFraction = 1 / 4

const rolloutStrategies = {
  rolling: {
    drainsOldKidWhen: 'afterSuccessor',
    runsCanaryBesideOldKids: true,
    onRejection: 'drainCanary',
    maxStartingKids: (kids, reloadStep) =>
      Number.isFinite(reloadStep)
        ? Number(reloadStep)
        : Math.max(1, Math.floor(kids * defaultReloadFraction)),
  },
  /** Two releases never serve together. See switchover.ts. */
  allAtOnce: {
    drainsOldKidWhen: 'afterAllSuccessors',
    runsCanaryBesideOldKids: false,
    onRejection: 'rollBack',
    maxStartingKids: (kids) => kids,
  },
  /** For apps that cannot run twice. See replace-in-place.ts. */
  inPlace: {
    drainsOldKidWhen: 'beforeSuccessor',
    runsCanaryBesideOldKids: false,
    // The new release may already have migrated its database.
    onRejection: 'keep',
    maxStartingKids: () => 0,
  },
} as const satisfies Record<string, RolloutStrategy>

export function rolloutStrategyOf({
  reloadStep,
}: {
  readonly reloadStep: ReloadStep
}): RolloutStrategy {
  if (reloadStep === 'all') return rolloutStrategies.allAtOnce
  return reloadStep === 0 ? rolloutStrategies.inPlace : rolloutStrategies.rolling
}

/** Whether a successor must not run at the same time as the kid that it replaces. */
export function replacesInPlace(settings: { readonly reloadStep: ReloadStep }): boolean {
  return rolloutStrategyOf(settings).drainsOldKidWhen === 'beforeSuccessor'
}

/** Whether new kids stay pending until all of them are ready. */
export function switchesAtOnce(settings: { readonly reloadStep: ReloadStep }): boolean {
  return rolloutStrategyOf(settings).drainsOldKidWhen === 'afterAllSuccessors'
}
