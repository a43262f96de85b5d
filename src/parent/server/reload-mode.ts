/** Decides how a reload tests its release, from the options and the caller's overrides. */

import { throwUsageErrorIf } from '../../common/errors.js'
import type { CanaryCheck } from '../../core/events.js'
import { rolloutChangingPool } from '../../core/rollout/rollout-record.js'
import type { State } from '../../core/state.js'
import { canaryUnavailableReason } from '../../options/definitions/deploys.js'
import { hasClients } from '../../options/listen-address.js'
import { type Duration, describeValue, durationOrOffKind } from '../../options/option-kinds.js'
import type { Options } from '../../options/registry.js'
import { oneCopyHint } from '../../options/single-copy.js'

/** How one reload tests its release. Overrides the options `reloadCheck` and `canary`. */
export interface ReloadMode {
  /** Deploys without the check on real traffic, and without a canary. */
  readonly force?: boolean | undefined
  /** Keeps the new release on one kid for this long, such as `'10m'`. */
  readonly canary?: Duration | 'off' | undefined
  /**
   * Fails unless the release has passed its check, and keeps the old kids. If those exit first, as
   * for an app that runs as one copy, the release is deployed, and only the result fails.
   */
  readonly strict?: boolean | undefined
}

/**
 * Validates a reload mode as far as possible before the options are read, so that a typo does not
 * end a running canary.
 * @throws UsageError
 */
export function validateReloadMode(mode: ReloadMode): void {
  const { force = false, strict = false, canary = 'off', ...others } = mode
  const [unknown] = Object.keys(others)
  throwUsageErrorIf(
    unknown !== undefined,
    `a reload accepts only force, strict and canary, not ${unknown}`,
  )
  for (const [name, value] of Object.entries({ force, strict })) {
    throwUsageErrorIf(
      typeof value !== 'boolean',
      `${name} must be true or false, not ${describeValue(value)}`,
    )
  }
  const hasCanary = durationOrOffKind.parse(canary, 'canary') !== undefined
  throwUsageErrorIf(
    force && (hasCanary || strict),
    `force and ${strict ? 'strict' : 'canary'} cannot be combined: force deploys without any check`,
  )
}

/**
 * The mode of one reload that stands for a queued one and a later one. Both deploy the same code,
 * so a canary carries over. Undefined if the later one asks for something else instead.
 */
export function mergeReloadModes(queued: ReloadMode, later: ReloadMode): ReloadMode | undefined {
  if (requestedCanaryMs(queued) === undefined) return later
  const isCompatible =
    (!later.force && later.canary === undefined) ||
    requestedCanaryMs(later) === requestedCanaryMs(queued)
  if (!isCompatible) return undefined
  return later.strict ? { ...queued, strict: true } : queued
}

function requestedCanaryMs({ canary = 'off' }: ReloadMode): number | undefined {
  return durationOrOffKind.parse(canary, 'canary')
}

/** The check that a reload asks for, or why it asks for none. */
export type ReloadCheckPlan = CanaryCheck | { readonly skipReason: string }

/** @throws UsageError if a canary or a strict check is not possible */
export function resolveCanaryCheck(
  options: Options,
  mode: ReloadMode,
  state: State,
): ReloadCheckPlan {
  if (mode.force) return { skipReason: 'the reload was forced' }
  const requestedCanary = requestedCanaryMs(mode)
  if (requestedCanary !== undefined) {
    throwUsageErrorIf(options.isSingleByDefault, `canary is not possible: ${oneCopyHint}`)
    const callsAcceptItself = options.serves.kind === 'server' || !state.settings.takesOrders
    const unavailableReason =
      canaryUnavailableReason({ ...options, callsAcceptItself }) ?? canaryBlockedByState(state)
    throwUsageErrorIf(
      unavailableReason !== undefined,
      `canary is not possible: ${unavailableReason}`,
    )
  }
  const durationMs = mode.canary === undefined ? options.canary : requestedCanary
  if (mode.strict) {
    const reason = 'strict is not possible: with listen "off", there is no traffic to check'
    throwUsageErrorIf(!hasClients(options), reason)
    return { durationMs: durationMs ?? 0, isStrict: true }
  }
  if (durationMs !== undefined) return { durationMs }
  if (options.schedule !== undefined) {
    const command = `preforkd start ${options.name || 'NAME'}`
    return { skipReason: `a scheduled job uses it at its next run, and ${command} runs it now` }
  }
  if (options.reloadCheck === 'off') return { skipReason: 'reloadCheck is off' }
  return hasClients(options) ? { durationMs: 0 } : { skipReason: 'listen is off' }
}

function canaryBlockedByState(state: State): string | undefined {
  if (state.phase !== 'running' || !state.pool.hasEverBeenUp) return 'no old release is serving'
  return (
    rolloutChangingPool(state) &&
    'the last reload left kids from two releases running, so reload without a canary'
  )
}
