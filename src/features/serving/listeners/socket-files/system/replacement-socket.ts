/** Swaps a listener's socket with dup2(2), so that its descriptor number stays the same. */

import { binding } from '../../../../../system/binding.js'
import { close } from '../../../../../system/descriptors.js'
import { throwIfErrno } from '../../../../../system/errno.js'
import type { Listener } from '../../../../../system/sockets/listeners.js'

/**
 * Replaces a listener's socket with its successor, under the same descriptor. Stop every watch on
 * the descriptor first. Kids that have the old socket keep it.
 */
export function switchToReplacementSocket(listener: Listener): void {
  const { successor, fd } = listener
  if (successor === undefined) return
  throwIfErrno(binding.replace(fd, successor.fd), 'dup2')
  close(successor.fd)
  listener.file = successor.file
  listener.successor = undefined
}
