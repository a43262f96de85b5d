/**
 * Publishes the diagnostics_channel messages that `net.Server` would publish if Node.js had opened
 * the listener.
 */

import { channel } from 'node:diagnostics_channel'
import type { Server, Socket } from 'node:net'
import type { ListenRequest } from './listen-arguments.js'

const socketChannel = channel('net.server.socket')
const listenStart = channel('tracing:net.server.listen:asyncStart')
const listenEnd = channel('tracing:net.server.listen:asyncEnd')
const listenError = channel('tracing:net.server.listen:error')

/** Call it after the server has emitted `connection`. */
export function publishSocket(socket: Socket): void {
  if (socketChannel.hasSubscribers) socketChannel.publish({ socket })
}

/**
 * Publishes the start and the result together. Node.js publishes both for listeners that it opens
 * itself.
 */
export function publishListen(server: Server, request: ListenRequest, error?: Error): void {
  const { callback: _, options, ...address } = request
  listenStart.publish({ server, options: options ?? address })
  if (error === undefined) listenEnd.publish({ server })
  else listenError.publish({ server, error })
}
