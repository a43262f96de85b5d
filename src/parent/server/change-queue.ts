/**
 * Runs reloads and upgrades one at a time. Requests of the same kind that arrive meanwhile are
 * coalesced.
 */

import { Deferred } from '../kids/deferred.js'

/** A rollback is a kind of reload, but the two are never coalesced. */
type ChangeKind = 'reload' | 'rollback' | 'upgrade'

const isReload = (request: ChangeRequest | undefined): boolean =>
  request !== undefined && request.kind !== 'upgrade'

/**
 * Performs a change, and settles when it is done. If `signal` is aborted, it was canceled and must
 * stop.
 */
export type Change = (signal: AbortSignal) => Promise<void>

interface ChangeRequest {
  change: Change
  readonly kind: ChangeKind
  readonly done: Deferred
  readonly controller: AbortController
}

/** The queue of a server's reloads, rollbacks and upgrades. */
export class ChangeQueue {
  #current: ChangeRequest | undefined
  /** Whether the current change is a reload whose options are not in effect yet. */
  #isLoadingOptions = false
  /** The queued requests by kind, in order of first request. */
  readonly #waiting = new Map<ChangeKind, ChangeRequest>()
  /** Callbacks to run once the options of every requested reload are in effect. */
  #afterReloadCallbacks: (() => void)[] = []

  readonly #onReloadAwaited: () => void

  /** `onReloadAwaited` is called when another change has to wait for a reload. */
  constructor(onReloadAwaited: () => void = () => {}) {
    this.#onReloadAwaited = onReloadAwaited
  }

  /** Whether a change of this kind is running or queued. */
  isPending(kind: 'reload' | 'upgrade'): boolean {
    const all = [this.#current, ...this.#waiting.values()]
    return all.some((request) => (kind === 'reload' ? isReload(request) : request?.kind === kind))
  }

  /** Whether a change is queued behind the current one. */
  get hasWaiting(): boolean {
    return this.#waiting.size > 0
  }

  /**
   * Queues a change, which starts when all earlier ones are done. Of several queued changes of one
   * kind, only the last is performed, and all callers get its result.
   */
  enqueue(kind: ChangeKind, change: Change): Promise<void> {
    const waiting = this.#waiting.get(kind)
    if (waiting !== undefined) {
      waiting.change = change
      // Of a reload and a rollback, the one requested last must run last.
      if (isReload(waiting) && this.#waiting.has(kind === 'reload' ? 'rollback' : 'reload')) {
        this.#waiting.delete(kind)
        this.#waiting.set(kind, waiting)
      }
      return waiting.done.promise
    }
    const request = { change, kind, done: new Deferred(), controller: new AbortController() }
    this.#waiting.set(kind, request)
    this.#next()
    if (this.#waiting.has(kind) && isReload(this.#current)) this.#onReloadAwaited()
    return request.done.promise
  }

  /**
   * Calls `action` once the options of every reload requested so far are in effect; immediately if
   * there is none.
   */
  afterReloads(action: () => void): void {
    this.#afterReloadCallbacks.push(action)
    this.#flush()
  }

  /**
   * Marks the current reload's options as in effect. Otherwise that happens when the reload ends.
   */
  markOptionsApplied(): void {
    this.#isLoadingOptions = false
    this.#flush()
  }

  /** Cancels all reloads, including the current one. Their promises reject with `reason`. */
  cancelReloads(reason: Error): void {
    const waiting = [...this.#waiting.values()].filter(isReload)
    for (const { kind } of waiting) this.#waiting.delete(kind)
    this.#afterReloadCallbacks = []
    if (this.#current !== undefined && isReload(this.#current)) {
      this.#current.controller.abort(reason)
      this.#end(this.#current, reason)
    }
    for (const { done } of waiting) done.settle(reason)
  }

  #next(): void {
    const [next] = this.#waiting.values()
    if (this.#current !== undefined || next === undefined) return
    this.#waiting.delete(next.kind)
    this.#current = next
    this.#isLoadingOptions = isReload(next)
    next.change(next.controller.signal).then(
      () => this.#end(next),
      (error: Error) => this.#end(next, error),
    )
  }

  #end(request: ChangeRequest, error?: Error): void {
    request.done.settle(error)
    if (this.#current !== request) return
    this.#current = undefined
    this.markOptionsApplied()
    this.#next()
  }

  #flush(): void {
    if (this.#isLoadingOptions || [...this.#waiting.values()].some(isReload)) return
    for (const action of this.#afterReloadCallbacks.splice(0)) action()
  }
}
