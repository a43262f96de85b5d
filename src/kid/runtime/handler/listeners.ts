/**
 * Access to an app's listeners that also works if a library has patched EventEmitter. zone.js stores
 * a wrapper for each listener, disables it for good on removal, and lists only its own.
 */

/** Node.js uses `listener` to find the original function in `listeners()` and `off()`. */
export type StoredListener = ((...args: never[]) => unknown) & { readonly listener?: unknown }

type ListenerTable = Record<string, StoredListener | StoredListener[] | undefined>

/** Replaces each listener of an event in place, without removing or adding any. */
export function replaceListeners(
  emitter: NodeJS.EventEmitter,
  event: string,
  replace: (listener: StoredListener) => StoredListener,
): void {
  const table = (emitter as unknown as { _events: ListenerTable })._events
  const stored = table[event]
  if (typeof stored === 'function') table[event] = replace(stored)
  else stored?.splice(0, stored.length, ...stored.map(replace))
}

/** The listeners of an event and their wrappers. Search it, but count with `listenerCount()`. */
export function findListeners(emitter: NodeJS.EventEmitter, event: string): Set<unknown> {
  return new Set([...emitter.listeners(event), ...emitter.rawListeners(event)])
}
