/**
 * Removes the files of Unix sockets when a stop begins, and puts placeholders there for kids that
 * still start: apps call chmod on their socket file after `listen()`, and would crash with ENOENT.
 */

import { lchownSync, lstatSync } from 'node:fs'
import { resolve } from 'node:path'
import { close, openUnixSocket } from '../descriptors.js'
import { throwIfErrno } from '../errno.js'
import { type Listener, releaseSocketFile } from './listeners.js'
import { bindWithMode } from './open-listener.js'
import { identifySocketFile, type SocketFile, tryUnlinkIfSameFile } from './socket-file.js'

interface RemovedFile {
  readonly path: string
  /** The path as the user gave it. If it is relative, it may be the only one to fit sun_path. */
  readonly givenPath: string
  readonly uid: number
  readonly gid: number
  readonly mode: number
}

/**
 * A placeholder is a socket that is bound but does not listen. So clients get ECONNREFUSED, and the
 * next server replaces it as stale.
 */
export class SocketPlaceholders {
  readonly #removedFiles: RemovedFile[] = []
  readonly #files: SocketFile[] = []
  /** While a socket is open, the next server's file cannot reuse its inode number. */
  readonly #fds: number[] = []

  /** Like `releaseSocketFile`, but records the file for `create`. */
  removeFileOf(listener: Listener): void {
    const { file, address, inherited } = listener
    try {
      if (file !== undefined && address.kind === 'unix' && !inherited) {
        const stats = lstatSync(file.path, { bigint: true })
        const [uid, gid, mode] = [Number(stats.uid), Number(stats.gid), Number(stats.mode)]
        this.#removedFiles.push({ path: file.path, givenPath: address.path, uid, gid, mode })
      }
    } catch {
      // The file was missing before the stop.
    }
    releaseSocketFile(listener)
  }

  /** Creates a placeholder for each removed file that has had none. */
  create(): void {
    for (const { path, givenPath, uid, gid, mode } of this.#removedFiles.splice(0)) {
      try {
        const fd = openUnixSocket()
        this.#fds.push(fd)
        const bindPath = resolve(givenPath) === path ? givenPath : path
        throwIfErrno(bindWithMode(fd, { path: bindPath, mode: mode & 0o777 }), 'bind')
        this.#files.push(identifySocketFile(path))
        lchownSync(path, uid, gid)
      } catch {
        // Usually the next server has taken the path. Most kids need no file, so the stop goes on.
      }
    }
  }

  /** Removes the placeholders that are still in place. Call this when all kids have exited. */
  close(): void {
    for (const file of this.#files.splice(0)) tryUnlinkIfSameFile(file)
    for (const fd of this.#fds.splice(0)) close(fd)
  }
}
