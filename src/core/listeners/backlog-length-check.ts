/** Stops trusting a backlog length that stays 0 while its listener is readable. */

import type { Step } from '../step.js'
import type { ListenerState } from './listener-record.js'

/**
 * A wakeup finds an empty backlog if a late kid or another parent has just taken the connection.
 * That race is not lost this often in a row, but a busy loop gets here within milliseconds.
 */
export const maxEmptyWakeups = 256

/**
 * Counts a wakeup by the listener. A turn that finds connections resets the count. Without this, a
 * system that always reports 0 would serve nobody, and the parent would spin.
 */
export function countListenerWakeup({ effects }: Step, listener: ListenerState): void {
  if (!listener.depthKnown || ++listener.emptyWakeups <= maxEmptyWakeups) return
  listener.depthKnown = false
  effects.push({ type: 'distrustDepth', listener: listener.number })
}
