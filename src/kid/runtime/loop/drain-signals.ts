/** The `kid.signal` of each connection. */

/**
 * Handlers add a listener per connection, and rarely remove it. On the kid's own signal, it would
 * keep its socket until the kid exits. So each connection gets a signal of its own, which is
 * referenced weakly: it still fires for work that outlives the connection and has kept the signal,
 * the `kid` object or the socket. `AbortSignal.any()` would retain every signal with a listener.
 */
class DependentSignals {
  readonly #signals = new Set<WeakRef<AbortSignal>>()
  readonly #controllers = new WeakMap<AbortSignal, AbortController>()
  readonly #registry = new FinalizationRegistry<WeakRef<AbortSignal>>((reference) =>
    this.#signals.delete(reference),
  )

  constructor(source: AbortSignal) {
    source.addEventListener('abort', () => {
      for (const reference of this.#signals) {
        const signal = reference.deref()
        if (signal !== undefined) this.#controllers.get(signal)?.abort(source.reason)
      }
    })
  }

  createSignal(): AbortSignal {
    const controller = new AbortController()
    const { signal } = controller
    const reference = new WeakRef(signal)
    this.#controllers.set(signal, controller)
    this.#signals.add(reference)
    this.#registry.register(signal, reference)
    return signal
  }
}

const dependentsBySource = new WeakMap<AbortSignal, DependentSignals>()

/**
 * Returns a signal for one connection, which aborts with `source`. The first caller gets `source`
 * itself, because a handler without `setup` starts its kid's timers at its first connection.
 */
export function signalForConnection(source: AbortSignal): AbortSignal {
  if (source.aborted) return source
  const dependents = dependentsBySource.get(source)
  if (dependents !== undefined) return dependents.createSignal()
  dependentsBySource.set(source, new DependentSignals(source))
  return source
}
