/** Uses TCP_INFO to distinguish an app's idle connections from those that are being served. */

import type { readTcpIdleTimes } from '../../../system/tcp-info.js'

/** Pauses within a response are usually shorter than this. */
export const idleAfterMs = 5_000

/**
 * Milliseconds since data was last sent and received, with a resolution of up to 10. Negative if
 * unknown.
 */
export type TcpIdleTimes = ReturnType<typeof readTcpIdleTimes>

/** Whether the connection has had no traffic for `idleAfterMs`. */
export function hasNoRecentTraffic({ msSinceSent, msSinceReceived }: TcpIdleTimes): boolean {
  return Math.min(msSinceSent, msSinceReceived) >= idleAfterMs
}

/**
 * Whether the connection is quiet and the app sent the last data, so that the client is not
 * waiting for a response. Equal ages usually mean an immediate response, but in HTTP they may also
 * mean that the next request followed at once.
 */
export function isIdleConnection(ages: TcpIdleTimes, isHttp: boolean): boolean {
  const { msSinceSent, msSinceReceived } = ages
  if (!hasNoRecentTraffic(ages)) return false
  return isHttp ? msSinceSent < msSinceReceived : msSinceSent <= msSinceReceived
}
