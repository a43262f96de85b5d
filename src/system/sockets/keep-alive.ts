/** Turns on TCP keep-alive for a connection that has no `net.Socket`. */

import { binding } from '../binding.js'

/** The largest TCP_KEEPIDLE that Linux accepts. */
const maxIdleSeconds = 32_767

/**
 * Like `socket.setKeepAlive()`: after `idleMs` of silence, ten probes follow, one per second. Errors
 * are ignored, because they mean a Unix socket or a client that has disconnected.
 */
export function enableKeepAlive(fd: number, idleMs: number): void {
  const idleSeconds = Math.min(Math.max(1, Math.floor(idleMs / 1_000)), maxIdleSeconds)
  if (binding.setOption(fd, 'TCP_KEEPIDLE', idleSeconds) < 0) return
  binding.setOption(fd, 'TCP_KEEPINTVL', 1)
  binding.setOption(fd, 'TCP_KEEPCNT', 10)
  binding.setOption(fd, 'SO_KEEPALIVE', 1)
}
