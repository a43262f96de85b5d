/** Connects to a Unix socket, and finds out who listens there. */

import { statSync } from 'node:fs'
import { Socket } from 'node:net'
import { binding } from '../binding.js'
import { close, openUnixSocket } from '../descriptors.js'
import { throwIfErrno } from '../errno.js'
import { peerCredentials } from './connection-ends.js'

/**
 * `uid` is the user who called listen(). Unlike the owner of the path, it cannot be changed by
 * swapping a symlink.
 * @throws SystemError
 */
export function connectToUnixSocket(path: string): { socket: Socket; uid: number } {
  const fd = openUnixSocket()
  try {
    throwIfErrno(binding.connectUnix(fd, path), 'connect')
    const { uid } = peerCredentials(fd) ?? statSync(path, { bigint: true })
    return { socket: new Socket({ fd }), uid: Number(uid) }
  } catch (error) {
    close(fd)
    throw error
  }
}

/** The pid of the process that listens at `path`, as SO_PEERCRED has it. Undefined if unknown. */
export function findListenerPid(path: string): number | undefined {
  let fd = -1
  try {
    fd = openUnixSocket()
    throwIfErrno(binding.connectUnix(fd, path), 'connect')
    return peerCredentials(fd)?.pid
  } catch {
    // The socket is stale or full, or the addon is missing. A request to it reports what matters.
    return undefined
  } finally {
    if (fd >= 0) close(fd)
  }
}
