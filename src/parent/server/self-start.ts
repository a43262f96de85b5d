/** Keeps a server from starting itself in its own kids. */

import { isSameFile } from '../../common/directory.js'
import { UsageError } from '../../common/errors.js'
import type { ServeTarget } from '../../options/serve-target.js'
import { getServedFiles } from '../../protocol/served-files.js'

/**
 * A kid may start a server for another file.
 * @throws UsageError
 */
export function assertNotSelfStart(serves: ServeTarget): void {
  if (serves.kind !== 'handler' && serves.kind !== 'app') return
  // An app's path may omit its extension, and then names no file.
  const isOwnFile = (path: string) => path === serves.path || isSameFile(path, serves.path)
  if (!getServedFiles()?.some(isOwnFile)) return
  throw new UsageError(
    `each kid would start this server again, without end: the ${serves.kind} needs a file of its own, which does not call start() or import a file that does`,
  )
}
