/**
 * Runs reloads and upgrades one at a time. Requests of the same kind that arrive meanwhile are
 * coalesced.
 */

import { Outcome } from '../kids/outcome.js'

/** A rollback is a kind of reload, but the two are never coalesced. */
type Kind = 'reload' | 'rollback' | 'upgrade'

const isReload = (asked: Asked | undefined): boolean =>
  asked !== undefined && asked.kind !== 'upgrade'

/**
 * Performs a change, and settles when it is done. If `signal` is aborted, it was canceled and must
 * stop.
 */
export type Change = (signal: AbortSignal) => Promise<void>

interface Asked {
  change: Change
  readonly kind: Kind
  readonly end: Outcome
  readonly control: AbortController
}

/** The queue of a server's reloads, rollbacks and upgrades. */
export class Changes {
  #present: Asked | undefined
  /** Whether the current change is a reload whose options are not in effect yet. */
  #reads = false
  /** The queued requests by kind, in order of first request. */
  readonly #waiting = new Map<Kind, Asked>()
  /** Callbacks to run once the options of every requested reload are in effect. */
  #after: (() => void)[] = []

  readonly #onReloadAwaited: () => void

  /** `onReloadAwaited` is called when another change has to wait for a reload. */
  constructor(onReloadAwaited: () => void = () => {}) {
    this.#onReloadAwaited = onReloadAwaited
  }

  /** Whether a change of this kind is running or queued. */
  isAsked(kind: 'reload' | 'upgrade'): boolean {
    const all = [this.#present, ...this.#waiting.values()]
    return all.some((asked) => (kind === 'reload' ? isReload(asked) : asked?.kind === kind))
  }

  /** Whether a change is queued behind the current one. */
  get hasWaiting(): boolean {
    return this.#waiting.size > 0
  }

  /**
   * Queues a change, which starts when all earlier ones are done. Of several queued changes of one
   * kind, only the last is performed, and all callers get its result.
   */
  ask(kind: Kind, change: Change): Promise<void> {
    const waiting = this.#waiting.get(kind)
    if (waiting !== undefined) {
      waiting.change = change
      // Of a reload and a rollback, the one requested last must run last.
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

  /**
   * Calls `action` once the options of every reload requested so far are in effect; immediately if
   * there is none.
   */
  afterReloads(action: () => void): void {
    this.#after.push(action)
    this.#flush()
  }

  /**
   * Marks the current reload's options as in effect. Otherwise that happens when the reload ends.
   */
  inForce(): void {
    this.#reads = false
    this.#flush()
  }

  /** Cancels all reloads, including the current one. Their promises reject with `reason`. */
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
