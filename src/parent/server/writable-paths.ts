/**
 * Checks that kids running as another user cannot replace the files that a privileged parent uses.
 */

import { lstatSync, realpathSync, type Stats, statSync } from 'node:fs'
import { basename, dirname, join, resolve } from 'node:path'
import { UsageError } from '../../common/errors.js'
import { formatListenAddress } from '../../options/listen-address.js'
import { filesCreatedByParent, type Options } from '../../options/registry.js'
import { type Identity, identityOf } from '../../system/processes/identity.js'

const stickyBit = 0o1000

/**
 * Finds an ancestor directory that `user` can write to, and so could use to create or replace
 * `path`. Returns undefined if there is none, or if the path cannot be read; opening it will then
 * report the error. ACLs count only as far as the group bits reflect them.
 */
export function findWritableAncestor(path: string, user: Identity): string | undefined {
  try {
    const absolutePath = resolve(path)
    // Check both the real path and the path as written, whose symlinks could be replaced too.
    const realPath = join(realpathSync(dirname(absolutePath)), basename(absolutePath))
    return writableDirectoryAbove(realPath, user) ?? writableDirectoryAbove(absolutePath, user)
  } catch {
    return undefined
  }
}

function writableDirectoryAbove(path: string, user: Identity): string | undefined {
  let entry: Stats | undefined = lstatSync(path, { throwIfNoEntry: false })
  let currentPath = path
  while (currentPath !== dirname(currentPath)) {
    currentPath = dirname(currentPath)
    const directory = statSync(currentPath)
    // In a sticky directory only the owner can remove a file, but anyone can create it first.
    const isProtected =
      (directory.mode & stickyBit) !== 0 && entry !== undefined && entry.uid !== user.uid
    if (directory.uid === user.uid || (canWrite(directory, user) && !isProtected))
      return currentPath
    entry = directory
  }
  return undefined
}

export function canWrite({ mode, uid, gid }: Stats, user: Identity): boolean {
  if (uid === user.uid) return true
  if (user.gid === gid || user.groups.includes(gid)) return (mode & 0o020) !== 0
  return (mode & 0o002) !== 0
}

/**
 * Rejects files that the parent would write, if less privileged kids could replace them.
 * @throws UsageError with the option, the path and the writable directory
 */
export function assertNotKidWritable(options: Options): void {
  const { listen, user } = options
  if (user === undefined) return
  const paths = [
    // For example, an admin client would connect to a kid's socket instead of the parent's.
    ...filesCreatedByParent(options).map(({ name, path }) => ({ what: `${name} ${path}`, path })),
    ...listen.flatMap((each) => {
      // Without an owner to set, the parent does not touch the file after bind(), so replacing it
      // is harmless.
      if (each.kind !== 'unix' || (each.user ?? each.group) === undefined) return []
      const description = `listen ${formatListenAddress(each)}, which changes the owner of its file,`
      return [{ what: description, path: each.path }]
    }),
  ]
  if (paths.length === 0) return
  const identity = identityOf(options)
  if (identity?.changes !== true) return
  for (const { what, path } of paths) {
    const directory = findWritableAncestor(path, identity)
    if (directory === undefined) continue
    throw new UsageError(
      `${what} cannot be used: kids run as user ${JSON.stringify(user)}, who can write to ${directory}`,
    )
  }
}
