/**
 * Manages detached connections: counts them, collects their status, and closes them when the kid
 * drains.
 */

import type { LogEvent } from '../../../common/log-events.js'
import { MAX_CONNECTION_COUNT, MAX_REPORTED_CONNECTIONS } from '../../../protocol/limits.js'
import type { Status } from '../../../protocol/statuses.js'
import type { ServedConnection } from '../contract.js'
import { runInFreshContext } from '../handler/fresh-context.js'
import type { Detached } from '../handler/handler.js'
import { isPromise } from '../handler/promise.js'
import type { KidIo } from './kid-io.js'

/**
 * The interval between two closes, shortened if there are many. Disconnected clients reconnect at
 * once, and all of them together could overwhelm a database.
 */
const maxCloseIntervalMs = 100

interface DetachedEntry {
  readonly connection: ServedConnection
  readonly callbacks: Detached
}

export class DetachedConnections {
  readonly #sendStatus: (status: Status) => void
  readonly #maxCount: number
  readonly #onEmpty: () => void
  readonly #onError: (event: LogEvent, message: string, error: unknown) => void
  readonly #io: KidIo
  readonly #entries = new Map<number, DetachedEntry>()
  #lastId = 0
  /** Closes one connection; undefined until draining starts. */
  #closeConnection: ((id: number) => void) | undefined
  /** The connections that have not been asked to close yet. */
  #idsToClose = new Set<number>()
  #closeTimer: object | undefined

  /**
   * `onEmpty` is called whenever the last connection ends. `onError` gets errors thrown by the
   * handler's callbacks.
   */
  constructor(
    io: KidIo,
    sendStatus: (status: Status) => void,
    maxCount: number,
    onEmpty: () => void,
    onError: (event: LogEvent, message: string, error: unknown) => void,
  ) {
    this.#io = io
    this.#sendStatus = sendStatus
    this.#maxCount = maxCount
    this.#onEmpty = onEmpty
    this.#onError = onError
  }

  get count(): number {
    return this.#entries.size
  }

  get allConnections(): ServedConnection[] {
    return [...this.#entries.values()].map(({ connection }) => connection)
  }

  /**
   * Registers a connection, and returns the function to call when it is complete. Throws if the
   * limit is reached.
   */
  add(servedConnection: ServedConnection, callbacks: Detached): () => void {
    if (this.#entries.size >= this.#maxCount) {
      throw new Error(
        `detach: this kid already has ${this.#maxCount} detached connections, the limit set by maxDetached`,
      )
    }
    const id = ++this.#lastId
    this.#entries.set(id, { connection: servedConnection, callbacks })
    // Deferred, because the handler that has just detached the connection may still be using it.
    const end = this.#closeConnection
    if (end !== undefined) this.#io.setImmediate(() => end(id))
    return () => {
      this.#entries.delete(id)
      this.#idsToClose.delete(id)
      this.#sendStatus({ type: 'ended', count: 1 })
      if (this.#entries.size === 0) this.#onEmpty()
    }
  }

  /**
   * Sends the status of each connection and ends the report, which already has `reported` lines.
   */
  reportStatuses(reported: number): void {
    let lines = reported
    for (const [id, { callbacks }] of this.#entries) {
      if (++lines > MAX_REPORTED_CONNECTIONS) break
      this.#sendStatus({ type: 'detached', id, text: this.#readStatus(callbacks) })
    }
    this.#sendStatus({
      type: 'reported',
      count: Math.min(MAX_CONNECTION_COUNT, this.#entries.size),
    })
  }

  /**
   * Asks the connections to close, spread over `withinMs`. Also applies to connections that are
   * detached later. Calling it again reschedules those not asked yet.
   */
  terminateAll(reason: string, withinMs: number): void {
    if (this.#closeConnection === undefined) this.#idsToClose = new Set(this.#entries.keys())
    this.#closeStaggered((id) => {
      const terminate = () => this.#terminateConnection(id, reason)
      // A quick stop destroys the connections right after this call. No client's code begins one.
      if (reason === 'quit') runInFreshContext(terminate)
      else this.#io.runOnEmptyStack(terminate)
    }, withinMs)
  }

  /** Destroys all connections immediately. */
  destroyAll(): void {
    for (const { connection } of this.#entries.values()) connection.destroy()
  }

  /** A report cannot wait, so the status of an async function is empty. */
  #readStatus(callbacks: Detached): string {
    const onFailure = (error: unknown) =>
      this.#onError(
        'preforkd.detached.status_failed',
        'status of a detached connection failed',
        error,
      )
    try {
      const text: unknown = runInFreshContext(() => callbacks.status())
      if (typeof text === 'string') return text
      if (isPromise(text)) text.then(undefined, onFailure)
    } catch (error) {
      onFailure(error)
    }
    return ''
  }

  #closeStaggered(end: (id: number) => void, withinMs: number): void {
    this.#closeConnection = end
    this.#io.clearTimeout(this.#closeTimer)
    const remainingIds = this.#idsToClose
    const gapMs = Math.min(maxCloseIntervalMs, Math.max(0, withinMs) / remainingIds.size)
    const startedAt = this.#io.now()
    let endedCount = 0
    const next = () => {
      // Catch up, because timers can be late and have a resolution of 1 ms.
      const dueCount =
        gapMs === 0 ? remainingIds.size : 1 + Math.floor((this.#io.now() - startedAt) / gapMs)
      for (const id of remainingIds) {
        if (endedCount >= dueCount) break
        endedCount++
        remainingIds.delete(id)
        end(id)
      }
      if (remainingIds.size > 0) this.#closeTimer = this.#io.setTimeout(next, gapMs).unref()
    }
    next()
  }

  #terminateConnection(id: number, reason: string): void {
    const entry = this.#entries.get(id)
    if (entry === undefined) return
    const onFailure = (error: unknown) => {
      this.#onError(
        'preforkd.detached.terminate_failed',
        'terminate of a detached connection failed; it is closed',
        error,
      )
      entry.connection.destroy()
    }
    try {
      const result: unknown = entry.callbacks.terminate(reason)
      if (isPromise(result)) result.then(undefined, onFailure)
    } catch (error) {
      onFailure(error)
    }
  }
}
