/** Decides whether a server's app runs as a node:cluster primary. */

import type { Options } from '../../../../options/registry.js'

/** Whether the first kid is the primary. That needs `messages`, to reach the other kids. */
export function emulatesClusterPrimary({ serves, clusterPrimary, messages }: Options): boolean {
  return serves.kind === 'app' && clusterPrimary === 'on' && messages === 'on'
}
