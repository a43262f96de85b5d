/** Finds changed files in a directory by looking now and then, where the kernel does not tell of them. */

import { readdirSync, statfsSync, statSync } from 'node:fs'
import { join } from 'node:path'

/** How often to look, in milliseconds. */
const lookEvery = 1_000

/** File systems on which others can change files unseen, by the numbers in statfs(2): NFS, SMB, CIFS, SMB2, 9P, FUSE. */
const remote = [0x6969, 0x517b, 0xff534d42, 0xfe534d42, 0x01021997, 0x65735546]

/** Whether a directory is on a disk of another machine. */
export function isRemote(directory: string): boolean {
  // Some numbers come with a sign.
  return remote.includes(statfsSync(directory).type >>> 0)
}

/** Calls `changed` with the name of each file that appears, changes or goes, until it is closed. `look` does not wait for the next time. */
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

/** What is in a directory, and what changes with each of its files. */
function filesIn(directory: string): ReadonlyMap<string, string> {
  const files = new Map<string, string>()
  try {
    for (const name of readdirSync(directory)) {
      const found = statSync(join(directory, name), { throwIfNoEntry: false })
      // The time of a directory changes with what is in it, which is looked at by itself.
      const version = found?.isDirectory() ? [] : [found?.mtimeMs, found?.size]
      files.set(name, [found?.ino, ...version].join(' '))
    }
  } catch {
    // It is gone. It may come back.
  }
  return files
}
