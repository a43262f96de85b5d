/**
 * Tracks which sockets and child processes an app has unref'd, because they have no `hasRef()`.
 */

const unreferencedHandles = new WeakSet<object>()

/** Wraps `ref()` and `unref()` of an object, or of a prototype. */
export function trackRefCalls(target: Record<'ref' | 'unref', () => unknown>): void {
  const { ref, unref } = target
  target.ref = function () {
    unreferencedHandles.delete(this)
    return ref.call(this)
  }
  target.unref = function () {
    unreferencedHandles.add(this)
    return unref.call(this)
  }
}

/** Whether the object would not keep plain `node` alive. */
export function isUnreferenced(handle: object): boolean {
  return unreferencedHandles.has(handle)
}
