/** Makes reloads and upgrades take turns. While one is under way, all further ones of a kind become one. */

import { Outcome } from '../kids/outcome.js'

/** A rollback is a reload, except that the two never become one. */
type Kind = 'reload' | 'rollback' | 'upgrade'

const isReload = (asked: Asked | undefined): boolean =>
  asked !== undefined && asked.kind !== 'upgrade'

/** Makes a change. Settles when the change has ended. If `signal` is aborted, it was taken back, and must change nothing more. */
export type Change = (signal: AbortSignal) => Promise<void>

interface Asked {
  change: Change
  readonly kind: Kind
  readonly end: Outcome
  readonly control: AbortController
}

/** The changes of one server. */
export class Changes {
  #present: Asked | undefined
  /** Whether the present change is a reload whose options are not in force yet. */
  #reads = false
  /** By kind, in the order of the first request. */
  readonly #waiting = new Map<Kind, Asked>()
  /** What to do once the options of every reload are in force. */
  #after: (() => void)[] = []

  readonly #onReloadAwaited: () => void

  /** `onReloadAwaited` is called when another change has to wait for a reload. */
  constructor(onReloadAwaited: () => void = () => {}) {
    this.#onReloadAwaited = onReloadAwaited
  }

  /** Whether a change of this kind is under way or waits. */
  isAsked(kind: 'reload' | 'upgrade'): boolean {
    const all = [this.#present, ...this.#waiting.values()]
    return all.some((asked) => (kind === 'reload' ? isReload(asked) : asked?.kind === kind))
  }

  /** Whether a change waits for the present one. */
  get hasWaiting(): boolean {
    return this.#waiting.size > 0
  }

  /**
   * Asks for a change. It begins now, or when the earlier ones have ended. If several of a kind wait, only the last one is
   * made, and all callers hear of its end.
   */
  ask(kind: Kind, change: Change): Promise<void> {
    const waiting = this.#waiting.get(kind)
    if (waiting !== undefined) {
      waiting.change = change
      // Of a reload and a rollback, the one that was asked for last must be made last.
      if (isReload(waiting) && this.#waiting.has(kind === 'reload' ? 'rollback' : 'reload')) {
        this.#waiting.delete(kind)
        this.#waiting.set(kind, waiting)
      }
      return waiting.end.promise
    }
    const asked = { change, kind, end: new Outcome(), control: new AbortController() }
    this.#waiting.set(kind, asked)
    this.#next()
    if (this.#waiting.has(kind) && isReload(this.#present)) this.#onReloadAwaited()
    return asked.end.promise
  }

  /** Calls `action` when the options of every reload that was asked for so far are in force; now, if there is none. */
  afterReloads(action: () => void): void {
    this.#after.push(action)
    this.#flush()
  }

  /** The options of the present reload are in force from now on. If this is not called, the end of the reload counts. */
  inForce(): void {
    this.#reads = false
    this.#flush()
  }

  /** Takes back all reloads, including the present one. The callers get `reason`. */
  takeBackReloads(reason: Error): void {
    const waiting = [...this.#waiting.values()].filter(isReload)
    for (const { kind } of waiting) this.#waiting.delete(kind)
    this.#after = []
    if (this.#present !== undefined && isReload(this.#present)) {
      this.#present.control.abort(reason)
      this.#end(this.#present, reason)
    }
    for (const { end } of waiting) end.settle(reason)
  }

  #next(): void {
    const [next] = this.#waiting.values()
    if (this.#present !== undefined || next === undefined) return
    this.#waiting.delete(next.kind)
    this.#present = next
    this.#reads = isReload(next)
    next.change(next.control.signal).then(
      () => this.#end(next),
      (error: Error) => this.#end(next, error),
    )
  }

  #end(asked: Asked, error?: Error): void {
    asked.end.settle(error)
    if (this.#present !== asked) return
    this.#present = undefined
    this.inForce()
    this.#next()
  }

  #flush(): void {
    if (this.#reads || [...this.#waiting.values()].some(isReload)) return
    for (const action of this.#after.splice(0)) action()
  }
}
