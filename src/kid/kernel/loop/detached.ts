/** Connections that live on without a slot: counts them, asks for their status, and tells them to end when the kid drains. */

import { MAX_COUNT, MAX_REPORTED } from '../../../protocol/limits.js'
import type { Status } from '../../../protocol/statuses.js'
import type { Held } from '../contract.js'
import type { Detached } from '../handler/handler.js'
import type { World } from './world.js'

/**
 * Clients that lose such a connection come back at once, and all of them together may overrun a database. So there is this much
 * time between two, in milliseconds, or less if they are many.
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
  /** Ends a connection that must end; undefined until they must. */
  #end: ((id: number) => void) | undefined
  /** Those that have not been told yet, and until when all must have been. */
  #untold = new Set<number>()
  #until = 0
  #timer: object | undefined
  #together: object | undefined

  /**
   * Allows at most `most` connections. `onNone` is called each time the last one has ended. `onError` gets what a function
   * of the handler threw.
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
   * Takes over a connection. Returns a function to call when the connection is complete. Throws Error if there are too
   * many.
   */
  add(held: Held, detached: Detached): () => void {
    if (this.#entries.size >= this.#most) {
      throw new Error(
        `detach: this kid already has ${this.#most} detached connections, the limit set by maxDetached`,
      )
    }
    const id = ++this.#lastId
    this.#entries.set(id, { held, detached })
    // Later, because the handler that has just detached the connection may not be done with it.
    const end = this.#end
    if (end !== undefined) this.#world.setImmediate(() => end(id))
    return () => {
      this.#entries.delete(id)
      this.#untold.delete(id)
      this.#tell({ type: 'ended', count: 1 })
      if (this.#entries.size === 0) this.#onNone()
    }
  }

  /** Reports what each connection is doing, and ends the report, which has `reported` lines already. */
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
   * Tells the connections to end, one after another within so many milliseconds, and every connection detached later. Called
   * again, it tells those that have not been told.
   */
  terminateAll(reason: string, within: number): void {
    if (this.#end === undefined) this.#untold = new Set(this.#entries.keys())
    this.#until = this.#world.now() + within
    this.#oneByOne(this.#end === this.#drop ? this.#drop : (id) => this.#terminate(id, reason))
  }

  /** Drops them one after another, in the time that `terminateAll` was given. */
  dropAll(): void {
    if (this.#end === this.#drop) return
    this.#untold = new Set(this.#entries.keys())
    this.#oneByOne(this.#drop)
  }

  /**
   * Calls `end`, which ends all of them at once, at some moment of the time in which `dropAll` would drop them. Otherwise all
   * kids would do so together.
   */
  endTogether(end: () => void): void {
    const within = this.#gapOf(this.count) * this.count
    this.#together ??= this.#world.setTimeout(end, Math.random() * within).unref()
  }

  /** Drops all of them. */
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
      // A timer may be late, and has whole milliseconds.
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
