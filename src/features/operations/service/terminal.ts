/** Distinguishes signals caused by the terminal from signals that someone sent. */

import { closeSync, constants, openSync } from 'node:fs'
import { isatty } from 'node:tty'
import { isTerminalHangup } from './signal-actions.js'

/** How often to check whether the terminal still exists. */
const pollIntervalMs = 1_000

/**
 * Whether this process has a controlling terminal. The kernel removes it when the terminal or its
 * session ends.
 */
function hasTerminal(): boolean {
  try {
    closeSync(openSync('/dev/tty', constants.O_RDONLY | constants.O_NONBLOCK | constants.O_NOCTTY))
    return true
  } catch (error) {
    // Other errors, such as EMFILE, say nothing about the terminal.
    return !['ENXIO', 'EIO', 'ENOENT'].includes((error as NodeJS.ErrnoException).code ?? '')
  }
}

/**
 * Watches the terminal that this process was started on. There is none if no standard descriptor is
 * a TTY, as with `nohup`, or if the process has its own session, as with `setsid`.
 */
export class TerminalWatcher {
  readonly #onHangup: () => void
  #pollTimer: NodeJS.Timeout | undefined
  #closedAt: number | undefined
  #lastSighupAt: number | undefined

  /**
   * Create this at startup. `onHangup` is called if the terminal closes just after a SIGHUP, which
   * was then a hangup.
   */
  constructor(onHangup: () => void) {
    this.#onHangup = onHangup
    if (![0, 1, 2].some((fd) => isatty(fd)) || !hasTerminal()) return
    this.#pollTimer = setInterval(() => this.#pollTerminal(), pollIntervalMs).unref()
  }

  /**
   * Records a SIGHUP. Returns the milliseconds since the terminal closed; undefined if it is still
   * open or there is none.
   */
  recordSighup(): number | undefined {
    const now = performance.now()
    this.#pollTerminal()
    this.#lastSighupAt = now
    return this.#closedAt === undefined ? undefined : Math.max(0, now - this.#closedAt)
  }

  close(): void {
    clearInterval(this.#pollTimer)
    this.#pollTimer = undefined
  }

  #pollTerminal(): void {
    if (this.#pollTimer === undefined || hasTerminal()) return
    this.close()
    this.#closedAt = performance.now()
    if (this.#lastSighupAt !== undefined && isTerminalHangup(this.#closedAt - this.#lastSighupAt))
      this.#onHangup()
  }
}
