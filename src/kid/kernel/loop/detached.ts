/**
 * Manages detached connections: counts them, collects their status, and closes them when the kid
 * drains.
 */

import { MAX_COUNT, MAX_REPORTED } from '../../../protocol/limits.js'
import type { Status } from '../../../protocol/statuses.js'
import type { Held } from '../contract.js'
import type { Detached } from '../handler/handler.js'
import type { World } from './world.js'

/**
 * The interval between two closes, shortened if there are many. Disconnected clients reconnect at
 * once, and all of them together could overwhelm a database.
 */
const usualGap = 100

interface Entry {
  readonly held: Held
  readonly detached: Detached
}

export class DetachedConnections {
  readonly #tell: (status: Status) => void
  readonly #most: number
  readonly #onNone: () => void
  readonly #onError: (error: unknown, what: string) => void
  readonly #world: World
  readonly #entries = new Map<number, Entry>()
  #lastId = 0
  /** Closes one connection; undefined until draining starts. */
  #end: ((id: number) => void) | undefined
  /**
   * The connections that have not been asked to close yet, and the deadline for asking them all.
   */
  #untold = new Set<number>()
  #until = 0
  #timer: object | undefined
  #together: object | undefined

  /**
   * `onEmpty` is called whenever the last connection ends. `onError` gets errors thrown by the
   * handler's callbacks.
   */
  constructor(
    world: World,
    tell: (status: Status) => void,
    most: number,
    onNone: () => void,
    onError: (error: unknown, what: string) => void,
  ) {
    this.#world = world
    this.#tell = tell
    this.#most = most
    this.#onNone = onNone
    this.#onError = onError
  }

  get count(): number {
    return this.#entries.size
  }

  /**
   * Registers a connection, and returns the function to call when it is complete. Throws if the
   * limit is reached.
   */
  add(held: Held, detached: Detached): () => void {
    if (this.#entries.size >= this.#most) {
      throw new Error(
        `detach: this kid already has ${this.#most} detached connections, the limit set by maxDetached`,
      )
    }
    const id = ++this.#lastId
    this.#entries.set(id, { held, detached })
    // Deferred, because the handler that has just detached the connection may still be using it.
    const end = this.#end
    if (end !== undefined) this.#world.setImmediate(() => end(id))
    return () => {
      this.#entries.delete(id)
      this.#untold.delete(id)
      this.#tell({ type: 'ended', count: 1 })
      if (this.#entries.size === 0) this.#onNone()
    }
  }

  /**
   * Sends the status of each connection and ends the report, which already has `reported` lines.
   */
  report(reported: number): void {
    let lines = reported
    for (const [id, { detached }] of this.#entries) {
      if (++lines > MAX_REPORTED) break
      let text = ''
      try {
        text = detached.status()
      } catch (error) {
        this.#onError(error, 'status of a detached connection failed')
      }
      this.#tell({ type: 'detached', id, text })
    }
    this.#tell({ type: 'reported', count: Math.min(MAX_COUNT, this.#entries.size) })
  }

  /**
   * Asks the connections to close, spread over `withinMs`. Also applies to connections that are
   * detached later. Calling it again reschedules those not asked yet.
   */
  terminateAll(reason: string, within: number): void {
    if (this.#end === undefined) this.#untold = new Set(this.#entries.keys())
    this.#until = this.#world.now() + within
    this.#oneByOne(this.#end === this.#drop ? this.#drop : (id) => this.#terminate(id, reason))
  }

  /** Destroys the connections one by one, within the time given to `terminateAll`. */
  dropAll(): void {
    if (this.#end === this.#drop) return
    this.#untold = new Set(this.#entries.keys())
    this.#oneByOne(this.#drop)
  }

  /**
   * Calls `end`, which closes all connections at once, at a random point in the time that `dropAll`
   * would take. The jitter keeps kids from doing so simultaneously.
   */
  endTogether(end: () => void): void {
    const within = this.#gapOf(this.count) * this.count
    this.#together ??= this.#world.setTimeout(end, Math.random() * within).unref()
  }

  /** Destroys all connections immediately. */
  destroyAll(): void {
    for (const { held } of this.#entries.values()) held.destroy()
  }

  readonly #drop = (id: number): void => this.#entries.get(id)?.held.destroy()

  #gapOf(count: number): number {
    return Math.min(usualGap, Math.max(0, this.#until - this.#world.now()) / count)
  }

  #oneByOne(end: (id: number) => void): void {
    this.#end = end
    this.#world.clearTimeout(this.#timer)
    const untold = this.#untold
    const gap = this.#gapOf(untold.size)
    const begun = this.#world.now()
    let told = 0
    const next = () => {
      // Catch up, because timers can be late and have a resolution of 1 ms.
      const due = gap === 0 ? untold.size : 1 + Math.floor((this.#world.now() - begun) / gap)
      for (const id of untold) {
        if (told >= due) break
        told++
        untold.delete(id)
        end(id)
      }
      if (untold.size > 0) this.#timer = this.#world.setTimeout(next, gap).unref()
    }
    next()
  }

  #terminate(id: number, reason: string): void {
    const entry = this.#entries.get(id)
    if (entry === undefined) return
    try {
      entry.detached.terminate(reason)
    } catch (error) {
      this.#onError(error, 'terminate of a detached connection failed; it is closed')
      entry.held.destroy()
    }
  }
}
