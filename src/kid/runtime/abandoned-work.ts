/**
 * Times the work that an app continues after its client has disconnected. Such work keeps its slot.
 * Protocols only report whether the app is still working, and have no timers of their own for it.
 */

/**
 * How long an app gets to stop once it knows that it should. Must be under a second: that long
 * after `connectionTimeout`, the parent kills a kid that has not reported the end.
 */
export const stopGraceMs = 500
/** Work that lasts this long after the disconnect counts as leaked. */
export const leakTimeoutMs = 30_000

/** A protocol's view of the app's work for one client. */
export interface AppTask {
  /** `isGraceOver`: the client disconnected at least `stopGraceMs` ago. */
  isAppWorking(isGraceOver: boolean): boolean
  /** Called if the app is still working at the leak timeout. */
  onLeak(): void
}

interface Timers {
  setTimeout(callback: () => void, delayMs: number): { unref(): object }
  clearTimeout(timer: object | undefined): void
}

interface AbandonedWorkOptions {
  /** Called once, when the work no longer keeps its slot. */
  readonly onEnd?: () => void
  /** Replaces `leakTimeoutMs`. */
  readonly timeoutMs?: number
  readonly timers?: Timers
}

export class AbandonedWork {
  /** Whether the app has finished, or its time is up. */
  hasEnded = false
  readonly #task: AppTask
  readonly #onEnd: (() => void) | undefined
  readonly #timers: Timers
  readonly #pendingTimers: object[] = []
  #isGraceOver = false

  /** Create this when the client disconnects. */
  constructor(task: AppTask, options: AbandonedWorkOptions = {}) {
    const { onEnd, timeoutMs = leakTimeoutMs, timers = globalThis as Timers } = options
    this.#task = task
    this.#onEnd = onEnd
    this.#timers = timers
    this.#scheduleTimer(stopGraceMs, () => {
      this.#isGraceOver = true
      this.checkIfFinished()
    })
    this.#scheduleTimer(timeoutMs, () => {
      if (task.isAppWorking(true)) task.onLeak()
      this.#end()
    })
  }

  /** Ends the wait if the app has finished. Call it whenever that may have happened. */
  checkIfFinished(): void {
    if (this.#task.isAppWorking(this.#isGraceOver)) return
    for (const timer of this.#pendingTimers.splice(0)) this.#timers.clearTimeout(timer)
    this.#end()
  }

  /** Ends the wait within `delayMs` at the latest. A leak is still reported at its timeout. */
  endWithin(delayMs: number): void {
    if (!this.hasEnded) this.#scheduleTimer(delayMs, () => this.#end())
  }

  #scheduleTimer(delayMs: number, callback: () => void): void {
    this.#pendingTimers.push(this.#timers.setTimeout(callback, delayMs).unref())
  }

  #end(): void {
    if (this.hasEnded) return
    this.hasEnded = true
    this.#onEnd?.()
  }
}
