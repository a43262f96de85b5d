/**
 * Manages the file of a Unix socket: claims its path, detects stale sockets and unlinks our own.
 */

import { closeSync, linkSync, lstatSync, openSync, unlinkSync } from 'node:fs'
import { connect } from 'node:net'
import { basename, dirname, join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { binding } from '../binding.js'
import { negated } from '../errno.js'

/**
 * Identifies a file by device and inode, so that another file at the same path is not mistaken for
 * it.
 */
export interface SocketFile {
  readonly path: string
  readonly dev: bigint
  readonly ino: bigint
  /**
   * An optional hard link next to the file, from which it can be restored if a program unlinks it.
   */
  readonly link?: string | undefined
}

/** What occupies a path: nothing, a socket in use, a stale socket, or another kind of file. */
export type Occupant =
  | { readonly kind: 'nothing' | 'running' | 'unclear' | 'no socket' | 'symbolic link' }
  | { readonly kind: 'stale'; readonly file: SocketFile }

const EWOULDBLOCK = negated('EWOULDBLOCK')
const EINTR = negated('EINTR')

/** How long to wait for another server that is binding a path in the same directory. */
const lockTimeout = 2000
const lockPause = 10

/** Returns undefined if the path does not exist. Does not follow symbolic links. */
function lookAt(path: string) {
  return lstatSync(path, { bigint: true, throwIfNoEntry: false })
}

/**
 * Identifies the socket file that was just bound.
 * @throws a node:fs error if it is already gone
 */
export function identify(path: string): SocketFile {
  const { dev, ino } = lstatSync(path, { bigint: true })
  return { path, dev, ino }
}

/**
 * Determines what occupies a path. A socket is probed by connecting, because only ECONNREFUSED
 * proves it stale; a running server sees a connection that closes at once.
 * @throws a node:fs error if the path cannot be read
 */
export async function occupant(path: string): Promise<Occupant> {
  const found = lookAt(path)
  if (found === undefined) return { kind: 'nothing' }
  // Do not follow the link, or a user who can write here could choose which file we replace.
  if (found.isSymbolicLink()) return { kind: 'symbolic link' }
  if (!found.isSocket()) return { kind: 'no socket' }
  const code = await tryToConnect(path)
  if (code === 'ECONNREFUSED') {
    return { kind: 'stale', file: { path, dev: found.dev, ino: found.ino } }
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
export function withLink(file: SocketFile): SocketFile {
  const link = join(dirname(file.path), `.${basename(file.path)}.preforkd`)
  try {
    // A killed server may have left its link behind.
    if (lookAt(link)?.isSocket()) unlinkSync(link)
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
export function linkBack(file: SocketFile): boolean {
  if (isThere(file)) return true
  if (file.link === undefined) return false
  try {
    linkSync(file.link, file.path)
    return true
  } catch {
    return false
  }
}

/** Whether the path still refers to the same file. */
export function isThere({ path, dev, ino }: SocketFile): boolean {
  try {
    const found = lookAt(path)
    return found?.dev === dev && found.ino === ino
  } catch {
    // A parent directory is missing or not searchable, so clients cannot reach the file either.
    return false
  }
}

/** Unlinks the path if it is still the same file. A path that is already gone is no error. */
export function unlinkIfSame(file: SocketFile): void {
  if (file.link !== undefined) unlinkIfSame({ ...file, path: file.link, link: undefined })
  if (!isThere(file)) return
  try {
    unlinkSync(file.path)
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error
  }
}

/**
 * Runs `action` under a flock on the path's directory, which leaves no lock file behind. Otherwise
 * another preforkd could see our socket between bind and listen, consider it stale, and unlink it.
 *
 * Best effort: if the directory cannot be opened or locked, or stays locked for 2 s, `action` runs
 * anyway.
 */
export async function withPathLock<T>(path: string, take: () => Promise<T>): Promise<T> {
  const fd = await lockDirectory(dirname(path))
  try {
    return await take()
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
  const deadline = performance.now() + lockTimeout
  let result = binding.lock(fd)
  while ((result === EWOULDBLOCK || result === EINTR) && performance.now() < deadline) {
    await delay(lockPause)
    result = binding.lock(fd)
  }
  if (result === 0) return fd
  closeSync(fd)
  return undefined
}
