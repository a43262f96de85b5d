/** How long an app may keep a slot after its client has disconnected. */

/** How long the app may keep working, and how often to check whether it is done. */
export const maxWorkAfterDisconnectMs = 30_000
export const workPollIntervalMs = 10
/**
 * How long an app gets to stop after `connectionTimeout`. Must be under a second, after which the
 * parent kills a kid that has not reported the end.
 */
export const stopGraceMs = 500
/**
 * With one slot, the parent kills the kid right at the timeout. So the slot is released after this
 * share of it.
 */
export const killDeadlineShare = 0.9
