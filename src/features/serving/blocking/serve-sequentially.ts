/** Serves connections with a blocking handler, one at a time (option `blocking`). */

import { firstLineOfError } from '../../../common/errors.js'
import {
  type ConnectionOutcome,
  reportConnectionOutcome,
} from '../../../kid/runtime/connection-outcomes.js'
import type { ConnectionEvents, Serve, ServedConnection } from '../../../kid/runtime/contract.js'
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

/** What all connections of a kid share. */
interface Sequence extends SequentialOptions {
  readonly handler: BlockingHandler
  /** The first one has its turn. Others wait only behind an asynchronous handler. */
  readonly started: SequentialConnection[]
}

/** Runs the handler for one connection at a time, even if it is asynchronous. */
export function serveSequentially(
  handler: BlockingHandler,
  options: SequentialOptions = {},
): Serve {
  const sequence: Sequence = { ...options, handler, started: [] }
  return (fd, kid) => new SequentialConnection(fd, kid, sequence)
}

/**
 * A class, because V8 allocates the getter of an object literal in its old generation, and also a
 * function that is assigned directly to a property. Either keeps its connection until a major GC.
 */
class SequentialConnection implements ServedConnection {
  readonly #fd: number
  readonly #kid: Kid
  readonly #sequence: Sequence
  readonly #connection: BlockingConnection
  #events: ConnectionEvents | undefined
  #offloadedStallMs: number | undefined
  #hasEnded = false
  #hasSeenFin = false

  constructor(fd: number, kid: Kid, sequence: Sequence) {
    const { tcpKeepAlive, resetsOnFailure, onBlocking } = sequence
    if (tcpKeepAlive !== undefined) enableKeepAlive(fd, tcpKeepAlive)
    this.#fd = fd
    this.#kid = kid
    this.#sequence = sequence
    this.#connection = new BlockingConnection(fd, resetsOnFailure, onBlocking)
    this.#connection.offloadOutput = this.#offloadOutput.bind(this)
  }

  start(events: ConnectionEvents): void {
    this.#events = events
    if (this.#sequence.started.push(this) === 1) this.#runHandler()
  }

  get client(): string {
    const { remoteAddress, remotePort } = this.#hasEnded ? {} : this.#connection
    return remoteAddress === undefined ? '' : formatHostPort(remoteAddress, remotePort ?? 0)
  }

  destroy(): void {
    if (this.#hasEnded) return
    this.#connection.reset()
    this.#end('abandoned')
  }

  /** Runs only with an asynchronous handler, because a synchronous one blocks the event loop. */
  onTick(): void {
    if (this.#hasEnded) return
    const state = pollPeerState(this.#fd)
    // A FIN is judged only once, because any later ACK would make it look late.
    const mayHaveGivenUp =
      this.#sequence.isLateFinGone && !this.#hasSeenFin && !this.#connection.hasWritten
    this.#hasSeenFin = state !== 'open'
    if (state === 'gone' || (this.#hasSeenFin && mayHaveGivenUp && isClientGone(this.#fd, true)))
      this.#events?.clientGone()
  }

  #offloadOutput(): boolean {
    const hasGrown = offloadOutput(this.#fd, this.#kid)
    if (hasGrown) this.#offloadedStallMs = defaultTimeoutMs
    return hasGrown
  }

  #runHandler(): void {
    const { handler } = this.#sequence
    try {
      const returnValue = handler(this.#connection, this.#kid)
      if (isPromise(returnValue)) {
        returnValue.then(
          () => this.#onSuccess(),
          (error: unknown) => this.#onError(error, 'unhandledRejection'),
        )
        return
      }
    } catch (error) {
      this.#onError(error, 'uncaughtException')
      return
    }
    this.#onSuccess()
  }

  #onSuccess(): void {
    if (this.#sequence.resetsOnFailure && !this.#hasEnded) this.#connection.end()
    this.#end()
  }

  #onError(error: unknown, origin: ErrorOrigin): void {
    if (this.#hasEnded) return
    const kid = this.#kid
    const isAborted = isDrainAbortError(error, kid)
    if (isAborted) logDrainAbort(kid)
    else if (error instanceof ConnectionError) {
      // Any client can cause this, so log it at debug level only.
      kid.log.debug(
        { event: 'preforkd.connection.failed' },
        `the connection has ended: ${firstLineOfError(error)}`,
      )
    } else {
      kid.log.error(
        { event: 'preforkd.handler.failed', err: error },
        'the handler failed; its connection is closed',
      )
      this.#connection.recordHandlerError()
      forwardAppError(error, origin, kid)
    }
    const wasInterrupted = isAborted || error instanceof ConnectionError
    this.#end(wasInterrupted && !this.#connection.hasWritten ? 'abandoned' : undefined)
  }

  #end(outcome: ConnectionOutcome = this.#connection.outcome): void {
    if (this.#hasEnded) return
    this.#hasEnded = true
    reportConnectionOutcome(outcome)
    const events = this.#events
    const mustDrain = this.#connection.complete()
    if (!mustDrain) close(this.#fd)
    events?.complete()
    if (!mustDrain) events?.closed()
    else closeWithLingering(this.#fd, this.#kid, () => events?.closed(), this.#offloadedStallMs)
    this.#passTurnOn()
  }

  #passTurnOn(): void {
    const { started } = this.#sequence
    const index = started.indexOf(this)
    if (index === -1) return
    started.splice(index, 1)
    const [next] = started
    if (index === 0 && next !== undefined)
      runAtPollEnd(() => {
        if (!next.#hasEnded) next.#runHandler()
      })
  }
}
