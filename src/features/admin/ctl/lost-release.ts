/** Finds servers that end when somebody connects to their control socket. Asked before that. Only Linux tells. */

import { existsSync, readFileSync, statSync } from 'node:fs'
import { basename, isAbsolute, join } from 'node:path'
import { environmentNames } from '../../../protocol/limits.js'
import { namesIn, openFilesOf, readOrEmpty } from '../../../system/processes/proc.js'

/*
 * A parent of release 0.1.0 loads its admin interface when the first client connects. If a deploy has removed that release, it
 * dies of the missing file, with all kids and clients. Later releases load it at their start, and hold the native code open that
 * they give to their kids.
 */

/** The native code that a process has loaded, in the folder of its release. */
const loaded =
  /^.* (\/.*)\/(?:src\/native\/build\/Release|prebuilds\/[^/]+)\/preforkd\.node( \(deleted\))?$/m

/** Whether a process is a server that ends if somebody connects to it. */
export function endsIfAsked(pid: number): boolean {
  const [, folder, deleted] = loaded.exec(readOrEmpty(`/proc/${pid}/maps`)) ?? []
  if (folder === undefined || isKid(pid)) return false
  if (deleted === undefined && existsSync(join(folder, 'dist/admin/desk.js'))) return false
  return !openFilesOf(pid).some(([, file]) => /\/preforkd\.node( \(deleted\))?$/.test(file))
}

/** Kids have the native code too, and do not hold it open. */
function isKid(pid: number): boolean {
  return `\0${readOrEmpty(`/proc/${pid}/environ`)}`.includes(`\0${environmentNames.kid}=`)
}

/** The pid of such a server that listens at the path of a Unix socket; undefined if there is none. */
export function ownerThatEnds(path: string): number | undefined {
  const pids = namesIn('/proc').filter((name) => /^\d+$/.test(name))
  const found = pids.map(Number).filter(endsIfAsked)
  if (found.length === 0) return undefined
  const rows = readFileSync('/proc/net/unix', 'utf8').split('\n')
  const namesakes = rows.flatMap((row) => {
    const [, , , , , , inode, ...words] = row.trim().split(/\s/)
    const bound = words.join(' ')
    return basename(bound) === basename(path) ? [{ socket: `socket:[${inode}]`, bound }] : []
  })
  return found.find((pid) =>
    openFilesOf(pid).some(([, file]) =>
      namesakes.some(({ socket, bound }) => socket === file && mayBeAt(path, pid, bound)),
    ),
  )
}

/** Whether what a process has bound may be the socket at `path`. In doubt it is, because a wrong no ends that server. */
function mayBeAt(path: string, pid: number, bound: string): boolean {
  // Its directory may have been another one then.
  if (!isAbsolute(bound)) return true
  try {
    const [asked, its] = [statSync(path), statSync(`/proc/${pid}/root${bound}`)]
    return asked.dev === its.dev && asked.ino === its.ino
  } catch {
    return true
  }
}
