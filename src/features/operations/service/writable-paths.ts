/**
 * Warns if kids that run as another user could replace files that a privileged parent runs or
 * reads.
 */

import type { Options } from '../../../options/registry.js'
import { identityOf } from '../../../system/processes/identity.js'
import { findWritablePath } from '../../../system/processes/write-access.js'

/**
 * Returns a startup warning if the kids' user could replace any of `paths`, or create any of
 * `missingPaths`, which are optional files.
 */
export function writablePathsWarning(
  options: Options,
  paths: readonly string[],
  missingPaths: readonly string[] = [],
): string | undefined {
  const identity = identityOf(options)
  if (identity?.differsFromParent !== true) return undefined
  for (const path of [...paths, ...missingPaths]) {
    const writablePath = findWritablePath(path, identity)
    if (writablePath === undefined) continue
    const risk = paths.includes(path)
      ? `the parent relies on ${path}`
      : `the next start would load ${path} if they created it`
    return `kids could become root: their user ${JSON.stringify(options.user)} can write to ${writablePath}, and ${risk}`
  }
  return undefined
}
