/**
 * Warns if kids that run as another user could replace files that a privileged parent runs or
 * reads.
 */

import { statSync } from 'node:fs'
import type { Options } from '../../options/registry.js'
import { mayWrite, openTo } from '../../parent/server/kids-places.js'
import { identityOf } from '../../system/processes/identity.js'

/** Returns a startup warning if the kids' user could replace any of `programs`. */
export function kidsPlacesWarning(
  options: Options,
  programs: readonly string[],
): string | undefined {
  const identity = identityOf(options)
  if (identity?.changes !== true) return undefined
  for (const path of programs) {
    const stats = statSync(path, { throwIfNoEntry: false })
    const isOwn = stats !== undefined && mayWrite(stats, identity)
    const by = isOwn ? path : openTo(path, identity)
    if (by === undefined) continue
    return `kids could become root: their user ${JSON.stringify(options.user)} can write to ${by}, and the parent relies on ${path}`
  }
  return undefined
}
