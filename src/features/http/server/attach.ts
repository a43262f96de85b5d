/**
 * Connects an app's server, which does not listen itself, to the connections that the kid accepts.
 */

import type { Server } from 'node:http'
import { HttpConnections } from '../connections.js'
import type { HttpLimits } from '../limits/limits.js'
import { ownLimits } from '../limits/own-limits.js'
import { keepGrace } from './closing.js'
import { heedEvents, type Released } from './server-events.js'

/**
 * Returns the object that feeds connections to the server. Limits that are not set explicitly come
 * from the app's own server, if it has one.
 */
export function attach(
  server: Server,
  limits: HttpLimits,
  isTheirs: boolean,
  released?: Released,
): HttpConnections {
  // Node.js reads 0 as no limit. That is harmless here, because every response then closes its
  // connection.
  if (!isTheirs || limits.given.includes('keepAliveTimeout')) {
    server.keepAliveTimeout = limits.keepAliveTimeout
  }
  const connections = new HttpConnections(server, isTheirs ? ownLimits(limits, server) : limits)
  if (isTheirs && 'closeIdleConnections' in server) keepGrace(server, connections)
  heedEvents(server, connections, released)
  return connections
}
