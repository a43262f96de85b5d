/** Decides whether a server's program runs as a node:cluster primary. */

import type { Options } from '../../../options/registry.js'

/** Whether the first kid is the primary. That needs `messages`, to reach the other kids. */
export function hasPrimary({ serves, clusterPrimary, messages }: Options): boolean {
  return serves.kind === 'app' && clusterPrimary === 'on' && messages === 'on'
}
