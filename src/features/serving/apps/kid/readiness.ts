/** Decides when an app has opened its ports and is ready, so that its kid can report that. */

import { EventEmitter, once } from 'node:events'
import { KidError } from '../../../../common/errors.js'
import type { KidProcess } from '../../../../kid/lifecycle/kid-process.js'
import { writeLogLine } from '../../../../kid/runtime/handler/log.js'
import { mustListenHint, startFailurePrefix } from '../../../../protocol/kid-settings.js'
import { reportToParent } from './clientless-app.js'
import type { ListenerClaims } from './listener-claims.js'

/** How long to wait for a first `listen()` after the app's module has been evaluated. */
const firstListenTimeoutMs = 1_000
/** The same if the export may be the app's `start()` function. */
const startFunctionTimeoutMs = 10_000
/** The part of `readyTimeout` that is kept for serving such an export after all. */
const exportReserveMs = 2_000
/** How long an app with `mustListen` may take, unless `readyTimeout` is set. */
const requiredListenTimeoutMs = 60_000

type ListenWaitEnd = 'started' | 'timeout' | 'emptyLoop'

/** The progress of an app's startup. */
export class AppReadiness {
  /** Whether `#waitForListen()` handles an empty event loop. */
  isAwaitingListen = false
  readonly #kid: KidProcess
  readonly #listenerClaims: ListenerClaims
  readonly #isListening: () => boolean
  /** `complete`: the app listens on all expected addresses, or the wait for them has timed out. */
  readonly #startupEvents = new EventEmitter<Record<'complete' | 'ready', []>>()
  /** Settles when the app has called `process.send('ready')`, or does not need to. */
  readonly readySignal: Promise<unknown> = once(this.#startupEvents, 'ready')
  #listenTimer: NodeJS.Timeout | undefined
  #listenCount = 0
  #hasTimedOut = false
  /** Whether `waitForAddresses()` has settled. */
  #hasFinished = false
  #hasForked = false

  constructor(kid: KidProcess, listenerClaims: ListenerClaims, isListening: () => boolean) {
    this.#kid = kid
    this.#listenerClaims = listenerClaims
    this.#isListening = isListening
  }

  markReady(): void {
    this.#startupEvents.emit('ready')
  }

  /** Ends every wait, because the parent decides when a unit is up. */
  onFirstFork(): void {
    this.#hasForked = true
    clearTimeout(this.#listenTimer)
    this.#startupEvents.emit('complete')
    this.markReady()
  }

  /** Called after each `listen()` of an app that is not part of a unit. */
  onListening(isUp: boolean): void {
    this.#listenCount++
    if (this.#hasTimedOut) this.#reportMissingAddresses()
    // The timer keeps running, because this server may be a probe.
    if (this.#listenerClaims.hasClaimedAll) this.#startupEvents.emit('complete')
    else if (!isUp && !this.#hasFinished) this.#waitForMoreListenCalls()
  }

  /**
   * Settles when the app opens the last expected address, when the wait for that times out, or when
   * the app forks. A server that is closed in its `listening` callback has only probed its port, and
   * does not count.
   */
  async waitForAddresses(): Promise<void> {
    if (!this.#listenerClaims.hasClaimedAll) {
      if (this.#isListening()) this.#waitForMoreListenCalls()
      await once(this.#startupEvents, 'complete')
    }
    while (true) {
      const listenCount = this.#listenCount
      // Not setImmediate(): a crash or long work in the app's next callback would fail the start.
      await new Promise((resolve) => process.nextTick(resolve))
      if (this.#hasForked) return
      // The next probe has begun meanwhile.
      if (listenCount !== this.#listenCount) continue
      if (this.#isListening()) {
        if (this.#listenerClaims.hasClaimedAll || this.#hasTimedOut) break
        if (this.#listenTimer === undefined) this.#waitForMoreListenCalls()
      }
      await once(this.#startupEvents, 'complete')
    }
    clearTimeout(this.#listenTimer)
    this.#hasFinished = true
  }

  /** Gives an app whose module has been evaluated a moment to listen. */
  waitForFirstListen(): Promise<void> {
    return new Promise((resolve) => {
      const timer = setTimeout(resolve, firstListenTimeoutMs)
      // Clear the timer, or it would count as pending work of the app.
      this.#startupEvents.once('complete', () => resolve(clearTimeout(timer)))
    })
  }

  /**
   * Replaces `waitForFirstListen()` for an export that may be the app's `start()`, which must not
   * run again for each client. An app whose event loop is empty will not listen any more.
   */
  async waitForStartFunction(path: string): Promise<void> {
    const { readyTimeout, given } = this.#kid.startupInfo.settings
    const deadline = Math.min(
      performance.now() + startFunctionTimeoutMs,
      given.includes('readyTimeout') ? readyTimeout - exportReserveMs : Infinity,
    )
    await this.waitForFirstListen()
    const timeoutMs = deadline - performance.now()
    if (this.#hasStarted || timeoutMs <= 0) return
    writeLogLine(
      'info',
      'preforkd.app.awaiting_listen',
      `waiting for the app to listen, for up to ${Math.ceil(timeoutMs / 1_000)} s more: the function that ${path} exports declares no parameter; if it is a TCP handler, use --handler`,
    )
    await this.#waitForListen(timeoutMs)
  }

  /**
   * Replaces `waitForFirstListen()` if the export must not be served.
   * @throws KidError if the app does not listen
   */
  async requireListen(path: string): Promise<void> {
    await this.waitForFirstListen()
    if (this.#hasStarted) return
    writeLogLine(
      'info',
      'preforkd.app.awaiting_listen',
      `waiting for the app to listen: the export of ${path} is not served, because the running release listens itself`,
    )
    const describeTimeout = () =>
      `${path} has not called listen() after ${Math.round(performance.now() / 1_000)} s${mustListenHint}`
    // Only the parent can enforce `readyTimeout`, which it extends on a busy machine.
    const { given, readyTimeout } = this.#kid.startupInfo.settings
    const hasReadyTimeout = given.includes('readyTimeout')
    if (hasReadyTimeout)
      this.#kid.handleDependencies.signal.addEventListener('abort', () => {
        // The parent's clock has started earlier. An abort long before that is a stop.
        if (this.isAwaitingListen && performance.now() > readyTimeout - exportReserveMs)
          process.stderr.write(`${startFailurePrefix}${describeTimeout()}\n`)
      })
    const end = await this.#waitForListen(
      hasReadyTimeout ? undefined : requiredListenTimeoutMs - firstListenTimeoutMs,
    )
    if (end === 'started' || this.#hasStarted || this.#kid.drain.hasStarted) return
    throw new KidError(
      end === 'timeout'
        ? describeTimeout()
        : `${path} exited without calling listen()${mustListenHint}`,
    )
  }

  get #hasStarted(): boolean {
    return this.#isListening() || this.#hasForked
  }

  /** Does not keep the event loop alive. */
  #waitForListen(timeoutMs: number | undefined): Promise<ListenWaitEnd> {
    this.isAwaitingListen = true
    return new Promise((resolve) => {
      const stopWaiting = (end: ListenWaitEnd) => {
        this.isAwaitingListen = false
        clearTimeout(timer)
        process.off('beforeExit', onEmptyLoop)
        this.#startupEvents.off('complete', onComplete)
        // A promise alone would not revive an empty event loop.
        setImmediate(resolve, end)
      }
      const onEmptyLoop = () => stopWaiting('emptyLoop')
      // Deferred, because a probe is closed in its `listening` callback.
      const onComplete = () => setImmediate(() => this.#hasStarted && stopWaiting('started'))
      const timer = timeoutMs && setTimeout(stopWaiting, timeoutMs, 'timeout').unref()
      process.on('beforeExit', onEmptyLoop)
      this.#startupEvents.on('complete', onComplete)
    })
  }

  /**
   * Waits for further `listen()` calls before the kid reports ready. In a reload the old kids keep
   * serving until then, so the wait for their ports can be long.
   */
  #waitForMoreListenCalls(): void {
    const claims = this.#listenerClaims
    const portWaitMs = claims.missingAddresses.length > 0 ? this.#portWaitMs : 0
    const stopWaiting = () => {
      this.#listenTimer = undefined
      // The app may have closed the port again after probing it.
      if (!this.#isListening()) return
      this.#hasTimedOut = true
      if (portWaitMs > 0) {
        const waitText = `${Math.round(portWaitMs / 1_000)} s`
        const missingList = claims.missingAddresses.join(', ')
        this.#kid.handle.log.warn(
          { event: 'preforkd.listener.dropped' },
          `the new release does not listen on ${missingList} after ${waitText}: the reload continues without it`,
        )
        this.#reportMissingAddresses()
        claims.stopWaitingForMissing()
      }
      this.#startupEvents.emit('complete')
    }
    clearTimeout(this.#listenTimer)
    this.#listenTimer = setTimeout(stopWaiting, Math.max(claims.nextListenTimeoutMs, portWaitMs))
  }

  #reportMissingAddresses(): void {
    const { progressFd } = this.#kid.startupInfo.settings
    reportToParent(progressFd, this.#listenerClaims.missingAddresses.join(', '))
  }

  /**
   * A release that drops a port must still be up within `readyTimeout`, which counts from the
   * spawn.
   */
  get #portWaitMs(): number {
    const { portWaitMs = 0, readyTimeout, given } = this.#kid.startupInfo.settings
    if (!given.includes('readyTimeout')) return portWaitMs
    return Math.min(portWaitMs, (readyTimeout - performance.now()) / 2)
  }
}
