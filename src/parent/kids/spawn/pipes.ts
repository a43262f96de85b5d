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
export function openPipePair(open: OpenPipe): { down: Pipe; up: Pipe } {
  const down = open('writeFd')
  try {
    return { down, up: open('readFd') }
  } catch (error) {
    close(down.readFd)
    close(down.writeFd)
    throw error
  }
}
