/** The minimum upload rate for HTTP and SCGI requests. Pure. */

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
