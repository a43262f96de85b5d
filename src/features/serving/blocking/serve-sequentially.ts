/** Serves connections with a blocking handler, one at a time (option `blocking`). */

import { firstLineOfError } from '../../../common/errors.js'
import {
  type ConnectionOutcome,
  reportConnectionOutcome,
} from '../../../kid/runtime/connection-outcomes.js'
import type { ConnectionEvents, Serve } from '../../../kid/runtime/contract.js'
import { type ErrorOrigin, forwardAppError } from '../../../kid/runtime/handler/app-errors.js'
import { isDrainAbortError, logDrainAbort } from '../../../kid/runtime/handler/drain-abort.js'
import type { Kid } from '../../../kid/runtime/handler/handler.js'
import { isPromise } from '../../../kid/runtime/handler/promise.js'
import { runAtPollEnd } from '../../../kid/runtime/loop/poll-end.js'
import { close, isClientGone, pollPeerState } from '../../../system/descriptors.js'
import { formatHostPort } from '../../../system/sockets/client-name.js'
import { enableKeepAlive } from '../../../system/sockets/keep-alive.js'
import { closeWithLingering } from '../sockets/close-descriptor.js'
import { offloadOutput } from '../sockets/output-offload.js'
import { BlockingConnection, defaultTimeoutMs } from './connection.js'
import { ConnectionError } from './errors.js'

/**
 * Serves one connection, which ends when the handler returns or its promise settles. If the handler
 * throws or rejects, the kid logs the error, closes the connection and continues.
 */
export type BlockingHandler = (connection: BlockingConnection, kid: Kid) => unknown

/** What `serveSequentially` does besides calling the handler. */
export interface SequentialOptions {
  /** Whether a connection is reset unless its handler has returned or called `end()`. */
  readonly resetsOnFailure?: boolean
  /** Whether a client has gone if it sends FIN well after its request, and before any response. */
  readonly isLateFinGone?: boolean
  /** Called whenever the handler reads, and regularly while it waits for its client. */
  readonly onBlocking?: () => void
  /** In milliseconds. */
  readonly tcpKeepAlive?: number | undefined
}

/** Runs the handler for one connection at a time, even if it is asynchronous. */
export function serveSequentially(
  handler: BlockingHandler,
  {
    resetsOnFailure = false,
    isLateFinGone = false,
    onBlocking,
    tcpKeepAlive,
  }: SequentialOptions = {},
): Serve {
  const waitingStarts: (() => void)[] = []
  let isBusy = false
  const startNext = () => {
    const beginNext = waitingStarts.shift()
    if (beginNext === undefined) isBusy = false
    else beginNext()
  }
  return (fd, kid) => {
    if (tcpKeepAlive !== undefined) enableKeepAlive(fd, tcpKeepAlive)
    const connection = new BlockingConnection(fd, resetsOnFailure, onBlocking)
    let offloadedStallMs: number | undefined
    connection.offloadOutput = () => {
      const hasGrown = offloadOutput(fd, kid)
      if (hasGrown) offloadedStallMs = defaultTimeoutMs
      return hasGrown
    }
    let events: ConnectionEvents | undefined
    let hasEnded = false
    let hasSeenFin = false
    const end = (outcome: ConnectionOutcome = connection.outcome) => {
      if (hasEnded) return
      hasEnded = true
      reportConnectionOutcome(outcome)
      const mustDrain = connection.complete()
      if (!mustDrain) close(fd)
      events?.complete()
      const notifyClosed = () => events?.closed()
      if (!mustDrain) notifyClosed()
      else closeWithLingering(fd, kid, notifyClosed, offloadedStallMs)
      const queueIndex = waitingStarts.indexOf(runHandler)
      if (queueIndex >= 0) waitingStarts.splice(queueIndex, 1)
      else if (waitingStarts.length > 0) runAtPollEnd(startNext)
      else isBusy = false
    }
    const handleSuccess = () => {
      if (resetsOnFailure && !hasEnded) connection.end()
      end()
    }
    const handleError = (error: unknown, origin: ErrorOrigin = 'unhandledRejection') => {
      const { log } = kid
      if (hasEnded) return
      const isAborted = isDrainAbortError(error, kid)
      if (isAborted) logDrainAbort(kid)
      else if (error instanceof ConnectionError) {
        // Any client can cause this, so log it at debug level only.
        log.debug(
          { event: 'preforkd.connection.failed' },
          `the connection has ended: ${firstLineOfError(error)}`,
        )
      } else {
        log.error(
          { event: 'preforkd.handler.failed', err: error },
          'the handler failed; its connection is closed',
        )
        connection.recordHandlerError()
        forwardAppError(error, origin, kid)
      }
      const wasInterrupted = isAborted || error instanceof ConnectionError
      end(wasInterrupted && !connection.hasWritten ? 'abandoned' : undefined)
    }
    const runHandler = () => {
      try {
        const returnValue = handler(connection, kid)
        if (isPromise(returnValue)) {
          returnValue.then(handleSuccess, handleError)
          return
        }
      } catch (error) {
        handleError(error, 'uncaughtException')
        return
      }
      handleSuccess()
    }
    return {
      start(listeners) {
        events = listeners
        if (isBusy) waitingStarts.push(runHandler)
        else {
          isBusy = true
          runHandler()
        }
      },
      get client() {
        const { remoteAddress, remotePort } = hasEnded ? {} : connection
        return remoteAddress === undefined ? '' : formatHostPort(remoteAddress, remotePort ?? 0)
      },
      destroy() {
        if (hasEnded) return
        connection.reset()
        end('abandoned')
      },
      /**
       * Runs only with an asynchronous handler, because a synchronous one blocks the event loop.
       */
      onTick() {
        if (hasEnded) return
        const state = pollPeerState(fd)
        // A FIN is judged only once, because any later ACK would make it look late.
        const mayHaveGivenUp = isLateFinGone && !hasSeenFin && !connection.hasWritten
        hasSeenFin = state !== 'open'
        if (state === 'gone' || (hasSeenFin && mayHaveGivenUp && isClientGone(fd, true)))
          events?.clientGone()
      },
    }
  }
}
