/** Finds out whether Node.js has immediates to run, which no public function tells cheaply. */

// Fake timers may replace the globals later.
const nativeSetImmediate = setImmediate
const nativeClearImmediate = clearImmediate

/**
 * Call this outside the check phase. It also sees immediates that are unref'd. If a release of
 * Node.js links them in another way, the answer is always yes, which costs only time.
 */
export function hasPendingImmediates(): boolean {
  const probe: NodeJS.Immediate & { _idlePrev?: unknown } = nativeSetImmediate(noop)
  const isFirst = probe._idlePrev === null
  nativeClearImmediate(probe)
  return !isFirst
}

function noop(): void {}
