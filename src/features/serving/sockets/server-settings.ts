/**
 * Applies the options of an app's own `net.Server` to the connections that the kid accepts for it.
 */

import type { BlockList, Server, ServerOpts, Socket } from 'node:net'
import { getDefaultHighWaterMark } from 'node:stream'
import type { ConnectionSocket, SocketSettings } from './connection-socket.js'
import { lingeringSockets } from './lingering-close.js'

/**
 * Node.js stores the options of `net.createServer` as undocumented properties of the server, with
 * `keepAliveInitialDelay` in seconds.
 */
type ServerWithSettings = Server & Readonly<ServerOpts>

const defaultHighWaterMark = getDefaultHighWaterMark(false)

/** The constructor options for a server's sockets; undefined if they are the defaults. */
export function socketSettingsOf(server: ServerWithSettings): SocketSettings | undefined {
  const { pauseOnConnect = false, highWaterMark = defaultHighWaterMark } = server
  if (!pauseOnConnect && highWaterMark === defaultHighWaterMark) return undefined
  return { pauseOnCreate: pauseOnConnect, highWaterMark }
}

/**
 * The server's TCP keep-alive delay in milliseconds: 0 for the system default, undefined if
 * keep-alive is off.
 */
export function tcpKeepAliveDelayMs(server: ServerWithSettings): number | undefined {
  const { keepAlive, keepAliveInitialDelay = 0 } = server
  return keepAlive ? keepAliveInitialDelay * 1_000 : undefined
}

function applyServerSettings(server: ServerWithSettings, socket: ConnectionSocket): void {
  const { allowHalfOpen = false, noDelay } = server
  socket.allowHalfOpen = allowHalfOpen
  socket.halfOpen = allowHalfOpen ? 'on' : 'off'
  if (noDelay) socket.setNoDelay(true)
  // Node.js sets the undocumented `socket.server` on every accepted socket.
  const acceptedSocket: ConnectionSocket & { server?: Server } = socket
  acceptedSocket.server = server
}

/**
 * Since Node.js 21, a server whose `maxConnections` is 0 drops every connection. Before, 0 meant no
 * limit.
 */
const zeroMaxConnectionsDropsAll = Number.parseInt(process.versions.node, 10) >= 21

/** Whether the client is on the server's `blockList`, which does not apply to Unix sockets. */
function isOnBlockList({ blockList }: Server & { blockList?: BlockList }, socket: Socket): boolean {
  if (!blockList || socket.localAddress === undefined) return false
  const { remoteAddress } = socket
  // After a reset the client has no address, but its data can still be read, so block it.
  if (remoteAddress === undefined) return true
  return blockList.check(remoteAddress, remoteAddress.includes(':') ? 'ipv6' : 'ipv4')
}

/** The connections of an HTTP server, of which idle ones may give way to a newcomer. */
export interface Evictable {
  makeRoom(excess: number): boolean
}

/**
 * Prepares a socket for its server, or drops it because of `maxConnections` or `blockList`. Returns
 * whether the server gets it.
 */
export function admitConnection(
  server: Server,
  connections: number,
  socket: Socket,
  evictable?: Evictable,
): boolean {
  const { maxConnections: max } = server as { maxConnections?: number }
  const limit = max || (max === 0 && zeroMaxConnectionsDropsAll) ? max : Number.POSITIVE_INFINITY
  const excess =
    connections < limit
      ? 0
      : connections - lingeringSockets.countPostponedCloses(server) - limit + 1
  if (excess <= 0 || (!isOnBlockList(server, socket) && evictable?.makeRoom(excess))) {
    if (isOnBlockList(server, socket)) {
      socket.destroy()
      return false
    }
    applyServerSettings(server, socket as ConnectionSocket)
    return true
  }
  const { localAddress, localPort, localFamily } = socket
  const { remoteAddress, remotePort, remoteFamily } = socket
  const localEndpoint = { localAddress, localPort, localFamily }
  server.emit('drop', { ...localEndpoint, remoteAddress, remotePort, remoteFamily })
  socket.destroy()
  return false
}
