/**
 * Decides who handles an error of a request or a connection. If the app has a `process` listener or
 * a domain for it, Node.js delivers it as under plain `node`. Otherwise that would end the kid, so
 * only the monitors are called.
 */

import { inspect } from 'node:util'
import { exitDomains } from './fresh-context.js'
import type { Kid } from './handler.js'
import { keepsErrorsKey } from './shared-symbols.js'

/** Whether the app threw the error, or rejected a promise with it. */
export type ErrorOrigin = NodeJS.UncaughtExceptionOrigin

/** Answers or disconnects the client, unless the app has done so. */
type Fallback = () => void

/** How long a fallback waits for the app's error handler. */
let answerTimeoutMs = 0

/**
 * Gives error handlers time for I/O, such as rendering an error page. Only for apps that listen:
 * a handler module has few slots, and each error would block one for that long.
 */
export function allowAsyncErrorHandlers(): void {
  answerTimeoutMs = 1_000
}

/**
 * Passes on an error that the kid has caught. It is raised again in the check phase, where it
 * unwinds neither the scheduler nor the HTTP parser, with the same async context and domains.
 */
export function forwardAppError(
  error: unknown,
  origin: ErrorOrigin,
  kid: Kid,
  fallback?: Fallback,
): void {
  const isForwarded = !(keepsErrorsKey in kid)
  const isHandled = isForwarded && hasErrorHandler(origin)
  const domains = exitDomains()
  if (!isHandled) fallback?.()
  if (!isForwarded) return
  setImmediate(() => {
    if (isHandled && fallback !== undefined) scheduleFallback(fallback)
    for (const domain of domains) domain.enter()
    if (!hasErrorHandler(origin)) callMonitors(error, origin)
    else if (origin === 'uncaughtException') throw error
    else void Promise.reject(error)
    exitDomains()
  })
}

/**
 * For a rejection that Node.js is about to report as unhandled. Returns true if it must go no
 * further, and false if the app handles it.
 */
export function containRejection(reason: unknown, kid: Kid, fallback: Fallback): boolean {
  const isForwarded = !(keepsErrorsKey in kid)
  if (isForwarded && hasErrorHandler('unhandledRejection')) {
    scheduleFallback(fallback)
    return false
  }
  fallback()
  if (isForwarded) callMonitors(reason, 'unhandledRejection')
  return true
}

let isStrictMode: boolean | undefined

/**
 * Whether a rejection would end the kid before `containRejection` is called. With
 * `--unhandled-rejections=strict`, Node.js raises it before it names the promise.
 */
export function mustCatchRejections(): boolean {
  if (isStrictMode === undefined) {
    const flags = [process.env.NODE_OPTIONS, ...process.execArgv].join(' ')
    const modes = [...flags.matchAll(/--unhandled[-_]rejections[= "]+(\w+)/g)]
    isStrictMode = modes.at(-1)?.[1] === 'strict'
  }
  return isStrictMode && !hasErrorHandler('unhandledRejection')
}

/** An active domain with an `error` listener sets the capture callback. */
function hasErrorHandler(origin: ErrorOrigin): boolean {
  return (
    process.listenerCount(origin) > 0 ||
    process.listenerCount('uncaughtException') > 0 ||
    process.hasUncaughtExceptionCaptureCallback()
  )
}

const pendingFallbacks = new Set<Fallback>()

/** Runs a fallback after the app's error handler, or when that handler exits the process. */
function scheduleFallback(fallback: Fallback): void {
  if (pendingFallbacks.size === 0) process.prependListener('exit', runPendingFallbacks)
  pendingFallbacks.add(fallback)
  setTimeout(runFallback, answerTimeoutMs, fallback).unref()
}

function runPendingFallbacks(): void {
  for (const fallback of pendingFallbacks) runFallback(fallback)
}

function runFallback(fallback: Fallback): void {
  pendingFallbacks.delete(fallback)
  if (pendingFallbacks.size === 0) process.off('exit', runPendingFallbacks)
  fallback()
}

function callMonitors(reason: unknown, origin: ErrorOrigin): void {
  const error = origin === 'unhandledRejection' ? toRejectionError(reason) : reason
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
