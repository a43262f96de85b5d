/**
 * Counts events that are too frequent to log one by one, and reports the total at most once per
 * second.
 */

const flushIntervalMs = 1_000

export class ThrottledCounter {
  readonly #report: (count: number) => void
  #count = 0
  #timer: NodeJS.Timeout | undefined

  constructor(report: (count: number) => void) {
    this.#report = report
  }

  add(count: number): void {
    this.#count += count
    // The timer does not keep the process alive, so call `flush` before the log is closed.
    this.#timer ??= setTimeout(() => this.flush(), flushIntervalMs).unref()
  }

  /** Reports the current count immediately. */
  flush(): void {
    clearTimeout(this.#timer)
    this.#timer = undefined
    const count = this.#count
    this.#count = 0
    if (count > 0) this.#report(count)
  }
}
