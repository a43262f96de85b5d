/**
 * Passes an error that the kid has caught to the app's `process` listeners, so that an error
 * tracker sees it as under plain `node`.
 */

import { inspect } from 'node:util'
import type { Kid } from './handler.js'
import { keepsErrorsKey } from './shared-symbols.js'

/** Whether the app threw the error, or rejected a promise with it. */
export type ErrorOrigin = NodeJS.UncaughtExceptionOrigin

/**
 * The listeners may exit the process. So they run in the next check phase, when the error response
 * for the client has been written.
 */
export function forwardAppError(error: unknown, origin: ErrorOrigin, kid: Kid): void {
  if (!(keepsErrorsKey in kid)) setImmediate(raiseError, error, origin)
}

/**
 * If the app handles the error, Node.js itself delivers it, with its own arguments and flags, and
 * to a domain. Otherwise that would end the kid, so only the monitors are called.
 */
function raiseError(error: unknown, origin: ErrorOrigin): void {
  const handlesExceptions =
    process.listenerCount('uncaughtException') > 0 || process.hasUncaughtExceptionCaptureCallback()
  if (origin === 'uncaughtException') {
    if (handlesExceptions) throw error
    callMonitors(error, origin)
  } else if (handlesExceptions || process.listenerCount('unhandledRejection') > 0)
    void Promise.reject(error)
  else callMonitors(toRejectionError(error), origin)
}

function callMonitors(error: unknown, origin: ErrorOrigin): void {
  ;(process as NodeJS.EventEmitter).emit('uncaughtExceptionMonitor', error, origin)
}

/** Node.js wraps a reason that has no stack of its own, so monitors can rely on an Error. */
function toRejectionError(reason: unknown): unknown {
  if (typeof reason === 'object' && reason !== null && Object.hasOwn(reason, 'stack')) return reason
  return Object.assign(new Error(`a promise was rejected with the reason ${inspect(reason)}`), {
    name: 'UnhandledPromiseRejection',
    code: 'ERR_UNHANDLED_REJECTION',
  })
}
