/**
 * Observes an app's promise without calling `then()`. That would mark it as handled, and Node.js
 * could no longer decide whether the app handles its rejection.
 */

import { inspect, types } from 'node:util'

/** Called before the app's listeners. Returns true to keep the rejection from them and Node.js. */
type RejectionObserver = (reason: unknown, promise: unknown) => boolean

type Emit = (this: unknown, ...args: unknown[]) => unknown

/**
 * Wraps `process.emit`, because a listener would count as handling every rejection. It becomes an
 * accessor, because signal-exit assigns a function that skips all wrappers newer than that package.
 */
export function observeUnhandledRejections(observer: RejectionObserver): void {
  const wrappers = new WeakSet<Emit>()
  const wrapEmit = (inner: Emit | undefined): Emit => {
    const wrapper: Emit = function (...args) {
      if (args[0] === 'unhandledRejection' && observer(args[1], args[2])) return true
      // node:domain replaces the inherited method when it is loaded.
      return Reflect.apply(inner ?? Object.getPrototypeOf(process).emit, this, args)
    }
    wrappers.add(wrapper)
    return wrapper
  }
  let emit = wrapEmit(Object.hasOwn(process, 'emit') ? (process.emit as Emit) : undefined)
  Reflect.defineProperty(process, 'emit', {
    configurable: true,
    get: () => emit,
    set: (replacement: Emit) => {
      emit = wrappers.has(replacement) ? replacement : wrapEmit(replacement)
    },
  })
}

const minPollIntervalMs = 5

/**
 * Calls `onSettled` if the promise settles within `timeoutMs`. It polls, and is late by up to a
 * tenth of the wait, so that thousands of slow promises cost little.
 */
export function watchSettlement(
  promise: PromiseLike<unknown>,
  timeoutMs: number,
  onSettled: () => void,
): void {
  const schedulePoll = (waitedMs: number): void => {
    const delayMs = Math.max(minPollIntervalMs, Math.floor(waitedMs / 10))
    setTimeout(() => {
      if (!isPending(promise)) onSettled()
      else if (waitedMs + delayMs < timeoutMs) schedulePoll(waitedMs + delayMs)
    }, delayMs).unref()
  }
  // Node.js does not track other thenables.
  if (!types.isPromise(promise)) promise.then(onSettled, onSettled)
  else if (isPending(promise)) schedulePoll(0)
  // Under --frozen-intrinsics, `inspect()` may show no state at all. Then the wait times out.
  else if (isPending(new Promise(() => {}))) queueMicrotask(onSettled)
}

function isPending(promise: object): boolean {
  const options = { depth: 0, colors: false, customInspect: false, maxStringLength: 0 }
  try {
    return /^[^{]*\{\s*<pending>/.test(inspect(promise, options))
  } catch {
    // A getter of its result has thrown.
    return false
  }
}
