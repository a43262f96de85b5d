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

/** The part of a kid's settings that holds these timeouts. */
type RequestTimeoutSettings = {
  readonly [Name in keyof typeof requestLimits]: number | undefined
} & {
  readonly given: readonly string[]
}

/**
 * An explicitly set timeout, or Infinity if it is off. Undefined if it was not set, because the
 * default depends on the app.
 */
export function explicitTimeoutMs(
  limits: RequestTimeoutSettings,
  name: keyof typeof requestLimits,
): number | undefined {
  return limits.given.includes(name) ? (limits[name] ?? Number.POSITIVE_INFINITY) : undefined
}

interface DrainGraceSettings {
  readonly given: readonly string[]
  readonly drainGrace?: number | undefined
  readonly stopTimeout: number
}

/**
 * The `drainGrace` that is in effect. Undefined means `off` only if the user has set it: the parent
 * does not know that a TCP handler serves HTTP, and it sends no default for an app.
 */
export function drainGraceMs({ given, drainGrace, stopTimeout }: DrainGraceSettings): number {
  if (given.includes('drainGrace')) return drainGrace ?? 0
  return drainGrace ?? Math.min(requestLimits.keepAliveTimeout, stopTimeout / 2)
}
