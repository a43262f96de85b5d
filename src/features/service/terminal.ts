/** Distinguishes signals caused by the terminal from signals that someone sent. */

import { closeSync, constants, openSync } from 'node:fs'
import { isatty } from 'node:tty'
import { statOf } from '../../system/processes/stat.js'
import { isHangUp } from './meaning.js'

/** How often to check whether the terminal still exists. */
const lookEvery = 1_000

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
 * Whether this process is in its terminal's foreground group, so that a signal may have been typed.
 * False if unknown.
 */
export function isInForeground(): boolean {
  const stat = statOf('self')
  return stat !== undefined && stat.group === stat.foreground
}

/**
 * Watches the terminal that this process was started on. There is none if no standard descriptor is
 * a TTY, as with `nohup`, or if the process has its own session, as with `setsid`.
 */
export class Terminal {
  readonly #hangsUp: () => void
  #looking: NodeJS.Timeout | undefined
  #goneAt: number | undefined
  #hupAt: number | undefined

  /**
   * Create this at startup. `onHangup` is called if the terminal closes just after a SIGHUP, which
   * was then a hangup.
   */
  constructor(hangsUp: () => void) {
    this.#hangsUp = hangsUp
    if (![0, 1, 2].some((fd) => isatty(fd)) || !hasTerminal()) return
    this.#looking = setInterval(() => this.#look(), lookEvery).unref()
  }

  /**
   * Records a SIGHUP. Returns the milliseconds since the terminal closed; undefined if it is still
   * open or there is none.
   */
  heard(): number | undefined {
    const now = performance.now()
    this.#look()
    this.#hupAt = now
    return this.#goneAt === undefined ? undefined : Math.max(0, now - this.#goneAt)
  }

  close(): void {
    clearInterval(this.#looking)
    this.#looking = undefined
  }

  #look(): void {
    if (this.#looking === undefined || hasTerminal()) return
    this.close()
    this.#goneAt = performance.now()
    if (this.#hupAt !== undefined && isHangUp(this.#goneAt - this.#hupAt)) this.#hangsUp()
  }
}
