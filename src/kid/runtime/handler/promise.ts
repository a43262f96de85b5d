/** Detects whether a handler or an app returned a promise. */

/** True for any thenable, as with `await`. */
export function isPromise(value: unknown): value is PromiseLike<unknown> {
  return typeof (value as { then?: unknown } | null | undefined)?.then === 'function'
}
