/** The timeouts and the minimum upload rate that HTTP and SCGI requests have in common. Pure. */

import { UsageError } from '../../../common/errors.js'
import { MAX_DURATION_MS } from '../../../options/durations.js'
import { minRequestBytesPerSecond, requestLimits } from '../../../options/request-limits.js'

type TimeoutName = 'headersTimeout' | 'requestTimeout' | 'sendTimeout'

/** Fills in the defaults. Throws a UsageError that names any invalid option. */
export function resolveRequestTimeouts(options: { [Name in TimeoutName]?: number | undefined }) {
  const read = (name: TimeoutName) => readTimeout(name, options[name] ?? requestLimits[name])
  return {
    headersTimeout: read('headersTimeout'),
    requestTimeout: read('requestTimeout'),
    sendTimeout: read('sendTimeout'),
    leastRate:
      options.requestTimeout === undefined ? minRequestBytesPerSecond : Number.POSITIVE_INFINITY,
  }
}

/** Validates a timeout. Returns `off` for 0 and Infinity. */
export function readTimeout(name: string, value: number, off = Number.POSITIVE_INFINITY): number {
  if (value === 0 || value === Number.POSITIVE_INFINITY) return off
  if (typeof value === 'number' && value >= 1 && value <= MAX_DURATION_MS) return value
  throw new UsageError(
    `${name} must be a number of milliseconds from 1 to ${MAX_DURATION_MS}, or 0 for off, not ${value}`,
  )
}

/**
 * Moves the start of a request's timeout forward by one second per `minBytesPerSecond` received,
 * but never past `now`. So a client that keeps up the rate never times out, and a burst earns no
 * credit for the future. Times are in milliseconds.
 */
export function extendTimeoutForBytes(
  startedAt: number,
  bytes: number,
  now: number,
  minBytesPerSecond: number,
): number {
  return Math.min(now, startedAt + (bytes / minBytesPerSecond) * 1_000)
}
