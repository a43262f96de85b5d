/**
 * Runs reloads and upgrades one at a time. Requests of the same kind that arrive meanwhile are
 * coalesced.
 */

import { Deferred } from '../kids/deferred.js'

/** A rollback is a kind of reload, but the two are never coalesced. */
export type ChangeKind = 'reload' | 'rollback' | 'upgrade'

const isReload = (request: ChangeRequest | undefined): boolean =>
  request !== undefined && request.kind !== 'upgrade'

/**
 * Performs a change, and settles when it is done. If `signal` is aborted, it was canceled and must
 * stop.
 */
type PerformChange<Result = unknown> = (signal: AbortSignal) => Promise<Result>

interface ChangeRequest {
  change: PerformChange
  readonly kind: ChangeKind
  readonly done: Deferred<unknown>
  readonly controller: AbortController
  /** Whether no earlier change may hold it up by a wait that is optional. */
  isUrgent: boolean
}

/** The queue of a server's reloads, rollbacks and upgrades. */
export class ChangeQueue {
  #currentRequest: ChangeRequest | undefined
  /** Whether the current change is a reload whose options are not in effect yet. */
  #isLoadingOptions = false
  /** The queued requests by kind, in order of first request. */
  readonly #queuedRequests = new Map<ChangeKind, ChangeRequest>()
  /** Callbacks to run once the options of every requested reload are in effect. */
  #afterReloadCallbacks: (() => void)[] = []
  /** Set by `close`. */
  #createRefusal: ((kind: ChangeKind) => Error) | undefined

  readonly #onChangeQueuedBehindReload: () => void
  readonly #onChangeEnded: () => void
  readonly #onUrgentChangeWaits: () => void

  /**
   * `onChangeQueuedBehindReload` is called when another change has to wait for a reload, and
   * `onChangeEnded` after each change, before the next one starts. `onUrgentChangeWaits` is called
   * when an urgent change is queued behind another, and after each change that it has waited for.
   */
  constructor(
    onChangeQueuedBehindReload: () => void = () => {},
    onChangeEnded: () => void = () => {},
    onUrgentChangeWaits: () => void = () => {},
  ) {
    this.#onUrgentChangeWaits = onUrgentChangeWaits
    this.#onChangeEnded = onChangeEnded
    this.#onChangeQueuedBehindReload = onChangeQueuedBehindReload
  }

  /** The kind of the change in progress. */
  get currentKind(): ChangeKind | undefined {
    return this.#currentRequest?.kind
  }

  /** Whether a change of this kind is running or queued. */
  isPending(kind: 'reload' | 'upgrade'): boolean {
    const allRequests = [this.#currentRequest, ...this.#queuedRequests.values()]
    return allRequests.some((request) =>
      kind === 'reload' ? isReload(request) : request?.kind === kind,
    )
  }

  /** Whether a change is queued behind the current one. */
  get hasQueuedChange(): boolean {
    return this.#queuedRequests.size > 0
  }

  /** Whether an upgrade is the next change. */
  get isUpgradeNext(): boolean {
    const [next] = this.#queuedRequests.keys()
    return next === 'upgrade'
  }

  /**
   * Queues a change, which starts when all earlier ones are done. Of several queued changes of one
   * kind, only the last is performed, and all callers get its result.
   */
  enqueue<Result>(
    kind: ChangeKind,
    change: PerformChange<Result>,
    { isUrgent = false } = {},
  ): Promise<Result> {
    if (this.#createRefusal !== undefined) return Promise.reject(this.#createRefusal(kind))
    if (isUrgent && this.#currentRequest !== undefined) this.#onUrgentChangeWaits()
    const queuedRequest = this.#queuedRequests.get(kind)
    if (queuedRequest !== undefined) {
      queuedRequest.change = change
      queuedRequest.isUrgent ||= isUrgent
      // Of a reload and a rollback, the one requested last must run last.
      if (
        isReload(queuedRequest) &&
        this.#queuedRequests.has(kind === 'reload' ? 'rollback' : 'reload')
      ) {
        this.#queuedRequests.delete(kind)
        this.#queuedRequests.set(kind, queuedRequest)
      }
      return queuedRequest.done.promise as Promise<Result>
    }
    const request = {
      change,
      kind,
      done: new Deferred<unknown>(),
      controller: new AbortController(),
      isUrgent,
    }
    this.#queuedRequests.set(kind, request)
    this.#startNextRequest()
    if (this.#queuedRequests.has(kind) && isReload(this.#currentRequest))
      this.#onChangeQueuedBehindReload()
    return request.done.promise as Promise<Result>
  }

  /**
   * Calls `action` once the options of every reload requested so far are in effect; immediately if
   * there is none.
   */
  runAfterQueuedReloads(action: () => void): void {
    this.#afterReloadCallbacks.push(action)
    this.#runAfterReloadCallbacks()
  }

  /**
   * Marks the current reload's options as in effect. Otherwise that happens when the reload ends.
   */
  markOptionsApplied(): void {
    this.#isLoadingOptions = false
    this.#runAfterReloadCallbacks()
  }

  /** Rejects the queued change of this kind, so that the next one is not coalesced with it. */
  rejectQueued(kind: ChangeKind, reason: Error): void {
    this.#queuedRequests.get(kind)?.done.settle(reason)
    this.#queuedRequests.delete(kind)
  }

  /** Rejects all queued changes and all later ones. The current change goes on. */
  close(createRefusal: (kind: ChangeKind) => Error): void {
    this.#createRefusal = createRefusal
    for (const kind of this.#queuedRequests.keys()) this.rejectQueued(kind, createRefusal(kind))
  }

  /** Cancels all reloads, including the current one. Their promises reject with `reason`. */
  cancelReloads(reason: Error): void {
    const queuedReloads = [...this.#queuedRequests.values()].filter(isReload)
    for (const { kind } of queuedReloads) this.#queuedRequests.delete(kind)
    this.#afterReloadCallbacks = []
    if (this.#currentRequest !== undefined && isReload(this.#currentRequest)) {
      this.#currentRequest.controller.abort(reason)
      this.#settleRequest(this.#currentRequest, reason)
    }
    for (const { done } of queuedReloads) done.settle(reason)
  }

  #startNextRequest(): void {
    const [next] = this.#queuedRequests.values()
    if (this.#currentRequest !== undefined || next === undefined) return
    this.#queuedRequests.delete(next.kind)
    this.#currentRequest = next
    this.#isLoadingOptions = isReload(next)
    next.change(next.controller.signal).then(
      (result) => this.#settleRequest(next, undefined, result),
      (error: Error) => this.#settleRequest(next, error),
    )
  }

  #settleRequest(request: ChangeRequest, error?: Error, result?: unknown): void {
    request.done.settle(error, result)
    if (this.#currentRequest !== request) return
    this.#currentRequest = undefined
    this.#onChangeEnded()
    if ([...this.#queuedRequests.values()].some(({ isUrgent }) => isUrgent))
      this.#onUrgentChangeWaits()
    this.markOptionsApplied()
    this.#startNextRequest()
  }

  #runAfterReloadCallbacks(): void {
    if (this.#isLoadingOptions || [...this.#queuedRequests.values()].some(isReload)) return
    for (const action of this.#afterReloadCallbacks.splice(0)) action()
  }
}
