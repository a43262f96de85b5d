/** Implements the option `resetOnFailure` for handlers that get a socket. */

import type { Handler } from '../../../kid/runtime/handler/handler.js'
import { cancelResetOnClose, resetOnClose } from '../../../system/descriptors.js'
import type { ConnectionSocket } from '../sockets/connection-socket.js'

/**
 * Makes the kernel reset a connection that closes before the handler has ended it, which also works
 * if the kid is killed. Setting SO_LINGER fails only if the client has disconnected.
 */
export function withResetOnFailure(handler: Handler): Handler {
  return (socket, kid) => {
    const { descriptor, destroyed, _final: sendFin } = socket as ConnectionSocket
    // The descriptor of a destroyed socket may have been reused.
    if (!destroyed) resetOnClose(descriptor)
    // Node.js calls this once the kernel has all data. `finish` would be too late, because the
    // callback of `end()` runs first, and often destroys the socket.
    socket._final = (callback) => {
      cancelResetOnClose(descriptor)
      sendFin.call(socket, callback)
    }
    return handler(socket, kid)
  }
}
