/** Runs the app's SIGTERM or SIGINT listeners as if the signal arrived now, and follows them. */

import { once } from 'node:events'
import { constants } from 'node:os'
import { types } from 'node:util'
import type { Kid } from '../runtime/handler/handler.js'
import { findListeners } from '../runtime/handler/listeners.js'
import type { KidStartupInfo } from '../runtime/loop/startup-info.js'
import { describePendingCount, type PendingItem } from './drain-rules/pending-items.js'

/** The listener for signals that only the parent handles. */
export const ignoreSignal = () => {}

/** A SIGINT that reaches a kid this long before the parent's `isInterrupted` was sent to both. */
const sameSigintWindowMs = 1_000

type ListenerChoice = [signal: 'SIGTERM' | 'SIGINT', kidListener: () => void]

export interface SignalledKid {
  readonly startupInfo: KidStartupInfo
  readonly handle: Kid
  readonly runsApp: boolean
  announceAndDrain(reason: string): void
}

export class ShutdownSignal {
  /** When the listeners were called, by `callListeners` or by a real signal. */
  receivedAt: number | undefined
  /** Whether the app has signalled itself again (NestJS, signal-exit), or its loop is empty. */
  isDone = false
  /** Whether SIGINT is stopping the server. */
  isInterrupted = false
  readonly #kid: SignalledKid
  readonly #onDone: () => void
  /** How many listeners have returned a promise that has not settled. */
  #runningListenerCount = 0
  /** How many ref'd timers and intervals there were before the listeners ran. */
  #timerCountBeforeSignal = 0
  /** When a real SIGINT last reached the app's own listeners. */
  #sigintAt = Number.NEGATIVE_INFINITY

  constructor(kid: SignalledKid, onDone: () => void) {
    this.#kid = kid
    this.#onDone = onDone
  }

  /** The kid's own listener for SIGTERM. It runs before those of the app. */
  readonly onSigterm = (): void => {
    const isHandled = hasOtherListeners('SIGTERM', this.onSigterm)
    if (isHandled) this.#markReceived()
    else if (this.receivedAt !== undefined) this.#markDone()
    this.#kid.announceAndDrain('SIGTERM')
  }

  /** The kid's own listener for SIGINT, which alone starts no drain. */
  readonly onSigint = (): void => {
    if (!hasAppListeners('SIGINT', this.onSigint)) return
    this.#sigintAt = performance.now()
    if (this.isInterrupted) this.#markReceived()
  }

