/** Decides what a TCP handler's connection says about the handler. */

import type { ConnectionOutcome } from '../../../kid/runtime/connection-outcomes.js'
import { isSocketError } from '../sockets/client-abort.js'
import type { ConnectionSocket } from '../sockets/connection-socket.js'
import { hasClosedWithoutInput } from '../sockets/empty-close.js'

/** For a connection whose handler has thrown or rejected. Call it before the socket is closed. */
export function classifyThrow(socket: ConnectionSocket): ConnectionOutcome {
  if (hasClientLeft(socket)) return 'abandoned'
  // A handler that throws at once has not let the socket read, so ask the kernel.
  const isUnread = socket.bytesRead === 0 && !socket.destroyed
  return isUnread && hasClosedWithoutInput(socket.descriptor) ? 'abandoned' : 'failed'
}

/** For a connection that has ended without an error of its handler. */
export function classifyEnd(socket: ConnectionSocket): ConnectionOutcome {
  if (socket.wasRefused || (hasClientLeft(socket) && !socket.bytesWritten)) return 'abandoned'
  return socket.catchesErrors ? 'neutral' : 'good'
}

/** Whether the client has timed out, has reset the connection, or has closed it without input. */
function hasClientLeft(socket: ConnectionSocket): boolean {
  if (socket.wasDropped || socket.hasTimedOut) return true
  if (!socket.clientHasEnded) return false
  const error: NodeJS.ErrnoException | null = socket.errored
  // `pipeline()` destroys the socket with an upstream's error too, which sets `clientHasEnded`.
  return error?.syscall === undefined ? socket.bytesRead === 0 : isSocketError(error)
}
