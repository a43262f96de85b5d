/** Connects to a Unix socket, and finds out who listens there. */

import { statSync } from 'node:fs'
import { Socket } from 'node:net'
import { binding } from '../binding.js'
import { close } from '../descriptors.js'
import { throwIfErrno } from '../errno.js'
import { peerCredentials } from './connection-ends.js'

const unixFamily = 1

/**
 * `uid` is the user who called listen(). Unlike the owner of the path, it cannot be changed by
 * swapping a symlink. @throws SystemError
 */
export function connectToUnixSocket(path: string): { socket: Socket; uid: number } {
  const fd = throwIfErrno(binding.socket(unixFamily), 'socket')
  try {
    throwIfErrno(binding.connectUnix(fd, path), 'connect')
    const { uid } = peerCredentials(fd) ?? statSync(path)
    return { socket: new Socket({ fd }), uid }
  } catch (error) {
    close(fd)
    throw error
  }
}
