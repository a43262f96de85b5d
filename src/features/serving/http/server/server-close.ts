/**
 * Emulates `server.close()` in a kid, where the server does not listen but apps expect the method
 * to work.
 */

import type { Server } from 'node:http'
import type { HttpConnections } from '../connections.js'

/**
 * Replaces `close()`, which Node.js rejects on a server that does not listen. Closing means taking
 * no new connections, so the kid drains. The `close` event and callbacks fire after the last
 * connection, which http-terminator, stoppable and Fastify wait for.
 */
export function emulateClose(server: Server, connections: HttpConnections): void {
  let isCloseRequested = false
  let isClosed = false
  const emitOnce = () => {
    if (!isCloseRequested || isClosed || connections.count > 0) return
    isClosed = true
    process.nextTick(() => server.emit('close'))
  }
  connections.onEmpty = emitOnce
  server.close = (callback?: (error?: Error) => void) => {
    if (callback !== undefined) {
      // `close` has already been emitted, so a new listener would never fire.
      if (isClosed) process.nextTick(callback)
      else server.once('close', () => callback())
    }
    if (!isCloseRequested) {
      isCloseRequested = true
      const { kid } = connections
      if (kid?.signal.aborted === false) kid.recycle()
    }
    emitOnce()
    return server
  }
}

/**
 * Makes `closeIdleConnections()` a no-op while the kid drains. `server.close()` calls it, typically
 * on SIGTERM, and would drop requests that are in flight on idle connections.
 */
export function protectIdleConnectionsInDrain(server: Server, connections: HttpConnections): void {
  const { closeIdleConnections } = server
  server.closeIdleConnections = () => {
    if (!connections.kid?.signal.aborted) closeIdleConnections.call(server)
  }
}
