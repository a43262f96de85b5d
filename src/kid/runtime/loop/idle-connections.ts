/** Uses TCP_INFO to distinguish a program's idle connections from those that are being served. */

import type { tcpAges } from '../../../system/tcp-info.js'

/** Pauses within a response are usually shorter than this. */
const quietAfterMs = 5_000

/**
 * Milliseconds since data was last sent and received, with a resolution of up to 10. Negative if
 * unknown.
 */
export type TcpAges = ReturnType<typeof tcpAges>

/** Whether the connection has had no traffic for `quietAfterMs`. */
export function isQuiet({ sent, received }: TcpAges): boolean {
  return Math.min(sent, received) >= quietAfterMs
}

/**
 * Whether the connection is quiet and the program sent the last data, so that the client is not
 * waiting for a response. Equal ages usually mean an immediate response, but in HTTP they may also
 * mean that the next request followed at once.
 */
export function isIdleConnection(ages: TcpAges, isHttp: boolean): boolean {
  const { sent, received } = ages
  if (!isQuiet(ages)) return false
  return isHttp ? sent < received : sent <= received
}
