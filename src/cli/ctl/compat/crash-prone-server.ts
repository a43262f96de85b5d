/**
 * Detects servers that would crash if a client connected to their control socket, so that ctl can
 * avoid them. Linux only.
 */

import { existsSync, statSync } from 'node:fs'
import { basename, isAbsolute, join } from 'node:path'
import { environmentNames } from '../../../protocol/limits.js'
import { listPids, openFilesOf } from '../../../system/processes/proc.js'
import {
  pathInRootOf,
  readInitialVariable,
  readMemoryMaps,
} from '../../../system/processes/process-info.js'
import { readUnixSockets } from '../../../system/sockets/network-namespace.js'
import { RequestRefusedError } from '../client.js'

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
export function wouldCrashOnConnect(pid: number): boolean {
  const [, folder, deleted] = addonMappingPattern.exec(readMemoryMaps(pid)) ?? []
  if (folder === undefined || isKid(pid)) return false
  if (deleted === undefined && existsSync(join(folder, 'dist/admin/desk.js'))) return false
  return !openFilesOf(pid).some(([, file]) => /\/preforkd\.node( \(deleted\))?$/.test(file))
}

export function crashProneServerError(pid: number): RequestRefusedError {
  return new RequestRefusedError(
    `the server with pid ${pid} runs preforkd 0.1.0 from deleted files, and a request would crash it: stop it and start it again, or send it USR2`,
  )
}

/** Kids also map the addon without keeping it open, so they must be excluded. */
function isKid(pid: number): boolean {
  return readInitialVariable(pid, environmentNames.kid) !== undefined
}

/** The pid of such a server if it listens on the Unix socket `path`, or else undefined. */
export function findServerThatWouldCrash(path: string): number | undefined {
  const crashPronePids = listPids().filter(wouldCrashOnConnect)
  if (crashPronePids.length === 0) return undefined
  const sameNameSockets = readUnixSockets().filter((each) => basename(each.path) === basename(path))
  return crashPronePids.find((pid) =>
    openFilesOf(pid).some(([, file]) =>
      sameNameSockets.some(
        (socket) => file === `socket:[${socket.inode}]` && mayBeSameSocket(path, pid, socket.path),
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
    const [requestedStats, boundStats] = [statSync(path), statSync(pathInRootOf(pid, bound))]
    return requestedStats.dev === boundStats.dev && requestedStats.ino === boundStats.ino
  } catch {
    return true
  }
}
