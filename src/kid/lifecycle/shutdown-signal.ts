/** Runs the app's own SIGTERM listeners as if the signal arrived now, and follows their progress. */

import { once } from 'node:events'
import { constants } from 'node:os'
import type { Kid } from '../runtime/handler/handler.js'
import { countOf, type Pending } from './cuts.js'

/** The listener for signals that only the parent handles. */
export const ignoreSignal = () => {}

export interface SignalledKid {
  readonly handle: Kid
  readonly runsProgram: boolean
  reportAndDrain(reason: string): void
}

export class ShutdownSignal {
  /** When the listeners were called, by `send` or by a real signal. */
  receivedAt: number | undefined
  /** Whether the app has signalled itself again (NestJS, signal-exit), or its loop is empty. */
  isDone = false
  readonly #kid: SignalledKid
  readonly #onDone: () => void
  /** How many listeners have returned a promise that has not settled. */
  #runningCount = 0
  /** How many ref'd timers and intervals there were before the listeners ran. */
  #timersBefore = 0

  constructor(kid: SignalledKid, onDone: () => void) {
    this.#kid = kid
    this.#onDone = onDone
  }

  /** The kid's own listener for SIGTERM. It runs before those of the app. */
  readonly onSigterm = (): void => {
    const isHandled = hasOtherListeners('SIGTERM', this.onSigterm)
    if (isHandled) this.#markReceived()
    else if (this.receivedAt !== undefined) this.#finish()
    this.#kid.reportAndDrain('SIGTERM')
  }

  /** Whether the app or its framework listens for the signal, or did when it arrived. */
  get hasListeners(): boolean {
    return this.receivedAt !== undefined || hasOtherListeners(...this.#signal)
  }

  /** What shows that the listeners are still running, even if no work of the app is tracked. */
  get pending(): Pending[] {
    const newTimers = Math.max(0, countTimers() - this.#timersBefore)
    return [
      ...countOf(this.#runningCount, 'an async listener', 'async listeners'),
      ...countOf(newTimers, 'a timer or interval of the listener', 'timers or intervals'),
    ]
  }

  /** Calls the listeners, unless a real signal has done so. Returns when they were called. */
  send(): number {
    void waitForEmptyLoop().then(this.#finish)
    if (this.receivedAt !== undefined) return this.receivedAt
    const [signal, kidListener] = this.#signal
    const receivedAt = this.#markReceived()
    // Libraries such as signal-exit do nothing unless their listener is the only one.
    process.off(signal, kidListener)
    // A library may remove the last listener and signal itself to kill the process. But teardown
    // must still run.
    process.on('removeListener', (name) => {
      if (name === signal && process.listenerCount(name) === 0) process.on(name, this.#finish)
    })
    try {
      // Not `emit()`, which discards the promises of async listeners.
      for (const listener of process.rawListeners(signal))
        this.#follow(Reflect.apply(listener, process, [signal, constants.signals[signal]]))
    } catch (err) {
      this.#kid.handle.log.error(
        { event: 'preforkd.shutdown.signal_listener_failed', err },
        `a listener for ${signal} failed`,
      )
      this.#finish()
    }
    process.on(signal, this.#finish)
    return receivedAt
  }

  /** pm2 stops apps with SIGINT, so one that was written for pm2 may listen only for that. */
  get #signal(): [signal: 'SIGTERM' | 'SIGINT', kidListener: () => void] {
    const expectsSigint = this.#kid.runsProgram && !hasOtherListeners('SIGTERM', this.onSigterm)
    return expectsSigint ? ['SIGINT', ignoreSignal] : ['SIGTERM', this.onSigterm]
  }

  #markReceived(): number {
    if (this.receivedAt === undefined) this.#timersBefore = countTimers()
    this.receivedAt ??= performance.now()
    return this.receivedAt
  }

  #follow(result: unknown): void {
    if (!(result instanceof Promise)) return
    this.#runningCount++
    // A rejection stays unhandled, as under `node`.
    void result.finally(() => this.#runningCount--)
  }

  readonly #finish = (): void => {
    this.isDone = true
    this.#onDone()
  }
}

/** Settles when nothing keeps the event loop alive. */
export function waitForEmptyLoop(): Promise<unknown> {
  return once(process, 'beforeExit')
}

function hasOtherListeners(signal: NodeJS.Signals, kidListener: () => void): boolean {
  return process.listeners(signal).some((listener) => listener !== kidListener)
}

function countTimers(): number {
  return process.getActiveResourcesInfo().filter((kind) => kind === 'Timeout').length
}
