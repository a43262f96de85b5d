/** The index of a kid: its number among the kids that stay, from 0. A kid's successor takes it over. */

import { isWorker } from '../units/members.js'
import type { Kid } from './kid-record.js'
import { isGoing } from './kid-states.js'

/**
 * Whether a kid stays in the pool: it is not leaving, not killed, not to be replaced, and no
 * canary or worker. Only kids that stay keep their index to themselves.
 */
export function stays(kid: Kid): boolean {
  return kid.outgoing === '' && !isGoing(kid) && !kid.isCanary && !isWorker(kid)
}

/** The lowest index, from `min` on, that neither a staying kid nor a long canary has. */
export function lowestFreeIndex(kids: Iterable<Kid>, min = 0): number {
  const taken = new Set<number>()
  for (const kid of kids) {
    const isLongCanary = kid.isCanary && kid.index > 0 && !isGoing(kid)
    if (stays(kid) || isLongCanary) taken.add(kid.index)
  }
  let index = min
  while (taken.has(index)) index++
  return index
}
