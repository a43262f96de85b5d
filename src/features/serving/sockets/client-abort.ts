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
