/** Serves connections with a blocking handler, one at a time (option `blocking`). */

import { reasonOf } from '../../errors.js'
import type { HeldEvents, Serve } from '../../kid/kernel/contract.js'
import type { Kid } from '../../kid/kernel/handler/handler.js'
import { isPromise } from '../../kid/kernel/handler/promise.js'
import { close, pollEnd } from '../../system/descriptors.js'
import { placeOf } from '../../system/sockets/client-name.js'
import { type Handling, SocketConnection } from '../handlers/sockets/socket-connection.js'
import { BlockingConnection } from './connection.js'
import { ConnectionError } from './errors.js'

/**
 * Serves one connection, which ends when the handler returns or its promise settles. If the handler
 * throws or rejects, the kid logs the error, closes the connection and continues.
 */
export type BlockingHandler = (connection: BlockingConnection, kid: Kid) => unknown

/** Lingering close: discards what the client still sends, so that no RST destroys the response. */
const ending: Handling = { handler: (socket) => socket.end(), halfOpen: 'on', tell: () => {} }

/** Runs the handler for one connection at a time, even if it is asynchronous. */
export function oneByOne(handler: BlockingHandler): Serve {
  const waiting: (() => void)[] = []
  let isTaken = false
  const next = () => {
    const begin = waiting.shift()
    if (begin === undefined) isTaken = false
    else begin()
  }
  return (fd, kid) => {
    const connection = new BlockingConnection(fd)
    let events: HeldEvents | undefined
    let isOver = false
    const end = () => {
      if (isOver) return
      isOver = true
      const mustRead = connection.complete()
      if (!mustRead) close(fd)
      events?.complete()
      const closed = () => events?.closed()
      if (!mustRead) closed()
      else new SocketConnection(fd, kid, ending).start({ complete() {}, clientGone() {}, closed })
      const turn = waiting.indexOf(begin)
      if (turn < 0) next()
      else waiting.splice(turn, 1)
    }
    const fail = (error: unknown) => {
      const { log } = kid
      if (isOver) return
      // Any client can cause this, so log it at debug level only.
      if (error instanceof ConnectionError) {
        log.debug(`the connection has ended: ${reasonOf(error)}`)
      } else log.error({ err: error }, 'the handler failed; its connection is closed')
      end()
    }
    const begin = () => {
      try {
        const returned = handler(connection, kid)
        if (isPromise(returned)) {
          returned.then(end, fail)
          return
        }
      } catch (error) {
        fail(error)
        return
      }
      end()
    }
    return {
      start(given) {
        events = given
        if (isTaken) waiting.push(begin)
        else {
          isTaken = true
          begin()
        }
      },
      get client() {
        const { remoteAddress, remotePort } = isOver ? {} : connection
        return remoteAddress === undefined ? '' : placeOf(remoteAddress, remotePort ?? 0)
      },
      destroy() {
        if (isOver) return
        connection.reset()
        end()
      },
      /**
       * Runs only with an asynchronous handler, because a synchronous one blocks the event loop.
       */
      look() {
        if (!isOver && pollEnd(fd) === 'gone') events?.clientGone()
      },
    }
  }
}
