/**
 * Detects servers that would crash if a client connected to their control socket, so that ctl can
 * avoid them. Linux only.
 */

import { existsSync, readFileSync, statSync } from 'node:fs'
import { basename, isAbsolute, join } from 'node:path'
import { environmentNames } from '../../protocol/limits.js'
import { listOrEmpty, openFilesOf, readOrEmpty } from '../../system/processes/proc.js'

/*
 * A parent of release 0.1.0 loads its admin interface when the first client connects. If a deploy
 * has removed that release, the import fails and the parent dies with all its kids and clients.
 * Later releases load the interface at startup, and can be recognized because they keep the native
 * addon open for their kids.
 */

/** Matches the native addon in /proc/PID/maps and captures the folder of its release. */
const addonMappingPattern =
  /^.* (\/.*)\/(?:src\/native\/build\/Release|prebuilds\/[^/]+)\/preforkd\.node( \(deleted\))?$/m

/** Whether the process is a server that would crash on a connection to its control socket. */
export function crashesOnConnect(pid: number): boolean {
  const [, folder, deleted] = addonMappingPattern.exec(readOrEmpty(`/proc/${pid}/maps`)) ?? []
  if (folder === undefined || isKid(pid)) return false
  if (deleted === undefined && existsSync(join(folder, 'dist/admin/desk.js'))) return false
  return !openFilesOf(pid).some(([, file]) => /\/preforkd\.node( \(deleted\))?$/.test(file))
}

/** Kids also map the addon without keeping it open, so they must be excluded. */
function isKid(pid: number): boolean {
  return `\0${readOrEmpty(`/proc/${pid}/environ`)}`.includes(`\0${environmentNames.kid}=`)
}

/** The pid of such a server if it listens on the Unix socket `path`, or else undefined. */
export function findCrashProneOwner(path: string): number | undefined {
  const pids = listOrEmpty('/proc').filter((name) => /^\d+$/.test(name))
  const crashPronePids = pids.map(Number).filter(crashesOnConnect)
  if (crashPronePids.length === 0) return undefined
  const rows = readFileSync('/proc/net/unix', 'utf8').split('\n')
  const sameNameSockets = rows.flatMap((row) => {
    const [, , , , , , inode, ...pathParts] = row.trim().split(/\s/)
    const boundPath = pathParts.join(' ')
    return basename(boundPath) === basename(path)
      ? [{ socket: `socket:[${inode}]`, bound: boundPath }]
      : []
  })
  return crashPronePids.find((pid) =>
    openFilesOf(pid).some(([, file]) =>
      sameNameSockets.some(
        ({ socket, bound }) => socket === file && mayBeSameSocket(path, pid, bound),
      ),
    ),
  )
}

/**
 * Whether the path that a process has bound may be the socket at `path`. True in case of doubt,
 * because a false negative crashes that server.
 */
function mayBeSameSocket(path: string, pid: number, bound: string): boolean {
  // The process may have had a different working directory when it bound a relative path.
  if (!isAbsolute(bound)) return true
  try {
    const [requestedStats, boundStats] = [statSync(path), statSync(`/proc/${pid}/root${bound}`)]
    return requestedStats.dev === boundStats.dev && requestedStats.ino === boundStats.ino
  } catch {
    return true
  }
}
