/**
 * Runs a module's own SIGTERM listeners after the kid's last connection, as if the signal had
 * arrived then.
 */

import { once } from 'node:events'
import { setTimeout } from 'node:timers/promises'

/** The listeners get this share of stopTimeout, up to the maximum. */
const maxListenerTimeoutMs = 5_000
const stopTimeoutShare = 0.5

/** A shutdown signal, and the kid's own listener for it. */
export interface ShutdownSignal {
  readonly signal: 'SIGTERM' | 'SIGINT'
  readonly kidListener: () => void
}

/** How long the listeners may take. */
export function listenerTimeoutMs(stopTimeout: number): number {
  return Math.min(maxListenerTimeoutMs, stopTimeout * stopTimeoutShare)
}

/** Whether the module or its framework listens for the signal. */
export function hasAppListeners({ signal, kidListener }: ShutdownSignal): boolean {
  return process.listeners(signal).some((listener) => listener !== kidListener)
}

/**
 * Emits the signal to the module's listeners, but not to the kid's own. Settles when they are done:
 * the module signals itself again (NestJS, signal-exit), or its event loop is empty. A listener
 * that exits the process does so immediately.
 */
export async function emitShutdownSignal(shutdown: ShutdownSignal): Promise<void> {
  if (!hasAppListeners(shutdown)) return
  const { signal, kidListener } = shutdown
  // Remove our listener, because libraries such as signal-exit do nothing unless theirs is the only
  // one.
  process.off(signal, kidListener)
  await new Promise<void>((resolve) => {
    // A library may remove the last listener and signal itself to kill the process. But teardown
    // must still run.
    process.on('removeListener', (name) => {
      if (name === signal && process.listenerCount(name) === 0) process.on(name, resolve)
    })
    process.emit(signal, signal)
    process.on(signal, resolve)
    void waitForEmptyLoop().then(() => resolve())
  })
}

/** Settles when nothing keeps the event loop alive. */
export function waitForEmptyLoop(): Promise<unknown> {
  return once(process, 'beforeExit')
}

/** Settles when the listeners are done or have timed out. */
export function withListenerTimeout(
  listenersDone: Promise<unknown>,
  stopTimeout: number,
): Promise<unknown> {
  return Promise.race([
    listenersDone,
    setTimeout(listenerTimeoutMs(stopTimeout), undefined, { ref: false }),
  ])
}
