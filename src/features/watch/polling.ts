/**
 * Detects changed files in a directory by polling, where inotify is unavailable or misses changes.
 */

import { readdirSync, statfsSync, statSync } from 'node:fs'
import { join } from 'node:path'

const pollIntervalMs = 1_000

/**
 * The statfs(2) types of file systems on which inotify misses remote changes: NFS, SMB, CIFS, SMB2,
 * 9P, FUSE.
 */
const remoteFsTypes = [0x6969, 0x517b, 0xff534d42, 0xfe534d42, 0x01021997, 0x65735546]

/** Whether a directory is on a network or FUSE file system. */
export function isRemote(directory: string): boolean {
  // Some types are reported as negative numbers.
  return remoteFsTypes.includes(statfsSync(directory).type >>> 0)
}

/**
 * Calls `onChange` with the name of each file that is created, changed or deleted, until closed.
 * `pollNow` does not wait for the interval.
 */
export function pollDirectory(directory: string, onChange: (name: string) => void) {
  let previous = snapshotDirectory(directory)
  const pollNow = () => {
    const current = snapshotDirectory(directory)
    for (const name of new Set([...previous.keys(), ...current.keys()])) {
      if (previous.get(name) !== current.get(name)) onChange(name)
    }
    previous = current
  }
  const timer = setInterval(pollNow, pollIntervalMs).unref()
  return { pollNow, close: () => clearInterval(timer) }
}

/** A directory's entries, each with a string that changes when the file does. */
function snapshotDirectory(directory: string): ReadonlyMap<string, string> {
  const files = new Map<string, string>()
  try {
    for (const name of readdirSync(directory)) {
      const stats = statSync(join(directory, name), { throwIfNoEntry: false })
      // Ignore a subdirectory's mtime, which changes with its contents. Those are polled
      // separately.
      const version = stats?.isDirectory() ? [] : [stats?.mtimeMs, stats?.size]
      files.set(name, [stats?.ino, ...version].join(' '))
    }
  } catch {
    // The directory is gone, but it may come back.
  }
  return files
}
