/** Opens the pipes between the parent and a kid, before the kid is spawned. */

import { close, type Pipe } from '../../../system/descriptors.js'

/**
 * Opens a pipe to a kid. `parentEnd` is the end that the parent keeps. @throws SystemError (EMFILE,
 * ENFILE)
 */
export type OpenPipe = (parentEnd: keyof Pipe) => Pipe

/**
 * Opens a pipe to the kid (`down`) and one from it (`up`), or neither. @throws SystemError (EMFILE,
 * ENFILE)
 */
export function openPipePair(openPipe: OpenPipe): { down: Pipe; up: Pipe } {
  const downPipe = openPipe('writeFd')
  try {
    return { down: downPipe, up: openPipe('readFd') }
  } catch (error) {
    close(downPipe.readFd)
    close(downPipe.writeFd)
    throw error
  }
}
