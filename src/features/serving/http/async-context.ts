/**
 * Uses AsyncLocalStorage to attribute an uncaught error to a request. Node.js 24 and later only.
 */

import { AsyncLocalStorage } from 'node:async_hooks'

/**
 * When the connection's latest request started. Kept small, because a timer or socket created by
 * the request may retain it forever.
 */
interface ConnectionContext {
  requestStartedAt: number
}

// A store per connection adds 0.8 % CPU time to the smallest request; one per request would add 2
// to 4 %. Before Node.js 24, AsyncLocalStorage hooks every promise, which costs 10 %.
const isAsyncLocalStorageCheap = Number(process.versions.node.split('.')[0]) >= 24
const contextStorage = isAsyncLocalStorageCheap
  ? new AsyncLocalStorage<ConnectionContext>()
  : undefined

/** Starts a connection in a new async context. */
export function runInConnectionContext(begin: () => void): void {
  if (contextStorage === undefined) begin()
  else contextStorage.run({ requestStartedAt: 0 }, begin)
}

/** The context of the running code, or undefined if it has none. */
export function currentConnectionContext(): ConnectionContext | undefined {
  return contextStorage?.getStore()
}
