/**
 * Defers a callback until data that has already arrived has been read. Used before closing idle
 * connections.
 */

/**
 * Runs the callback after the next poll phase of the event loop, which always lies between two
 * immediates.
 */
export function afterNextPoll(callback: () => void): void {
  setImmediate(() => setImmediate(callback))
}
