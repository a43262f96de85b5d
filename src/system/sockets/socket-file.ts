/**
 * Manages the file of a Unix socket: claims its path, detects stale sockets and unlinks our own.
 */

import { closeSync, linkSync, lstatSync, openSync, unlinkSync } from 'node:fs'
import { connect } from 'node:net'
import { basename, dirname, join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { binding } from '../binding.js'
import { negatedErrno } from '../errno.js'

/**
 * Identifies a file by device and inode, so that another file at the same path is not mistaken for
 * it.
 */
export interface SocketFile {
  readonly path: string
  readonly dev: bigint
  readonly ino: bigint
  /**
   * An optional hard link next to the file, from which it can be restored if an app unlinks it.
   */
  readonly link?: string | undefined
}

/** What occupies a path: nothing, a socket in use, a stale socket, or another kind of file. */
type PathOccupant =
  | { readonly kind: 'nothing' | 'running' | 'unclear' | 'no socket' | 'symbolic link' }
  | { readonly kind: 'stale'; readonly file: SocketFile }

const EWOULDBLOCK = negatedErrno('EWOULDBLOCK')
const EINTR = negatedErrno('EINTR')

/** How long to wait for another server that is binding a path in the same directory. */
const lockTimeoutMs = 2000
const lockRetryMs = 10

/** Returns undefined if the path does not exist. Does not follow symbolic links. */
function lstatIfExists(path: string) {
  return lstatSync(path, { bigint: true, throwIfNoEntry: false })
}

/**
 * Identifies the socket file that was just bound.
 * @throws a node:fs error if it is already gone
 */
export function identifySocketFile(path: string): SocketFile {
  const { dev, ino } = lstatSync(path, { bigint: true })
  return { path, dev, ino }
}

/**
 * Determines what occupies a path. A socket is probed by connecting, because only ECONNREFUSED
 * proves it stale; a running server sees a connection that closes at once.
 * @param connectPath another spelling of `path`, such as a relative one that fits into sun_path
 * @throws a node:fs error if the path cannot be read
 */
export async function probePath(path: string, connectPath = path): Promise<PathOccupant> {
  const stats = lstatIfExists(path)
  if (stats === undefined) return { kind: 'nothing' }
  // Do not follow the link, or a user who can write here could choose which file we replace.
  if (stats.isSymbolicLink()) return { kind: 'symbolic link' }
  if (!stats.isSocket()) return { kind: 'no socket' }
  const code = await tryToConnect(connectPath)
  if (code === 'ECONNREFUSED') {
    return { kind: 'stale', file: { path, dev: stats.dev, ino: stats.ino } }
  }
  if (code === 'ENOENT') return { kind: 'nothing' }
  // EAGAIN: the backlog is full, so a server is listening.
  return { kind: code === undefined || code === 'EAGAIN' ? 'running' : 'unclear' }
}

/** Returns the error code, or undefined on success. A Unix socket connects or fails immediately. */
function tryToConnect(path: string): Promise<string | undefined> {
  return new Promise((resolve) => {
    const socket = connect({ path })
    socket.once('connect', () => {
      socket.destroy()
      resolve(undefined)
    })
    socket.once('error', (error: NodeJS.ErrnoException) => resolve(error.code ?? 'unknown'))
  })
}

/** Adds a backup hard link. Returns the file unchanged if that is not possible. */
export function addBackupLink(file: SocketFile): SocketFile {
  const link = join(dirname(file.path), `.${basename(file.path)}.preforkd`)
  try {
    // A killed server may have left its link behind.
    if (lstatIfExists(link)?.isSocket()) unlinkSync(link)
    linkSync(file.path, link)
    return { ...file, link }
  } catch {
    return file
  }
}

/**
 * Restores a deleted socket file from its backup link, if the path is free. Returns whether the
 * file is in place.
 */
export function restoreFromBackupLink(file: SocketFile): boolean {
  if (isSameFileAtPath(file)) return true
  if (file.link === undefined) return false
  try {
    linkSync(file.link, file.path)
    return true
  } catch {
    return false
  }
}

/** Whether the path still refers to the same file. */
export function isSameFileAtPath({ path, dev, ino }: SocketFile): boolean {
  try {
    const stats = lstatIfExists(path)
    return stats?.dev === dev && stats.ino === ino
  } catch {
    // A parent directory is missing or not searchable, so clients cannot reach the file either.
    return false
  }
}

/** Unlinks the path if it is still the same file. A path that is already gone is no error. */
export function unlinkIfSameFile(file: SocketFile): void {
  if (file.link !== undefined) unlinkIfSameFile({ ...file, path: file.link, link: undefined })
  if (!isSameFileAtPath(file)) return
  try {
    unlinkSync(file.path)
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error
  }
}

/** Like `unlinkIfSameFile`, but never throws. */
export function tryUnlinkIfSameFile(file: SocketFile): void {
  try {
    unlinkIfSameFile(file)
  } catch {
    // The directory may no longer be writable. The next start finds the stale file and replaces it.
  }
}

/**
 * Runs `action` under a flock on the path's directory, which leaves no lock file behind. Otherwise
 * another preforkd could see our socket between bind and listen, consider it stale, and unlink it.
 *
 * Best effort: if the directory cannot be opened or locked, or stays locked for 2 s, `action` runs
 * anyway.
 */
export async function withPathLock<T>(path: string, action: () => Promise<T>): Promise<T> {
  const fd = await lockDirectory(dirname(path))
  try {
    return await action()
  } finally {
    if (fd !== undefined) closeSync(fd)
  }
}

async function lockDirectory(directory: string): Promise<number | undefined> {
  let fd: number
  try {
    fd = openSync(directory, 'r')
  } catch {
    // The directory is missing or unreadable. bind reports that, or succeeds, because it needs only
    // write permission.
    return undefined
  }
  const deadline = performance.now() + lockTimeoutMs
  let result = binding.lock(fd)
  while ((result === EWOULDBLOCK || result === EINTR) && performance.now() < deadline) {
    await delay(lockRetryMs)
    result = binding.lock(fd)
  }
  if (result === 0) return fd
  closeSync(fd)
  return undefined
}
