/**
 * The kid states that users see. They are derived from the kid's record: see docs/dev/design.md.
 */

import type { KidView } from '../state-view.js'
import { isFull } from './kid-record.js'

/** A kid's state as shown to users. A kid with several slots is idle while one of them is free. */
export type KidState =
  | 'pending' // spawned, but not up yet
  | 'idle' // may be ordered: it has a free slot and no open order
  | 'ordered' // has an order, and the listener waits for the answer
  | 'late' // has not answered its order in time, or its event loop is blocked
  | 'busy' // every slot is taken
  | 'booked' // has a standing order for its next free slots
  | 'leaving' // takes no more orders, and finishes its connections
  | 'killed' // SIGKILL was sent, not reaped yet
  | 'gone' // reaped

/** Derives a kid's state from its record. A kid that is gone has no record. */
export function getKidState(kid: KidView): Exclude<KidState, 'gone'> {
  const { stage, order } = kid
  if (stage !== 'up') return stage
  if (isBlocked(kid)) return 'late'
  if (order === undefined) return isFull(kid) ? 'busy' : 'idle'
  if (order.isStanding) return 'booked'
  return order.isLate ? 'late' : 'ordered'
}

/** Whether a kid may be ordered. */
export function isIdle(kid: KidView): boolean {
  return getKidState(kid) === 'idle'
}

/** Whether a kid's event loop is blocked, or paused by an inspection. */
export function isBlocked({ ping, inspectedAt }: KidView): boolean {
  return ping?.isLate === true || inspectedAt !== undefined
}

/** Whether a kid is leaving or killed. It takes no more orders. */
export function isExiting({ stage }: KidView): boolean {
  return stage === 'leaving' || stage === 'killed'
}
