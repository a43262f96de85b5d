/** Where the control sockets of this user's servers are. The server opens its own there, and `preforkd ctl` looks there. */

import { lstatSync, mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { ListenError } from '../../errors.js'
import { namesIn } from '../../system/processes/proc.js'
import { statOf } from '../../system/processes/stat.js'
import { occupant, unlinkIfSame } from '../../system/sockets/socket-file.js'

/** The directory; undefined if the system has no place for the files of this user's processes. */
export function controlDirectory(): string | undefined {
  if (process.geteuid?.() === 0) return '/run/preforkd'
  const { XDG_RUNTIME_DIR: own } = process.env
  return own?.startsWith('/') ? join(own, 'preforkd') : undefined
}

/** The control socket of a process in that directory. */
export function controlSocket(directory: string, pid: number): string {
  return join(directory, `${pid}.sock`)
}

/** The pids of the servers that have, or had, a control socket there. */
export function pidsIn(directory: string): number[] {
  // There is no such folder if no server of this user has run yet.
  return namesIn(directory)
    .flatMap((name) => /^(\d{1,10})\.sock$/.exec(name)?.[1] ?? [])
    .map(Number)
}

/** Makes the directory, if it is missing. @throws ListenError if it cannot be used */
export function makeControlDirectory(): string {
  const directory = controlDirectory()
  if (directory === undefined) throw new ListenError('XDG_RUNTIME_DIR is not set')
  try {
    mkdirSync(directory, { mode: 0o700 })
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException
    if (code !== 'EEXIST') throw new ListenError(`cannot create ${directory}: ${code}`)
  }
  // Somebody else may have made it.
  const stats = lstatSync(directory)
  if (!stats.isDirectory()) throw new ListenError(`${directory} is not a directory`)
  if (stats.uid !== process.geteuid?.()) {
    throw new ListenError(`${directory} belongs to another user`)
  }
  if ((stats.mode & 0o077) !== 0) throw new ListenError(`${directory} is accessible to other users`)
  return directory
}

/** How many sockets of dead servers are removed at a start. */
const mostSwept = 64

/**
 * Removes sockets that killed servers have left. To find out whether a server listens, it must connect, and some servers would
 * end then (see lost-release.ts). So it leaves those alone whose process lives.
 */
export async function sweep(directory: string): Promise<void> {
  const dead = pidsIn(directory).filter((pid) => statOf(pid) === undefined)
  for (const pid of dead.slice(0, mostSwept)) {
    const found = await occupant(controlSocket(directory, pid))
    if (found.kind === 'stale') unlinkIfSame(found.file)
  }
}
