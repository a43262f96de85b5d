/** Compares kids by load, to choose one for an order, for retirement or for replacement. */

import type { Kid } from './kid-record.js'

/**
 * Compares the load of two kids: first by active connections, then by detached ones (such as
 * WebSockets), then by idle keep-alive connections.
 */
export function compareLoad(a: Kid, b: Kid): number {
  return (
    a.held - b.held ||
    a.detached - b.detached ||
    (a.parked === b.parked ? 0 : parkedCountBucket(a.parked) - parkedCountBucket(b.parked))
  )
}

/**
 * Buckets the number of parked connections in steps of about 20%. So no kid collects them all, yet
 * a difference of one does not send the next client to a cold kid.
 */
function parkedCountBucket(parkedCount: number): number {
  return parkedCount === 0 ? 0 : 1 + Math.floor(Math.log2(parkedCount) * 4)
}
