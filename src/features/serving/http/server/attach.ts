/**
 * Connects an app's server, which does not listen itself, to the connections that the kid accepts.
 */

import type { Server } from 'node:http'
import { HttpConnections } from '../connections.js'
import type { HttpLimits } from '../limits/limits.js'
import { withServerLimits } from '../limits/server-limits.js'
import { protectIdleConnectionsInDrain } from './server-close.js'
import { interceptServerEvents, type OnUpgraded } from './server-events.js'

/**
 * Returns the object that feeds connections to the server. Limits that are not set explicitly come
 * from the app's own server, if it has one.
 */
export function attachServer(
  server: Server,
  limits: HttpLimits,
  hasOwnServer: boolean,
  onUpgraded?: OnUpgraded,
): HttpConnections {
  // Node.js reads 0 as no limit. That is harmless here, because every response then closes its
  // connection.
  if (!hasOwnServer || limits.overrides.includes('keepAliveTimeout')) {
    server.keepAliveTimeout = limits.keepAliveTimeout
  }
  const connections = new HttpConnections(
    server,
    hasOwnServer ? withServerLimits(limits, server) : limits,
  )
  if (hasOwnServer && 'closeIdleConnections' in server)
    protectIdleConnectionsInDrain(server, connections)
  interceptServerEvents(server, connections, onUpgraded)
  return connections
}
