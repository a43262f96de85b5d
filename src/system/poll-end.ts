/** Calls back between libuv's poll phase and the immediates of Node.js. */

import { binding } from './binding.js'
import { throwIfErrno } from './errno.js'

/**
 * Returns a function that requests one call of `callback`, at the end of the poll phase that is
 * running, or else of the next one. The process stays alive until then. Each call is a callback of
 * the event loop, in the async context of this one: its ticks and promises follow it, and its
 * exception is uncaught.
 * @throws SystemError: ENOMEM
 */
export function openPollEndHook(callback: () => void): () => void {
  const handle = throwIfErrno(
    binding.pollEndOpen(callback),
    'watching the event loop',
    'the end of its poll phase',
  )
  return () => binding.pollEndRequest(handle)
}
