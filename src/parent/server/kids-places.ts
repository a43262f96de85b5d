/** Checks places that a privileged parent uses: could its kids, which run as another user, put other files there? */

import { lstatSync, realpathSync, type Stats, statSync } from 'node:fs'
import { basename, dirname, join, resolve } from 'node:path'
import { UsageError } from '../../errors.js'
import { formatListenAddress } from '../../options/listen-address.js'
import { type Options, ownFilesOf } from '../../options/registry.js'
import { type Identity, identityOf } from '../../system/processes/identity.js'

const sticky = 0o1000

/**
 * Returns a directory through which this user could replace `path`, whether the file exists or not: a directory on the way
 * that the user may write to. Returns undefined if there is none, or if the path cannot be read; opening it will then say
 * why. Access lists count only as far as the group's bits show them.
 */
export function openTo(path: string, user: Identity): string | undefined {
  try {
    const written = resolve(path)
    // Links on the way count together with the directories that contain them.
    const real = join(realpathSync(dirname(written)), basename(written))
    return directoryOpenTo(real, user) ?? directoryOpenTo(written, user)
  } catch {
    return undefined
  }
}

function directoryOpenTo(path: string, user: Identity): string | undefined {
  let entry: Stats | undefined = lstatSync(path, { throwIfNoEntry: false })
  let at = path
  while (at !== dirname(at)) {
    at = dirname(at)
    const directory = statSync(at)
    // In a sticky directory, only the owner may remove a file. But any user may be the first to create it.
    const isKept = (directory.mode & sticky) !== 0 && entry !== undefined && entry.uid !== user.uid
    if (directory.uid === user.uid || (mayWrite(directory, user) && !isKept)) return at
    entry = directory
  }
  return undefined
}

export function mayWrite({ mode, uid, gid }: Stats, user: Identity): boolean {
  if (uid === user.uid) return true
  if (user.gid === gid || user.groups.includes(gid)) return (mode & 0o020) !== 0
  return (mode & 0o002) !== 0
}

/**
 * Refuses files that the parent would write, if its kids have fewer rights and could replace these files.
 * @throws UsageError: one sentence that names the option, the path and the directory
 */
export function refuseKidsPlaces(options: Options): void {
  const { listen, user } = options
  if (user === undefined) return
  const places = [
    // Whoever steers the server through its socket would talk with a kid instead.
    ...ownFilesOf(options).map(({ name, path }) => ({ what: `${name} ${path}`, path })),
    ...listen.flatMap((each) => {
      // Without an owner, the parent does nothing to the file after bind. So a replaced file would not matter.
      if (each.kind !== 'unix' || (each.user ?? each.group) === undefined) return []
      const what = `listen ${formatListenAddress(each)}, which changes the owner of its file,`
      return [{ what, path: each.path }]
    }),
  ]
  if (places.length === 0) return
  const identity = identityOf(options)
  if (identity?.changes !== true) return
  for (const { what, path } of places) {
    const directory = openTo(path, identity)
    if (directory === undefined) continue
    throw new UsageError(
      `${what} cannot be used: kids run as user ${JSON.stringify(user)}, who can write to ${directory}`,
    )
  }
}
