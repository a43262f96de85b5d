/** The three ways in which new kids replace old ones. The option `reloadStep` selects one. */

import type { Options } from '../../options/registry.js'

export interface Strategy {
  /** When an old kid drains, relative to the start of new kids. */
  readonly oldKidDrains: 'afterSuccessor' | 'afterAllSuccessors' | 'beforeSuccessor'
  /** Whether the check runs on an extra kid, before the pool changes. */
  readonly checksSideBySide: boolean
  /** What happens to a release that fails its check. */
  readonly onRejection: 'drainCanary' | 'rollBack' | 'keep'
  /** How many new kids may be starting at once in a reload that replaces `kids` kids. */
  maxStarting(kids: number, reloadStep: ReloadStep): number
}

type ReloadStep = Options['reloadStep']

/** The fraction of the pool that a reload replaces at a time, unless `reloadStep` is a number. */
const defaultReloadFraction = 1 / 4

const strategies = {
  rolling: {
    oldKidDrains: 'afterSuccessor',
    checksSideBySide: true,
    onRejection: 'drainCanary',
    maxStarting: (kids, reloadStep) =>
      Number.isFinite(reloadStep)
        ? Number(reloadStep)
        : Math.max(1, Math.floor(kids * defaultReloadFraction)),
  },
  /** Two releases never serve together. See switchover.ts. */
  allAtOnce: {
    oldKidDrains: 'afterAllSuccessors',
    checksSideBySide: false,
    onRejection: 'rollBack',
    maxStarting: (kids) => kids,
  },
  /** For apps that cannot run twice. See replace-in-place.ts. */
  inPlace: {
    oldKidDrains: 'beforeSuccessor',
    checksSideBySide: false,
    // The new release may already have migrated its database.
    onRejection: 'keep',
    maxStarting: () => 0,
  },
} as const satisfies Record<string, Strategy>

export function strategyOf({ reloadStep }: { readonly reloadStep: ReloadStep }): Strategy {
  if (reloadStep === 'all') return strategies.allAtOnce
  return reloadStep === 0 ? strategies.inPlace : strategies.rolling
}

/** Whether a successor must not run at the same time as the kid that it replaces. */
export function replacesInPlace(settings: { readonly reloadStep: ReloadStep }): boolean {
  return strategyOf(settings).oldKidDrains === 'beforeSuccessor'
}

/** Whether new kids stay pending until all of them are ready. */
export function switchesAtOnce(settings: { readonly reloadStep: ReloadStep }): boolean {
  return strategyOf(settings).oldKidDrains === 'afterAllSuccessors'
}
