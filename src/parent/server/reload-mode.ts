/** Decides how one reload proves its release: by the options, or by what its caller asks for. */

import type { Check } from '../../core/events.js'
import type { State } from '../../core/scoreboard.js'
import { refuseIf } from '../../errors.js'
import { type Duration, durationOrOff, show } from '../../options/kinds.js'
import { hasClients } from '../../options/listen-address.js'
import type { Options } from '../../options/registry.js'
import { whyNoCanary } from '../../options/rows/deploys.js'

/** How one reload proves its release. It overrides the options `reloadCheck` and `canary`. */
export interface ReloadMode {
  /** Deploys without the check on real traffic, and without a canary. */
  readonly force?: boolean | undefined
  /** Keeps the new release on one kid for this long, such as `'10m'`. */
  readonly canary?: Duration | 'off' | undefined
}

/**
 * Checks what a caller has asked for, as far as that is possible before the options are read. So a
 * typo does not end a canary that runs. @throws UsageError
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

/** The check of a reload; undefined for none. @throws UsageError if a canary is not possible */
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
