/**
 * Publishes the diagnostics_channel messages that `net.Server` would publish if Node.js had opened
 * the listener.
 */

import { channel } from 'node:diagnostics_channel'
import type { Server, Socket } from 'node:net'
import type { ListenRequest } from './listen-arguments.js'

const socketChannel = channel('net.server.socket')
const listenStartChannel = channel('tracing:net.server.listen:asyncStart')
const listenEndChannel = channel('tracing:net.server.listen:asyncEnd')
const listenErrorChannel = channel('tracing:net.server.listen:error')

/** Call it after the server has emitted `connection`. */
export function publishSocketDiagnostics(socket: Socket): void {
  if (socketChannel.hasSubscribers) socketChannel.publish({ socket })
}

/**
 * Publishes the start and the result together. Node.js publishes both for listeners that it opens
 * itself.
 */
export function publishListenDiagnostics(
  server: Server,
  request: ListenRequest,
  error?: Error,
): void {
  const { callback: _, options, ...address } = request
  listenStartChannel.publish({ server, options: options ?? address })
  if (error === undefined) listenEndChannel.publish({ server })
  else listenErrorChannel.publish({ server, error })
}
