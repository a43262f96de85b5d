/** Recognizes a handler that has stopped because `kid.signal` asked it to, which is no failure. */

import type { Kid } from './handler.js'

/** Whether `kid.signal` has caused this error. */
export function isDrainAbortError(error: unknown, { signal }: Pick<Kid, 'signal'>): boolean {
  if (!(error instanceof Error) || error.name !== 'AbortError' || !signal?.aborted) return false
  // `fetch()` throws the reason itself. Most other APIs make it the cause, but `pipeline()` of
  // older Node.js releases gives none.
  if (error === signal.reason || error.cause === signal.reason) return true
  return error.cause === undefined && (error as NodeJS.ErrnoException).code === 'ABORT_ERR'
}

/** Every reload causes this, so it is logged only at debug level. */
export function logDrainAbort(kid: Kid): void {
  kid.log.debug(
    { event: 'preforkd.handler.aborted' },
    'the handler has stopped: kid.signal was aborted',
  )
}
