/**
 * Lets TCP handlers, blocking handlers and programs report how each connection has ended. They have
 * no status codes, so this is all that the status displays and the reload check know of them.
 */

/**
 * - `good`: served without an error.
 * - `failed`: the handler threw or rejected, or the program could not be started.
 * - `neutral`: served, but the kid cannot tell how well.
 * - `abandoned`: the client left, timed out or was refused before it was served, or a drain
 *   aborted its handler.
 */
export type ConnectionOutcome = 'good' | 'failed' | 'neutral' | 'abandoned'

let observer: ((outcome: ConnectionOutcome) => void) | undefined

/** The scoreboard calls this before the first connection. */
export function observeConnectionOutcomes(onOutcome: typeof observer): void {
  observer = onOutcome
}

/** Call this once per connection, and before its end is reported to the parent. */
export function reportConnectionOutcome(outcome: ConnectionOutcome): void {
  observer?.(outcome)
}
