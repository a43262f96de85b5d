/** Passes secrets to a new kid, without a variable, an argument or a file that others could read. */

import { Socket } from 'node:net'
import { close, openSocketPair } from '../../../system/descriptors.js'
import type { KidResource } from './kid-resource.js'

/**
 * Gives the kid a descriptor, under `fdName` in its settings, that yields `bytes` and then EOF.
 * @throws SystemError if no descriptors are left
 */
export function openStartupPipe(fdName: string, bytes: Uint8Array): KidResource {
  const [writeFd, readFd] = openSocketPair()
  const socket = new Socket({ fd: writeFd })
  // The kid died before reading everything. That is reported when it is reaped.
  socket.on('error', () => {})
  socket.end(bytes, () => socket.destroy())
  const closeReadEnd = () => close(readFd)
  return { fds: { [fdName]: readFd }, start: closeReadEnd, onSpawnFailed: closeReadEnd }
}
