/**
 * Detects changed files in a directory by polling, where inotify is unavailable or misses changes.
 */

import { readdirSync, statfsSync, statSync } from 'node:fs'
import { join } from 'node:path'

const lookEvery = 1_000

/**
 * The statfs(2) types of file systems on which inotify misses remote changes: NFS, SMB, CIFS, SMB2,
 * 9P, FUSE.
 */
const remote = [0x6969, 0x517b, 0xff534d42, 0xfe534d42, 0x01021997, 0x65735546]

/** Whether a directory is on a network or FUSE file system. */
export function isRemote(directory: string): boolean {
  // Some types are reported as negative numbers.
  return remote.includes(statfsSync(directory).type >>> 0)
}

/**
 * Calls `onChange` with the name of each file that is created, changed or deleted, until closed.
 * `pollNow` does not wait for the interval.
 */
export function poll(directory: string, changed: (name: string) => void) {
  let before = filesIn(directory)
  const look = () => {
    const now = filesIn(directory)
    for (const name of new Set([...before.keys(), ...now.keys()])) {
      if (before.get(name) !== now.get(name)) changed(name)
    }
    before = now
  }
  const timer = setInterval(look, lookEvery).unref()
  return { look, close: () => clearInterval(timer) }
}

/** A directory's entries, each with a string that changes when the file does. */
function filesIn(directory: string): ReadonlyMap<string, string> {
  const files = new Map<string, string>()
  try {
    for (const name of readdirSync(directory)) {
      const found = statSync(join(directory, name), { throwIfNoEntry: false })
      // Ignore a subdirectory's mtime, which changes with its contents. Those are polled
      // separately.
      const version = found?.isDirectory() ? [] : [found?.mtimeMs, found?.size]
      files.set(name, [found?.ino, ...version].join(' '))
    }
  } catch {
    // The directory is gone, but it may come back.
  }
  return files
}
