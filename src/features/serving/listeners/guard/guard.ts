/**
 * Detects and repairs tampering with the listeners. Kids share them, so one kid's change affects
 * all. Each is checked once per second.
 */

import type { TamperReport } from '../../../../core/events.js'
import { detectTampering, type ListenerSnapshot } from '../../../../core/listeners/tampering.js'
import type { Listener } from '../../../../system/sockets/listeners.js'
import { readListenerState, repairListener } from './system/repair.js'

/** A listener and its expected state. */
interface GuardedListener {
  readonly listener: Listener
  expectedState: ListenerSnapshot
}

interface GuardSettings {
  /** False for servers that accept without orders. Then only a shutdown is repaired. */
  readonly takesOrders: boolean
  /** The `backlog` option, used if the kernel does not report the real value. */
  readonly backlog: number
}

export class ListenerGuard {
  readonly #settings: GuardSettings
  /**
   * Indexed by listener number. A listener that could not be repaired is removed, so that it is
   * reported only once.
   */
  readonly #guardedListeners: GuardedListener[] = []

  /** Create this before any kid has the listeners. */
  constructor(listeners: readonly Listener[], settings: GuardSettings) {
    this.#settings = settings
    for (const [number, listener] of listeners.entries())
      this.recordOpenedListener(number, listener)
  }

  /** Records the expected state of a listener that was opened or reopened. */
  recordOpenedListener(number: number, listener: Listener): void {
    const expectedState = {
      ...readListenerState(listener),
      backlog: effectiveBacklog(listener, this.#settings.backlog),
    }
    this.#guardedListeners[number] = { listener, expectedState }
  }

  /**
   * Checks and repairs each listener for which `isOpen` is true, with a few system calls per
   * listener.
   */
  checkAndRepair(isOpen: (listener: number) => boolean): TamperReport[] {
    const { takesOrders } = this.#settings
    return this.#guardedListeners.flatMap((guarded, number) => {
      if (!isOpen(number)) return []
      const { listener, expectedState } = guarded
      const actual = readListenerState(listener)
      const changes = detectTampering(actual, expectedState, takesOrders)
      if (changes.length === 0) {
        // If the backlog cannot be read, set it again on every check, but only on sockets that we
        // opened.
        const isBacklogUnreadable = takesOrders && actual.backlog < 0 && listener.file !== undefined
        if (isBacklogUnreadable) repairListener(listener, 'backlog', expectedState)
        return []
      }
      const codes = changes.map((change) => repairListener(listener, change, expectedState))
      const code = codes.find((each) => each !== undefined)
      if (code !== undefined) delete this.#guardedListeners[number]
      // The system limit may have dropped since startup. Accept the new value, or it would be
      // reported every second.
      guarded.expectedState = {
        ...expectedState,
        backlog: effectiveBacklog(listener, expectedState.backlog),
      }
      return [{ listener: number, done: changes, code }]
    })
  }
}

/**
 * The effective backlog after the kernel has capped it, or `fallback` if the kernel does not report
 * it.
 */
function effectiveBacklog(listener: Listener, fallback: number): number {
  const { backlog } = readListenerState(listener)
  return backlog < 0 ? fallback : backlog
}
