/** Decides how a reload tests its release, from the options and the caller's overrides. */

import type { Check } from '../../core/events.js'
import type { State } from '../../core/scoreboard.js'
import { refuseIf } from '../../errors.js'
import { type Duration, durationOrOff, show } from '../../options/kinds.js'
import { hasClients } from '../../options/listen-address.js'
import type { Options } from '../../options/registry.js'
import { whyNoCanary } from '../../options/rows/deploys.js'

/** How one reload tests its release. Overrides the options `reloadCheck` and `canary`. */
export interface ReloadMode {
  /** Deploys without the check on real traffic, and without a canary. */
  readonly force?: boolean | undefined
  /** Keeps the new release on one kid for this long, such as `'10m'`. */
  readonly canary?: Duration | 'off' | undefined
}

/**
 * Validates a reload mode as far as possible before the options are read, so that a typo does not
 * end a running canary. @throws UsageError
 */
export function validateReloadMode(mode: ReloadMode): void {
  const { force = false, canary = 'off', ...others } = mode
  const [unknown] = Object.keys(others)
  refuseIf(unknown !== undefined, `a reload accepts only force and canary, not ${unknown}`)
  refuseIf(typeof force !== 'boolean', `force must be true or false, not ${show(force)}`)
  refuseIf(
    durationOrOff.read(canary, 'canary') !== undefined && force,
    'force and canary cannot be combined: force deploys without any check',
  )
}

/**
 * The canary check for a reload; undefined for none. @throws UsageError if a canary is not possible
 */
export function checkOf(options: Options, mode: ReloadMode, state: State): Check | undefined {
  if (mode.force) return undefined
  const requested = durationOrOff.read(mode.canary ?? 'off', 'canary')
  if (requested !== undefined) {
    const acceptsItself = options.serves.kind === 'server' || !state.settings.commanded
    const why = whyNoCanary({ ...options, acceptsItself }) ?? whyNoCanaryNow(state)
    refuseIf(why !== undefined, `canary is not possible: ${why}`)
  }
  const durationMs = mode.canary === undefined ? options.canary : requested
  if (durationMs !== undefined) return { durationMs }
  return options.reloadCheck === 'on' && hasClients(options) ? { durationMs: 0 } : undefined
}

function whyNoCanaryNow({ phase, pool, generations }: State): string | undefined {
  if (phase !== 'running' || !pool.everUp) return 'no old release is serving'
  return (
    generations.reload &&
    'the last reload left kids from two releases running, so reload without a canary'
  )
}
