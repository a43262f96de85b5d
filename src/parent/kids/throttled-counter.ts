/**
 * Counts events that are too frequent to log one by one, and reports the total at most once per
 * second.
 */

const flushIntervalMs = 1_000

export class ThrottledCounter {
  readonly #reportCount: (count: number) => void
  #count = 0
  #flushTimer: NodeJS.Timeout | undefined

  constructor(reportCount: (count: number) => void) {
    this.#reportCount = reportCount
  }

  add(count: number): void {
    this.#count += count
    // The timer does not keep the process alive, so call `flush` before the log is closed.
    this.#flushTimer ??= setTimeout(() => this.flush(), flushIntervalMs).unref()
  }

  /** Reports the current count immediately. */
  flush(): void {
    clearTimeout(this.#flushTimer)
    this.#flushTimer = undefined
    const count = this.#count
    this.#count = 0
    if (count > 0) this.#reportCount(count)
  }
}
