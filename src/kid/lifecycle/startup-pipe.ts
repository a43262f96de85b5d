/** Reads the secrets that the parent passes to a new kid. */

import { closeSync, readFileSync } from 'node:fs'
import { tryStat } from '../../common/directory.js'

/** Parses the pipe's JSON, and closes it. Call this before any user code runs. */
export function readStartupPipe(fd: number): unknown {
  const text = readFileSync(fd, 'utf8')
  closeSync(fd)
  // Up to Node.js 22, `require` resolves no symlink while the last stat without `bigint` was that
  // of a pipe or socket (nodejs/node#51142), as in readFileSync. `--permission` may deny '/'.
  if (tryStat('/') === undefined) tryStat('.')
  return JSON.parse(text)
}
