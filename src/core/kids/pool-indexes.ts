/**
 * Assigns kid indexes: 0-based positions in the pool. A successor inherits its predecessor's index.
 */

import { isClusterWorker } from '../units/members.js'
import type { Kid } from './kid-record.js'
import { isExiting } from './kid-states.js'

/**
 * Whether a kid stays in the pool: it is not leaving, not killed, not to be replaced, and no
 * canary or worker. Only kids that stay keep their index to themselves.
 */
export function isPoolMember(kid: Kid): boolean {
  return kid.replaceReason === '' && !isExiting(kid) && !kid.isCanary && !isClusterWorker(kid)
}

/**
 * The lowest index, at least `min`, that is not `reserved` and is used by neither a pool member nor
 * a long canary.
 */
export function lowestFreeIndex(
  kids: Iterable<Kid>,
  min = 0,
  reserved: readonly number[] = [],
): number {
  const takenIndexes = new Set(reserved)
  for (const kid of kids) {
    const isLongCanary = kid.isCanary && kid.index > 0 && !isExiting(kid)
    if (isPoolMember(kid) || isLongCanary) takenIndexes.add(kid.index)
  }
  let index = min
  while (takenIndexes.has(index)) index++
  return index
}
