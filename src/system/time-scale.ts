/**
 * The factor on every threshold at which preforkd reacts to a slow machine on its own: a late
 * order, a blocked or paused event loop, a long wait, an overload, a slow start. Timeouts that the
 * user sets are never scaled.
 *
 * It is 1, except in preforkd's own tests, which share a busy machine. It is not an option.
 */

/** Kids inherit the variable. Pure code gets the value through its settings. */
export function readTimeScale(): number {
  const scale = Number(process.env.PREFORKD_TIME_SCALE)
  return Number.isFinite(scale) && scale > 1 ? scale : 1
}
