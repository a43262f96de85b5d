/**
 * Detects and repairs tampering with the listeners. Kids share them, so one kid's change affects
 * all. Each is checked once per second.
 */

import type { Meddled } from '../../core/events.js'
import { type ListenerLook, meddlingsWith } from '../../core/listeners/meddling.js'
import type { Listener } from '../../system/sockets/listeners.js'
import { lookAt, mend } from './system/mending.js'

/** A listener and its expected state. */
interface Guarded {
  readonly listener: Listener
  wanted: ListenerLook
}

interface Settings {
  /** False for servers that accept without orders. Then only a shutdown is repaired. */
  readonly commanded: boolean
  /** The `backlog` option, used if the kernel does not report the real value. */
  readonly backlog: number
}

export class Guard {
  readonly #settings: Settings
  /**
   * Indexed by listener number. A listener that could not be repaired is removed, so that it is
   * reported only once.
   */
  readonly #guarded: Guarded[] = []

  /** Create this before any kid has the listeners. */
  constructor(listeners: readonly Listener[], settings: Settings) {
    this.#settings = settings
    for (const [number, listener] of listeners.entries()) this.opened(number, listener)
  }

  /** Records the expected state of a listener that was opened or reopened. */
  opened(number: number, listener: Listener): void {
    const wanted = { ...lookAt(listener), backlog: backlogOf(listener, this.#settings.backlog) }
    this.#guarded[number] = { listener, wanted }
  }

  /**
   * Checks and repairs each listener for which `isOpen` is true, with a few system calls per
   * listener.
   */
  look(open: (listener: number) => boolean): Meddled[] {
    const { commanded } = this.#settings
    return this.#guarded.flatMap((guarded, number) => {
      if (!open(number)) return []
      const { listener, wanted } = guarded
      const found = lookAt(listener)
      const done = meddlingsWith(found, wanted, commanded)
      if (done.length === 0) {
        // If the backlog cannot be read, set it again on every check, but only on sockets that we
        // opened.
        const unseen = commanded && found.backlog < 0 && listener.file !== undefined
        if (unseen) mend(listener, 'backlog', wanted)
        return []
      }
      const codes = done.map((one) => mend(listener, one, wanted))
      const code = codes.find((each) => each !== undefined)
      if (code !== undefined) delete this.#guarded[number]
      // The system limit may have dropped since startup. Accept the new value, or it would be
      // reported every second.
      guarded.wanted = { ...wanted, backlog: backlogOf(listener, wanted.backlog) }
      return [{ listener: number, done, code }]
    })
  }
}

/**
 * The effective backlog after the kernel has capped it, or `fallback` if the kernel does not report
 * it.
 */
function backlogOf(listener: Listener, otherwise: number): number {
  const { backlog } = lookAt(listener)
  return backlog < 0 ? otherwise : backlog
}
