/**
 * Publishes on the diagnostics channels of `net.Server` what Node.js would, had it opened the
 * listener.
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

/** Start and outcome come together: Node.js itself publishes both for what is left to it. */
export function publishListen(server: Server, asked: ListenRequest, error?: Error): void {
  const { callback: _, options, ...address } = asked
  listenStart.publish({ server, options: options ?? address })
  if (error === undefined) listenEnd.publish({ server })
  else listenError.publish({ server, error })
}
