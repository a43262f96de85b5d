/** Finds out whether another user can change what a path leads to. */

import { lstatSync, readlinkSync, type Stats } from 'node:fs'
import { isAbsolute, join, resolve } from 'node:path'
import { tryStat } from '../../common/directory.js'
import type { UserIdentity } from './identity.js'

export type Credentials = Pick<UserIdentity, 'uid' | 'gid' | 'groups'>

const stickyBit = 0o1000
/** Linux fails with ELOOP after this many. */
const maxSymlinks = 40

/** Returns `path` if `user` can write to that file, or else like `findWritableAncestor`. */
export function findWritablePath(path: string, user: Credentials): string | undefined {
  const stats = tryStat(path)
  // Anyone can write to /dev/null, but that does not change what is read from it.
  const isWritable = stats !== undefined && !stats.isCharacterDevice() && canWrite(stats, user)
  return isWritable ? path : findWritableAncestor(path, user)
}

/**
 * Finds a directory that `user` can write to, and so could use to create or replace `path`. Of
 * several, it returns the last. ACLs count only as far as the group bits reflect them.
 */
export function findWritableAncestor(path: string, user: Credentials): string | undefined {
  const writable = listPathLookups(path).filter(({ entry, stats }) =>
    canReplaceEntry(entry, stats, user),
  )
  return writable.at(-1)?.directory
}

/** Who besides root can change what a path leads to: `user 1000`, `group 33` or `every user`. */
export function findUsersWithWriteAccess(path: string): Set<string> {
  const ownerOf = ({ uid }: Stats) => (uid === 0 ? [] : [`user ${uid}`])
  const writersOf = (stats: Stats) => [
    ...ownerOf(stats),
    ...(stats.mode & 0o020 && stats.gid !== 0 ? [`group ${stats.gid}`] : []),
    ...(stats.mode & 0o002 ? ['every user'] : []),
  ]
  const onTheWay = listPathLookups(path).flatMap(({ entry, stats }) =>
    stats.mode & stickyBit && entry ? [stats, entry].flatMap(ownerOf) : writersOf(stats),
  )
  const file = tryStat(path)
  return new Set([...onTheWay, ...(file === undefined ? [] : writersOf(file))])
}

/** A directory on the way to a path, its `stats`, and the entry that is looked up in it. */
interface PathLookup {
  readonly directory: string
  readonly stats: Stats
  readonly entry: Stats | undefined
}

/**
 * Resolves a path one name at a time, as the kernel does, so the directories of every symlink on
 * the way count too.
 */
function listPathLookups(path: string): PathLookup[] {
  const names = resolve(path).split('/')
  const lookups: PathLookup[] = []
  let directory = '/'
  let symlinkCount = 0
  try {
    for (let name = names.shift(); name !== undefined; name = names.shift()) {
      const entryPath = join(directory, name)
      if (name === '' || name === '.' || name === '..') {
        directory = entryPath
        continue
      }
      const stats = lstatSync(directory)
      if (!stats.isDirectory()) break
      const entry = lstatSync(entryPath, { throwIfNoEntry: false })
      lookups.push({ directory, stats, entry })
      if (entry === undefined) break
      if (!entry.isSymbolicLink()) directory = entryPath
      else if (++symlinkCount > maxSymlinks) break
      else {
        const target = readlinkSync(entryPath)
        if (isAbsolute(target)) directory = '/'
        names.unshift(...target.split('/'))
      }
    }
  } catch {
    // Opening the path fails at the same place, and reports the error.
  }
  return lookups
}

function canReplaceEntry(entry: Stats | undefined, directory: Stats, user: Credentials): boolean {
  // In a sticky directory only the owner can remove a file, but anyone can create it first.
  const isProtected =
    (directory.mode & stickyBit) !== 0 && entry !== undefined && entry.uid !== user.uid
  return directory.uid === user.uid || (canWrite(directory, user) && !isProtected)
}

export function canWrite({ mode, uid, gid }: Stats, user: Credentials): boolean {
  if (uid === user.uid) return true
  if (user.gid === gid || user.groups.includes(gid)) return (mode & 0o020) !== 0
  return (mode & 0o002) !== 0
}
