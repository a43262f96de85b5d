/**
 * Varies the limits from kid to kid, so that kids that start together are not recycled together.
 */

/**
 * Returns `limit`, varied by up to the fraction `jitter` in either direction. The result depends
 * only on the kid's number, so tests are reproducible.
 */
export function applyJitter(limit: number, jitter: number, kid: number): number {
  if (limit === Number.POSITIVE_INFINITY) return limit
  return Math.max(1, Math.round(limit * (1 + jitter * (2 * hashToUnitInterval(kid) - 1))))
}

/** Maps consecutive numbers to well-spread values from 0 to 1 (Knuth's multiplicative hash). */
function hashToUnitInterval(kid: number): number {
  return ((kid * 2_654_435_761) % 4_294_967_296) / 4_294_967_296
}
