/** Respects the pid file of a server of release cd861ca, which uses only flock. */

import { fstatSync } from 'node:fs'
import { hasFlock } from '../system/processes/process-info.js'

/** Any reader can take a flock, so it counts only if `pid` has the file open for writing. */
export function hasLegacyLock(fd: number, pid: number): boolean {
  return hasFlock(pid, fstatSync(fd, { bigint: true }).ino)
}
