/**
 * Warns if kids that run as another user could replace files that a privileged parent runs or
 * reads.
 */

import { statSync } from 'node:fs'
import type { Options } from '../../options/registry.js'
import { canWrite, findWritableAncestor } from '../../parent/server/writable-paths.js'
import { identityOf } from '../../system/processes/identity.js'

/** Returns a startup warning if the kids' user could replace any of `programs`. */
export function writablePathsWarning(
  options: Options,
  programs: readonly string[],
): string | undefined {
  const identity = identityOf(options)
  if (identity?.changes !== true) return undefined
  for (const path of programs) {
    const stats = statSync(path, { throwIfNoEntry: false })
    const isWritable = stats !== undefined && canWrite(stats, identity)
    const writablePath = isWritable ? path : findWritableAncestor(path, identity)
    if (writablePath === undefined) continue
    return `kids could become root: their user ${JSON.stringify(options.user)} can write to ${writablePath}, and the parent relies on ${path}`
  }
  return undefined
}
