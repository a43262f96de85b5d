/**
 * Distinguishes real handler failures from work that was aborted because the client disconnected.
 */

import type { Kid } from '../../../kid/runtime/handler/handler.js'

/**
 * Whether the signal `kid.gone` caused this error. It is not logged as an error, or clients could
 * flood the log.
 */
export function isClientAbortError(error: unknown, kid: Kid): boolean {
  return error instanceof Error && error.name === 'AbortError' && kid.gone?.aborted === true
}

/**
 * Whether a socket can fail like this by itself. `pipeline()` also destroys it with the errors of
 * its other streams, such as a transform's exception or an upstream's ECONNREFUSED.
 */
export function isSocketError({ syscall, code }: NodeJS.ErrnoException): boolean {
  if (syscall !== undefined) return /^(read|write|shutdown)$/.test(syscall)
  return /^(ECONNRESET$|EPIPE$|ABORT_ERR$|ERR_(SOCKET|SSL|STREAM)_)/.test(String(code))
}
