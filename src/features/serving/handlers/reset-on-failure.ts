/** Implements the option `resetOnFailure` for handlers that get a socket. */

import type { Handler } from '../../../kid/runtime/handler/handler.js'
import {
  cancelResetOnClose,
  close,
  resetOnClose,
  tryDuplicate,
} from '../../../system/descriptors.js'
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
    const sendFinWithoutReset: typeof sendFin = (callback) => {
      cancelResetOnClose(descriptor)
      sendFin.call(socket, callback)
    }
    socket._final = sendFinWithoutReset
    return handler(socket, kid)
  }
}

/** Whether the client has got the whole response. */
export type Outcome = 'complete' | 'failed'
/** Ends a connection whose FIN was withheld: with that FIN, or with a reset. Call it once. */
export type FinishClose = (outcome: Outcome) => void

/**
 * Lets `end()` close the socket for its handler, but not yet for the client. A FIN cannot be taken
 * back, and only the handler's next step shows whether it had more to write.
 */
export function withholdFin(socket: ConnectionSocket): FinishClose {
  socket._final = finishWithoutFin
  const fd = tryDuplicate(socket.descriptor)
  return (outcome) => {
    // Without a spare descriptor, the socket's own close has reset the connection.
    if (fd < 0) return
    if (outcome === 'complete') cancelResetOnClose(fd)
    close(fd)
  }
}

function finishWithoutFin(callback: () => void): void {
  callback()
}
