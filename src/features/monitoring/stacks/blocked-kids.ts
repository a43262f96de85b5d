/**
 * Selects the kids that seem blocked, so that the parent can take their stacks. Pure; called once
 * per second.
 */

import type { KidNumber } from '../../../core/id-types.js'
import type { KidView } from '../../../core/state-view.js'

const never = Number.POSITIVE_INFINITY

/**
 * A kid normally answers a ping or an order within a millisecond. After this long, it is suspected
 * of being blocked.
 */
const assumeBlockedAfterMs = 500
/**
 * At most this many kids are examined per window. If more block at once, they usually have the same
 * cause.
 */
const maxCapturesPerWindow = 3
const captureWindowMs = 10_000

/** When each kid's last examination began. */
type CaptureTimes = ReadonlyMap<KidNumber, number>

/**
 * Returns the kids to examine now, and the time at which the next one becomes due (Infinity if none
 * does).
 */
export function findPossiblyBlockedKids(
  kids: Iterable<KidView>,
  examinationTimes: CaptureTimes,
  now: number,
  timeScale = 1,
) {
  let budget = maxCapturesPerWindow
  for (const examinedAt of examinationTimes.values())
    if (examinedAt > now - captureWindowMs) budget--
  const dueKids: KidNumber[] = []
  let next = never
  for (const kid of kids) {
    const suspectedAt = assumedBlockedAt(kid, timeScale)
    const examinedAt = examinationTimes.get(kid.number)
    // A kid that has been silent since its last examination is still doing the same thing.
    if (suspectedAt === never || (examinedAt !== undefined && examinedAt > kid.lastStatusAt))
      continue
    if (suspectedAt > now) next = Math.min(next, suspectedAt)
    else if (dueKids.length < budget) dueKids.push(kid.number)
  }
  return { kids: dueKids, next }
}

/**
 * The time from which a kid is suspected: no later than halfway to the timeout that would kill it.
 */
export function assumedBlockedAt(kid: KidView, timeScale = 1): number {
  const { stage, since, lastStatusAt, deadline, ping, order, timeouts, inspectedAt } = kid
  if (stage === 'killed' || inspectedAt !== undefined) return never
  // A kid that is not up gets no pings, so judge by how long it has been silent.
  if (stage !== 'up') return (Math.max(since, lastStatusAt) + deadline) / 2
  const silenceMs = assumeBlockedAfterMs * timeScale
  const byPing =
    ping === undefined
      ? never
      : ping.timeoutStartedAt + Math.min(silenceMs, timeouts.hangTimeoutMs / 2)
  if (order === undefined || order.isStanding || timeouts.mayMissOrderTimeout) return byPing
  return Math.min(byPing, order.timeoutStartedAt + Math.min(silenceMs, timeouts.orderTimeoutMs / 2))
}
