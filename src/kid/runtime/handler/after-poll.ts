/**
 * Defers a decision about a client until the data that has already arrived has been read. After a
 * blocked event loop, timers fire before that.
 */

/**
 * Runs the callback after the next poll phase of the event loop, which always lies between two
 * immediates.
 */
export function afterNextPollPhase(callback: () => void): void {
  setImmediate(() => setImmediate(callback))
}

/**
 * A timeout for data from a client. Data that arrived in time is read before `onTimeout` runs, and
 * so can still cancel it. Returns the function that cancels it.
 */
export function setReadTimeout(onTimeout: () => void, timeoutMs: number): () => void {
  let isCancelled = false
  const expire = () => {
    if (!isCancelled) onTimeout()
  }
  const timer = Number.isFinite(timeoutMs)
    ? setTimeout(afterNextPollPhase, timeoutMs, expire)
    : undefined
  return () => {
    isCancelled = true
    clearTimeout(timer)
  }
}
