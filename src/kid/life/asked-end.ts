/**
 * Runs a module's own SIGTERM listeners after the kid's last connection, as if the signal had
 * arrived then.
 */

import { once } from 'node:events'
import { setTimeout } from 'node:timers/promises'

/** The listeners get this share of stopTimeout, up to the maximum. */
const longest = 5_000
const part = 0.5

/** A shutdown signal, and the kid's own listener for it. */
export interface Ending {
  readonly signal: 'SIGTERM' | 'SIGINT'
  readonly ours: () => void
}

/** How long the listeners may take. */
export function timeToEnd(stopTimeout: number): number {
  return Math.min(longest, stopTimeout * part)
}

/** Whether the module or its framework listens for the signal. */
export function hasListeners({ signal, ours }: Ending): boolean {
  return process.listeners(signal).some((listener) => listener !== ours)
}

/**
 * Emits the signal to the module's listeners, but not to the kid's own. Settles when they are done:
 * the module signals itself again (NestJS, signal-exit), or its event loop is empty. A listener
 * that exits the process does so immediately.
 */
export async function endAsAsked(ending: Ending): Promise<void> {
  if (!hasListeners(ending)) return
  const { signal, ours } = ending
  // Remove our listener, because libraries such as signal-exit do nothing unless theirs is the only
  // one.
  process.off(signal, ours)
  await new Promise<void>((resolve) => {
    // A library may remove the last listener and signal itself to kill the process. But teardown
    // must still run.
    process.on('removeListener', (name) => {
      if (name === signal && process.listenerCount(name) === 0) process.on(name, resolve)
    })
    process.emit(signal, signal)
    process.on(signal, resolve)
    void untilIdle().then(() => resolve())
  })
}

/** Settles when nothing keeps the event loop alive. */
export function untilIdle(): Promise<unknown> {
  return once(process, 'beforeExit')
}

/** Settles when the listeners are done or have timed out. */
export function allowTime(asked: Promise<unknown>, stopTimeout: number): Promise<unknown> {
  return Promise.race([asked, setTimeout(timeToEnd(stopTimeout), undefined, { ref: false })])
}
