/** The lingering close of a connection that has no `net.Socket`, or has lost it. */

import type { Kid } from '../../../kid/runtime/handler/handler.js'
import { type HandlerConfig, SocketConnection } from './socket-connection.js'

const lingeringCloseConfig: HandlerConfig = {
  handler: (socket) => socket.end(),
  logDebug: () => {},
}

/** Sends FIN, and discards what the client still sends, so that no RST destroys the response. */
export function closeWithLingering(
  fd: number,
  kid: Kid,
  onClosed: () => void,
  offloadedStallMs?: number,
): void {
  const connection = new SocketConnection(fd, kid, lingeringCloseConfig)
  connection.offloadedStallMs = offloadedStallMs
  connection.start({ complete() {}, clientGone() {}, closed: onClosed })
}
