/**
 * The directory of this user's control sockets. Servers create their sockets there, and `preforkd
 * ctl` searches it.
 */

import { lstatSync, mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { ListenError } from '../../common/errors.js'
import { listOrEmpty } from '../../system/processes/proc.js'
import { readProcessStat } from '../../system/processes/stat.js'
import { probePath, unlinkIfSame } from '../../system/sockets/socket-file.js'

/** Returns undefined if the user has no runtime directory (XDG_RUNTIME_DIR). */
export function controlDirectory(): string | undefined {
  if (process.geteuid?.() === 0) return '/run/preforkd'
  const { XDG_RUNTIME_DIR: runtimeDirectory } = process.env
  return runtimeDirectory?.startsWith('/') ? join(runtimeDirectory, 'preforkd') : undefined
}

/** The path of a server's control socket in `directory`. */
export function controlSocketPath(directory: string, pid: number): string {
  return join(directory, `${pid}.sock`)
}

/** The pids of all control sockets in `directory`, including stale ones. */
export function listSocketPids(directory: string): number[] {
  // The directory does not exist until this user has run a server.
  return listOrEmpty(directory)
    .flatMap((name) => /^(\d{1,10})\.sock$/.exec(name)?.[1] ?? [])
    .map(Number)
}

/** Creates the directory if it is missing. @throws ListenError if it is unusable or unsafe */
export function makeControlDirectory(): string {
  const directory = controlDirectory()
  if (directory === undefined) throw new ListenError('XDG_RUNTIME_DIR is not set')
  try {
    mkdirSync(directory, { mode: 0o700 })
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException
    if (code !== 'EEXIST') throw new ListenError(`cannot create ${directory}: ${code}`)
  }
  // Another user may have created it first.
  const stats = lstatSync(directory)
  if (!stats.isDirectory()) throw new ListenError(`${directory} is not a directory`)
  if (stats.uid !== process.geteuid?.()) {
    throw new ListenError(`${directory} belongs to another user`)
  }
  if ((stats.mode & 0o077) !== 0) throw new ListenError(`${directory} is accessible to other users`)
  return directory
}

/** The most stale sockets that one startup removes. */
const maxStaleRemovals = 64

/**
 * Removes the sockets that killed servers left behind. Testing a socket requires connecting to it,
 * which crashes some old servers (see removed-release.ts). So sockets whose process is alive are
 * skipped.
 */
export async function removeStaleSockets(directory: string): Promise<void> {
  const deadPids = listSocketPids(directory).filter((pid) => readProcessStat(pid) === undefined)
  for (const pid of deadPids.slice(0, maxStaleRemovals)) {
    const probeResult = await probePath(controlSocketPath(directory, pid))
    if (probeResult.kind === 'stale') unlinkIfSame(probeResult.file)
  }
}
