/**
 * Keeps `kid.signal` from retaining closed sockets. Handlers add `() => socket.end()` for each
 * connection, and rarely remove it. Only such listeners are collected with their connection: any
 * other one may have data to save.
 */

type AddArguments = Parameters<AbortSignal['addEventListener']>

const closingCallPattern =
  /^(\(\)=>|function[\w$]*\(\))\{?[\w$.]+\.(end|destroy|destroySoon)\(('[^']*'|"[^"]*"|`[^`$]*`)?\);?\}?$/

/** Whether a function does nothing but close a stream, at most with a fixed text. */
function onlyClosesStream(sourceText: string): boolean {
  return closingCallPattern.test(sourceText.replace(/\s/g, ''))
}

class ClosingListeners {
  /** The `kid` object whose `signal` the running code has just read. */
  #reader: object | undefined
  readonly #firstBySourceText = new Map<string, object>()
  /** Keyed by a connection's `kid` object, and by each of its closing listeners. */
  readonly #targetsByOwner = new WeakMap<object, EventTarget>()
  readonly #targets = new Set<WeakRef<EventTarget>>()
  readonly #registry = new FinalizationRegistry<WeakRef<EventTarget>>((reference) =>
    this.#targets.delete(reference),
  )

  constructor(signal: AbortSignal) {
    const add = signal.addEventListener.bind(signal)
    const remove = signal.removeEventListener.bind(signal)
    const dispatch = (): void => {
      for (const target of this.#targets) target.deref()?.dispatchEvent(new Event('abort'))
    }
    signal.addEventListener = (...args: AddArguments): void => {
      const target = this.#chooseTarget(args[1])
      if (target !== undefined) target.addEventListener(...args)
      else add(...args)
      if (signal.aborted) return
      // Close last, because other listeners may still write.
      remove('abort', dispatch)
      add('abort', dispatch)
    }
    signal.removeEventListener = (...args: AddArguments): void => {
      this.#targetsByOwner.get(args[1])?.removeEventListener(...args)
      remove(...args)
    }
  }

  setReader(kid: object): void {
    if (this.#reader === undefined) queueMicrotask(() => (this.#reader = undefined))
    this.#reader = kid
  }

  /** Returns the weakly held target for a listener, or undefined if the signal must keep it. */
  #chooseTarget(listener: unknown): EventTarget | undefined {
    const kid = this.#reader
    this.#reader = undefined
    if (kid === undefined || typeof listener !== 'function') return undefined
    const sourceText = Function.prototype.toString.call(listener)
    if (!onlyClosesStream(sourceText)) return undefined
    // The first may close something that all connections share, such as a database pool.
    if (!this.#firstBySourceText.has(sourceText)) this.#firstBySourceText.set(sourceText, listener)
    if (this.#firstBySourceText.get(sourceText) === listener) return undefined
    const target = this.#targetsByOwner.get(kid) ?? this.#createTarget()
    this.#targetsByOwner.set(kid, target).set(listener, target)
    return target
  }

  #createTarget(): EventTarget {
    const target = new EventTarget()
    const reference = new WeakRef(target)
    this.#targets.add(reference)
    this.#registry.register(target, reference)
    return target
  }
}

const listenersBySignal = new WeakMap<AbortSignal, ClosingListeners>()

/** Ties a closing listener that is added next, in this turn, to the `kid` object of a connection. */
export function recordSignalReader(signal: AbortSignal, kid: object): void {
  const listeners = listenersBySignal.get(signal) ?? new ClosingListeners(signal)
  listenersBySignal.set(signal, listeners)
  listeners.setReader(kid)
}
