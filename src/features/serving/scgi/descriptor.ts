/** Finds the descriptor of a socket, which may come from a kid of any release. */

import type { Socket } from 'node:net'

/** Returns -1 once the socket is destroyed, so that no call reaches a reused descriptor. */
export function descriptorOf(socket: Socket): number {
  // A kid up to 0.4.0 calls it `fd`.
  const { descriptor, fd } = socket as { descriptor?: number; fd?: number }
  return socket.destroyed ? -1 : (descriptor ?? fd ?? -1)
}
