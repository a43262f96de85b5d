/**
 * Keeps one client's async context, such as its user in an AsyncLocalStorage, away from another.
 * Node.js starts each client from the event loop, but a kid often starts one from the code of
 * another, which has just freed a slot.
 */

import { AsyncResource } from 'node:async_hooks'
import type { Domain } from 'node:domain'
import { rootContextKey } from './shared-symbols.js'

/** A namespace of cls-hooked. `_set` has an entry for each context that was entered. */
interface Namespace {
  readonly active?: object | null
  readonly _set?: readonly unknown[]
  enter(context: object): void
  exit(context: object): void
}

const processState = process as {
  [rootContextKey]?: AsyncResource
  domain?: Domain | null
  /** A destroyed namespace is null. */
  namespaces?: Record<string, Namespace | null>
}

const createResource = (): AsyncResource => new AsyncResource('preforkd')

// No user code ever runs in the root. It comes from the kid's copy of this module, because a
// handler may load `preforkd/http` while it serves a client.
processState[rootContextKey] ??= createResource()
const rootContext = processState[rootContextKey]

/**
 * Runs `work` at once, without the caller's AsyncLocalStorage stores, domains and cls-hooked
 * contexts. A library with a private stack of contexts needs `runOnEmptyStack`.
 */
export function runInFreshContext<Result>(work: () => Result): Result {
  // An AsyncResource hides neither of these.
  const domains = exitDomains()
  const namespaceContexts = exitNamespaces()
  try {
    // A new resource each time, because before Node.js 24 `enterWith` writes to the current one.
    return rootContext.runInAsyncScope(createResource).runInAsyncScope(work)
  } catch (error) {
    // Node.js leaves the domain of an exception active, so that it gets the error.
    domains.push(...exitDomains())
    throw error
  } finally {
    exitDomains()
    for (const domain of domains) domain.enter()
    for (const [namespace, context] of namespaceContexts) namespace.enter(context)
  }
}

/** Stands in for the promise that `then` returns. An async hook would see a real one. */
class UnobservedResult {
  constructor(executor: (resolve: () => void, reject: (error: unknown) => void) => void) {
    executor(
      () => {},
      (error) => {
        throw error
      },
    )
  }
}

// A preloaded module may have replaced the global.
const NativePromise = (async () => {})().constructor as PromiseConstructor

/** A subclass, because a `constructor` on one promise would slow down every `then` in V8. */
class UnobservedPromise extends NativePromise<void> {
  static override get [Symbol.species](): PromiseConstructor {
    return UnobservedResult as unknown as PromiseConstructor
  }
}

/** Like `queueMicrotask`, but calls no async hook, and so no library can attach its context. */
const queueUnobservedMicrotask = NativePromise.prototype.then.bind(
  new UnobservedPromise((resolve) => resolve()),
)
// Fake timers may replace it later.
const { nextTick } = process

/**
 * Runs `work` in a fresh context once the caller's stack has unwound, before any I/O or timer. By
 * then every library has left the caller's context, however it keeps track of it.
 */
export function runOnEmptyStack(work: () => void): void {
  // In a microtask, the promises of `work` would overtake its ticks, unlike in any other callback.
  queueUnobservedMicrotask(() => runInFreshContext(() => nextTick(runInFreshContext, work)))
}

/**
 * Returns a function that runs `work` in the current context, and with nothing of its caller's.
 * Also use it for a handler that is called after an `await`: before Node.js 24, all promises that
 * are older than the first use of an AsyncLocalStorage share one context.
 */
export function bindToOwnContext<Args extends unknown[], Result>(
  work: (...args: Args) => Result,
): (...args: Args) => Result {
  const ownContext = createResource()
  return (...args) => runInFreshContext(() => ownContext.runInAsyncScope(work, undefined, ...args))
}

/**
 * A deeper stack consists of contexts that the app never exits, which all clients also see under
 * plain `node`. And `exit()` does nothing if a library has assigned `process.domain` itself.
 */
const maxDepth = 32

/**
 * `domain.run()` stays active after an exception, and would adopt the requests of other clients.
 * Returns the domains, the outermost first.
 */
export function exitDomains(): Domain[] {
  const domains: Domain[] = []
  while (domains.length < maxDepth) {
    const { domain } = processState
    if (typeof domain?.exit !== 'function') break
    domains.unshift(domain)
    domain.exit()
  }
  return domains
}

/** Returns the contexts that were active, the outermost first. */
function exitNamespaces(): [Namespace, object][] {
  const contexts: [Namespace, object][] = []
  const { namespaces } = processState
  if (!namespaces) return contexts
  for (const namespace of Object.values(namespaces)) {
    const depth = Math.min(maxDepth, namespace?._set?.length ?? 0)
    for (let count = 0; count < depth && namespace?.active; count++) {
      contexts.push([namespace, namespace.active])
      namespace.exit(namespace.active)
    }
  }
  return contexts.reverse()
}
