/** Recognizes a client that only connects and closes, such as a port check. */

import { peek, pollPeerState } from '../../../system/descriptors.js'

/**
 * Whether the client has closed or reset the connection, and no input is pending. A client that
 * half-closes after its request still waits for a response.
 */
export function hasClosedWithoutInput(fd: number): boolean {
  return pollPeerState(fd) !== 'open' && peek(fd, new Uint8Array(1)) === 0
}
