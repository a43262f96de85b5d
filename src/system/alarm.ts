/** A timer that causes no wakeup once it is stopped. The parent uses one for all its deadlines. */

import { binding } from './binding.js'
import { close, read } from './descriptors.js'
import { throwIfErrno } from './errno.js'
import { hasFacility } from './facilities.js'
import { FdWatcher } from './watch.js'

/**
 * For timeouts that are nearly always cancelled. Clearing the last timeout does not stop Node's
 * underlying timer, so the process wakes anyway. At a few hundred connections per second, that is a
 * fifth of its wakeups. An Alarm is a timerfd, or a normal timeout on a system without one.
 *
 * An Alarm that is set keeps the process alive. Close it when done.
 */
export class Alarm {
  readonly #callback: () => void
  /** Watches the timerfd, if the system has one. */
  readonly #watch: FdWatcher | undefined
  #timeout: NodeJS.Timeout | undefined
  /** The deadline; Infinity while stopped. */
  #deadline = Number.POSITIVE_INFINITY
  #isClosed = false

  /**
   * Calls `callback` once for each deadline that is reached.
   * @throws SystemError (EMFILE)
   */
  constructor(callback: () => void) {
    this.#callback = callback
    if (!hasFacility('timerfd')) return
    const fd = throwIfErrno(binding.timerOpen(), 'opening a timer')
    this.#watch = new FdWatcher(fd, () => this.#onReadable(fd))
  }

  /**
   * Replaces the deadline, given on the `performance.now()` clock. One in the past fires in the
   * next event loop turn. Infinity stops the alarm.
   */
  set(deadline: number): void {
    if (deadline === this.#deadline) return
    this.#deadline = deadline
    const isSet = deadline !== Number.POSITIVE_INFINITY
    const milliseconds = Math.min(deadline - performance.now(), maxDelayMs)
    if (this.#watch === undefined) {
      clearTimeout(this.#timeout)
      if (!isSet) return
      this.#timeout = setTimeout(() => this.#fire(), Math.max(1, Math.ceil(milliseconds)))
      return
    }
    // 0 disarms the timerfd.
    const microseconds = isSet ? Math.max(1, Math.ceil(milliseconds * 1_000)) : 0
    const seconds = Math.floor(microseconds / 1e6)
    const nanoseconds = (microseconds % 1e6) * 1_000
    throwIfErrno(binding.timerSet(this.#watch.fd, seconds, nanoseconds), 'setting a timer')
    this.#watch.start()
  }

  /** Releases the alarm. Idempotent. */
  close(): void {
    clearTimeout(this.#timeout)
    this.#watch?.close()
    if (this.#watch !== undefined && !this.#isClosed) close(this.#watch.fd)
    this.#isClosed = true
    this.#deadline = Number.POSITIVE_INFINITY
  }

  #onReadable(fd: number): void {
    // If the alarm was set again after it expired, there is nothing to read.
    if (read(fd, expirationCountBuffer) > 0 && this.#deadline !== Number.POSITIVE_INFINITY)
      this.#fire()
  }

  #fire(): void {
    this.#deadline = Number.POSITIVE_INFINITY
    this.#callback()
  }
}

/** One year. For a later deadline, the alarm is set again when this expires. */
const maxDelayMs = 31_536_000_000

/** Receives the timerfd's expiration count, which is unused but must be read. */
const expirationCountBuffer = Buffer.alloc(8)
