/** Opens the pipes between the parent and a kid, before the kid is spawned. */

import { close, type Pipe } from '../../../system/descriptors.js'

/**
 * Opens a pipe to a kid. `parentEnd` is the end that the parent keeps.
 * @throws SystemError (EMFILE, ENFILE)
 */
export type OpenPipe = (parentEnd: keyof Pipe) => Pipe

/**
 * Opens a pipe to the kid (`toKid`) and one from it (`toParent`), or neither.
 * @throws SystemError (EMFILE, ENFILE)
 */
export function openPipePair(openPipe: OpenPipe): { toKid: Pipe; toParent: Pipe } {
  const downPipe = openPipe('writeFd')
  try {
    return { toKid: downPipe, toParent: openPipe('readFd') }
  } catch (error) {
    close(downPipe.readFd)
    close(downPipe.writeFd)
    throw error
  }
}
