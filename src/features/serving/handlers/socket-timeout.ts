/** Times `socketTimeout` by sampling counters, so that a read or a write costs nothing more. */

import { performance } from 'node:perf_hooks'
import type { ConnectionSocket } from '../sockets/connection-socket.js'
import { isChildStdio } from '../sockets/socket-connection.js'
import {
  type IdleTimer,
  startIdleTimer,
  trackSocketProgress,
} from '../sockets/transfer-progress.js'

/** Input has no timestamp, so a stall is noticed up to one sampling interval late. */
const samplesPerTimeout = 4

/** Calls `onExpired` once nothing has moved for `timeoutMs`. Stop it when the socket closes. */
export function startSocketTimeout(
  fd: number,
  socket: ConnectionSocket,
  timeoutMs: number,
  onExpired: () => void,
): IdleTimer {
  const progress = trackSocketProgress(fd, socket)
  const intervalMs = Math.ceil(timeoutMs / samplesPerTimeout)
  let bytesRead = 0
  // The kernel's idle time would include the wait in the backlog.
  let activeAt = performance.now()
  const idleMsInLastInterval = (now: number): number => {
    if (socket.destroyed) return 0
    // `read(size)` consumes nothing until all has arrived, and a child's reads are invisible here.
    if (socket.bytesRead !== bytesRead || isChildStdio(socket)) activeAt = now
    bytesRead = socket.bytesRead
    const idleMs = Math.min(progress.idleMs(now), now - activeAt)
    return Math.max(0, idleMs - (timeoutMs - intervalMs))
  }
  return startIdleTimer({ idleMs: idleMsInLastInterval }, intervalMs, onExpired)
}