  /**
   * The parent got SIGINT. Supervisors such as pm2 signal the kids too, and the app's listeners must
   * not run again: many take a second SIGINT as the order to exit at once.
   */
  onInterrupt(): void {
    this.isInterrupted = true
    if (performance.now() - this.#sigintAt < sameSigintWindowMs) this.#markReceived()
  }

  /** Whether the app or its framework listens for the signal, or did when it arrived. */
  get hasListeners(): boolean {
    return this.receivedAt !== undefined || hasOtherListeners(...this.#chooseSignal)
  }

  /** The same, without signal-exit, which many packages load and which only ends the process. */
  get hasOwnListeners(): boolean {
    return this.receivedAt !== undefined || hasAppListeners(...this.#chooseSignal)
  }

  /**
   * Calls `callback` when the app adds its first listener for either signal, or now if a preloaded
   * module has. That is synchronous, because the app may go on to block.
   */
  onFirstListener(callback: () => void): void {
    const kidListeners = { SIGTERM: this.onSigterm, SIGINT: this.onSigint }
    const onNewListener = (name: string | symbol): void => {
      if (name !== 'SIGTERM' && name !== 'SIGINT') return
      // The count does not include the new listener yet.
      if (countOtherListeners(name, kidListeners[name]) < countSignalExitListeners()) return
      process.off('newListener', onNewListener)
      callback()
    }
    if (this.hasOwnListeners) callback()
    else {
      process.on('newListener', onNewListener)
      // The drain adds listeners of its own.
      this.#kid.handle.signal.addEventListener('abort', () =>
        process.off('newListener', onNewListener),
      )
    }
  }

  /** What shows that the listeners are still running, even if no work of the app is tracked. */
  get pendingItems(): PendingItem[] {
    const newTimers = Math.max(0, countTimers() - this.#timerCountBeforeSignal)
    return [
      ...describePendingCount(this.#runningListenerCount, 'an async listener', 'async listeners'),
      ...describePendingCount(
        newTimers,
        'a timer or interval of the listener',
        'timers or intervals',
      ),
    ]
  }

  /** Calls the listeners, unless a real signal has done so. */
  callListeners(): void {
    void waitForEmptyLoop().then(this.#markDone)
    if (this.receivedAt !== undefined) return
    const [signal, kidListener] = this.#chooseSignal
    this.#markReceived()
    // Libraries such as signal-exit do nothing unless their listener is the only one.
    process.off(signal, kidListener)
    // But after the app's `once` listener, signal-exit would be alone and cut that listener's work.
    if (signal === 'SIGINT' && countSignalExitListeners() > 0) process.on(signal, ignoreSignal)
    // A library may remove the last listener and signal itself to kill the process. But teardown
    // must still run.
    process.on('removeListener', (name) => {
      if (name === signal && process.listenerCount(name) === 0) process.on(name, this.#markDone)
    })
    try {
      // Not `emit()`, which discards the promises of async listeners.
      for (const listener of process.rawListeners(signal))
        this.#trackListenerResult(
          Reflect.apply(listener, process, [signal, constants.signals[signal]]),
        )
    } catch (err) {
      this.#kid.handle.log.error(
        { event: 'preforkd.shutdown.signal_listener_failed', err },
        `a listener for ${signal} failed`,
      )
      this.#markDone()
    }
    process.on(signal, this.#markDone).off(signal, ignoreSignal)
  }

  /** If the app has no listener for the signal that it should get, the other's stand in. */
  get #chooseSignal(): ListenerChoice {
    const { runsApp, startupInfo } = this.#kid
    const sigterm: ListenerChoice = ['SIGTERM', this.onSigterm]
    if (!runsApp) return sigterm
    const sigint: ListenerChoice = ['SIGINT', this.onSigint]
    const prefersSigint = this.isInterrupted || startupInfo.settings.stopSignal === 'SIGINT'
    const [preferred, other] = prefersSigint ? [sigint, sigterm] : [sigterm, sigint]
    // signal-exit listens for both signals, but an app may have removed its listeners.
    const otherHasMore = countOtherListeners(...other) > countOtherListeners(...preferred)
    return otherHasMore && !hasAppListeners(...preferred) ? other : preferred
  }

  #markReceived(): void {
    if (this.receivedAt === undefined) this.#timerCountBeforeSignal = countTimers()
    this.receivedAt ??= performance.now()
  }

  #trackListenerResult(result: unknown): void {
    // Not any thenable, because a query builder would run its query.
    if (!(types.isPromise(result) || result instanceof globalThis.Promise)) return
    this.#runningListenerCount++
    // A rejection stays unhandled, as under `node`.
    void result.finally(() => this.#runningListenerCount--)
  }

  readonly #markDone = (): void => {
    this.isDone = true
    this.#onDone()
  }
}

/** Settles when nothing keeps the event loop alive. */
export function waitForEmptyLoop(): Promise<unknown> {
  return once(process, 'beforeExit')
}

function hasOtherListeners(signal: NodeJS.Signals, kidListener: () => void): boolean {
  return countOtherListeners(signal, kidListener) > 0
}

function hasAppListeners(signal: NodeJS.Signals, kidListener: () => void): boolean {
  return countOtherListeners(signal, kidListener) > countSignalExitListeners()
}

function countOtherListeners(signal: NodeJS.Signals, kidListener: () => void): number {
  return process.listenerCount(signal) - Number(findListeners(process, signal).has(kidListener))
}

/** Versions 3 and 4 of signal-exit publish this, so that their copies recognize each other. */
function countSignalExitListeners(): number {
  const emitters: ({ count?: number } | undefined)[] = [
    Reflect.get(process, '__signal_exit_emitter__'),
    Reflect.get(globalThis, Symbol.for('signal-exit emitter')),
  ]
  return emitters.reduce((sum, each) => sum + (each?.count ?? 0), 0)
}

/** The ref'd timers and intervals of this process. */
export function countTimers(): number {
  return process.getActiveResourcesInfo().filter((kind) => kind === 'Timeout').length
}
