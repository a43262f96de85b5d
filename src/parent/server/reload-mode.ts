/** Decides how a reload tests its release, from the options and the caller's overrides. */

import { throwUsageErrorIf } from '../../common/errors.js'
import type { CanaryCheck } from '../../core/events.js'
import { poolRollout } from '../../core/rollout/rollout-record.js'
import type { State } from '../../core/state.js'
import { canaryUnavailableReason } from '../../options/definitions/deploys.js'
import { type Duration, describeValue, durationOrOff } from '../../options/kinds.js'
import { hasClients } from '../../options/listen-address.js'
import type { Options } from '../../options/registry.js'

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
  throwUsageErrorIf(unknown !== undefined, `a reload accepts only force and canary, not ${unknown}`)
  throwUsageErrorIf(
    typeof force !== 'boolean',
    `force must be true or false, not ${describeValue(force)}`,
  )
  throwUsageErrorIf(
    durationOrOff.read(canary, 'canary') !== undefined && force,
    'force and canary cannot be combined: force deploys without any check',
  )
}

/** The check that a reload asks for, or why it asks for none. */
export type CheckPlan = CanaryCheck | { readonly whyNot: string }

/** @throws UsageError if a canary is not possible */
export function resolveCanaryCheck(options: Options, mode: ReloadMode, state: State): CheckPlan {
  if (mode.force) return { whyNot: 'the reload was forced' }
  const requestedCanary = durationOrOff.read(mode.canary ?? 'off', 'canary')
  if (requestedCanary !== undefined) {
    const acceptsItself = options.serves.kind === 'server' || !state.settings.takesOrders
    const unavailableReason =
      canaryUnavailableReason({ ...options, acceptsItself }) ?? canaryBlockedByState(state)
    throwUsageErrorIf(
      unavailableReason !== undefined,
      `canary is not possible: ${unavailableReason}`,
    )
  }
  const durationMs = mode.canary === undefined ? options.canary : requestedCanary
  if (durationMs !== undefined) return { durationMs }
  if (options.schedule !== undefined) {
    const command = `preforkd start ${options.name || 'NAME'}`
    return { whyNot: `a scheduled job uses it at its next run, and ${command} runs it now` }
  }
  if (options.reloadCheck === 'off') return { whyNot: 'reloadCheck is off' }
  return hasClients(options) ? { durationMs: 0 } : { whyNot: 'listen is off' }
}

function canaryBlockedByState(state: State): string | undefined {
  if (state.phase !== 'running' || !state.pool.everUp) return 'no old release is serving'
  return (
    poolRollout(state) &&
    'the last reload left kids from two releases running, so reload without a canary'
  )
}
