/** Finds who, besides root, can change what a path leads to. */

import { lstatSync, readlinkSync, type Stats } from 'node:fs'
import { join } from 'node:path'

const stickyBit = 0o1000
/** Linux's limit, above which the path cannot be opened anyway. */
const maxSymlinks = 40

/**
 * The owners and the groups with write access of an absolute path's file, and of each directory on
 * the way to it, symlinks included. An entry is `user 1000`, `group 33` or `every user`.
 */
export function findWriters(path: string): Set<string> {
  const writers = new Set<string>()
  const names = ['.', ...path.split('/')]
  let directory = '/'
  let linkCount = 0
  let isInStickyDirectory = false
  try {
    for (let name = names.shift(); name !== undefined; name = names.shift()) {
      const entry = join(directory, name)
      const stats = lstatSync(entry)
      for (const writer of writersOf(stats)) writers.add(writer)
      if (!stats.isSymbolicLink()) {
        directory = entry
        isInStickyDirectory = (stats.mode & stickyBit) !== 0
        continue
      }
      if (++linkCount > maxSymlinks) break
      const target = readlinkSync(entry)
      if (target.startsWith('/')) directory = '/'
      names.unshift(...target.split('/'))
    }
  } catch {
    // The rest is missing, so it depends on who can create it.
    if (isInStickyDirectory) writers.add('every user')
  }
  return writers
}

function writersOf(stats: Stats): string[] {
  const { uid, gid, mode } = stats
  const owner = uid === 0 ? [] : [`user ${uid}`]
  // A symlink's mode is not used. In a sticky directory, only its owner can replace an entry.
  if (stats.isSymbolicLink() || (stats.isDirectory() && mode & stickyBit)) return owner
  return [
    ...owner,
    ...(mode & 0o020 && gid !== 0 ? [`group ${gid}`] : []),
    ...(mode & 0o002 ? ['every user'] : []),
  ]
}
