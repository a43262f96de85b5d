/**
 * The default timeouts for a request and its response, in milliseconds. Shared by options and kids.
 */

export const requestLimits = {
  headersTimeout: 10_000,
  requestTimeout: 60_000,
  sendTimeout: 60_000,
  keepAliveTimeout: 5_000,
} as const

/**
 * Unless requestTimeout is set, a request gets one more second per this many bytes received. Apache
 * uses the same value (`MinRate` of mod_reqtimeout).
 */
export const minRequestBytesPerSecond = 500

export type RequestTimeoutName = keyof typeof requestLimits

/** The part of a kid's settings that holds these timeouts. */
type RequestTimeoutSettings = { readonly [Name in RequestTimeoutName]: number | undefined } & {
  readonly policies: { readonly overriddenTimeouts: readonly RequestTimeoutName[] }
}

/**
 * An explicitly set timeout, or Infinity if it is off. Undefined if it was not set, because the
 * default depends on the app.
 */
export function explicitTimeoutMs(
  limits: RequestTimeoutSettings,
  name: RequestTimeoutName,
): number | undefined {
  if (!limits.policies.overriddenTimeouts.includes(name)) return undefined
  return limits[name] ?? Number.POSITIVE_INFINITY
}

interface DrainGraceSettings {
  readonly policies: { readonly waitsFullDrainGrace: boolean }
  readonly drainGrace?: number | undefined
  readonly stopTimeout: number
}

/**
 * The `drainGrace` that is in effect. Undefined means `off` only if the user has set it: the parent
 * does not know that a TCP handler serves HTTP, and it sends no default for an app.
 */
export function drainGraceMs({ policies, drainGrace, stopTimeout }: DrainGraceSettings): number {
  if (policies.waitsFullDrainGrace) return drainGrace ?? 0
  return drainGrace ?? Math.min(requestLimits.keepAliveTimeout, stopTimeout / 2)
}
