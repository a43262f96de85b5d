/** The graceful shutdown of a kid: one sequence of steps, with one deadline and one poll. */

import { exitCodes } from '../../common/errors.js'
import type { LogEvent } from '../../common/log-events.js'
import type { Connection } from '../runtime/loop/connection.js'
import type { Connections } from '../runtime/loop/connections.js'
import type { DetachedConnections } from '../runtime/loop/detached.js'
import type { Inheritance } from '../runtime/loop/inheritance.js'
import type { Loop } from '../runtime/loop/loop.js'
import { countOf, type DrainStep, logCut, type Pending } from './cuts.js'
import { type DrainTimes, drainTimes, listenerReserveMs } from './drain-times.js'
import type { AppWork, KidFeature, KidService } from './feature.js'
import { ShutdownSignal, type SignalledKid } from './shutdown-signal.js'
import { StreamCloser } from './stream-closer.js'

const pollIntervalMs = 50

/** How long teardown may take after a quick stop. The parent kills the kid soon after that. */
const quickTeardownMs = 500

/** A handler's detached connections are asked to close within this share of the timeout. */
const detachedShare = 0.5

/** How long the app may say goodbye on its streams before the kid starts to close them. */
const goodbyeMs = 1_000

/** What the sequence needs of its kid. `KidProcess` documents the members. */
interface DrainedKid extends SignalledKid {
  readonly inheritance: Inheritance
  readonly loop: Loop
  readonly connections: Connections
  readonly detached: DetachedConnections
  readonly features: readonly KidFeature[]
  readonly service: KidService | undefined
  readonly isSetUp: boolean
  readonly isInUnit: boolean
  readonly isInterrupted: boolean
  beforeEndSignal: ((hasHandler: boolean) => Promise<void>) | undefined
  readonly pendingWorkers: (() => Pending[]) | undefined
  stopAccepting(): void
  runExitHooks(): Promise<void>
  runOrLog(event: LogEvent, failure: string, action: () => unknown): Promise<void>
}

export class Drain {
  /** The app's listeners for SIGTERM. */
  readonly signal: ShutdownSignal
  /** Whether the whole server is stopping. */
  isStopping = false
  readonly #kid: DrainedKid
  readonly #closer = new StreamCloser()
  /** `teardown` also ends a sequence that a quick stop has overtaken. */
  #phase: 'serving' | 'draining' | 'signalled' | 'teardown' = 'serving'
  #startedAt = 0
  /** When the parent kills the kid. */
  #deadline = Number.POSITIVE_INFINITY
  /** The time of the last response, or the start of the drain if that is later. */
  #lastResponseAt = 0
  /** From this time on, each poll closes some of the streams of an app that was signalled. */
  #closeStreamsAt = Number.POSITIVE_INFINITY
  /** The work that was still pending when it could delay the signal no longer. */
  #workLeft: Pending[] = []
  /** Ends the current pause. */
  #resume: (() => void) | undefined

  constructor(kid: DrainedKid) {
    this.#kid = kid
    this.signal = new ShutdownSignal(kid, () => this.wake())
  }

  get hasStarted(): boolean {
    return this.#phase !== 'serving'
  }

  get #isTearingDown(): boolean {
    return this.#phase === 'teardown'
  }

  /** The limits of the steps. They move, so read them at each poll. */
  get times(): DrainTimes {
    const { settings } = this.#kid.inheritance
    return drainTimes({
      startedAt: this.#startedAt,
      lastResponseAt: this.#lastResponseAt,
      deadline: this.#deadline,
      timeoutMs: settings[this.#timeoutOption],
      isHurried: this.isStopping || settings.reloadStep === 0,
      waitForWork: settings.waitForWork,
    })
  }

  /** Whether the app gets a signal, or a message within its unit, and so ends by itself. */
  get #isAppInCharge(): boolean {
    const { runsProgram, isInUnit } = this.#kid
    return runsProgram && (this.signal.hasListeners || isInUnit)
  }

  /** Starts the sequence, unless it is running. `reason` is passed to detached connections. */
  start(reason: string): void {
    if (this.hasStarted) return
    this.#stopAccepting(reason)
    // Deferred, because a handler may be running.
    queueMicrotask(() => void this.#run())
  }

  /** The server stops, so `stopTimeout` applies from now on, also to a kid that already drains. */
  hurry(): void {
    if (this.isStopping) return
    this.isStopping = true
    const { stopTimeout } = this.#kid.inheritance.settings
    this.#deadline = Math.min(this.#deadline, performance.now() + stopTimeout)
    if (this.hasStarted) this.#kid.detached.terminateAll('drain', stopTimeout * detachedShare)
  }

  /** A quick stop: drops all connections, and skips every step but teardown. */
  quit(): void {
    const { connections, detached } = this.#kid
    if (!this.hasStarted) this.#stopAccepting('quit')
    // Some detached connections may not have been asked to close yet.
    detached.terminateAll('quit', 0)
    connections.destroyAll()
    detached.destroyAll()
    setTimeout(() => process.exit(exitCodes.stopped), quickTeardownMs)
    void this.#tearDown(true)
  }

  /** Polls now, because the current step may be done. */
  wake(): void {
    this.#resume?.()
  }

  /** A response has ended, possibly between two polls. */
  onResponse(): void {
    this.#lastResponseAt = performance.now()
  }

  /**
   * The app's listener is about to run, here or in the primary of the unit. It may end the process
   * at any time, and its `server.close()` would wait for the streams forever.
   */
  onSignal(): void {
    const { workBy, signalBy } = this.times
    this.#logCut('wait for work', this.#workLeft.splice(0), workBy < signalBy)
    this.#closeStreamsAt = Math.min(this.#closeStreamsAt, performance.now() + goodbyeMs)
  }

  /** Polls until a condition holds. */
  async until(isDone: () => boolean): Promise<void> {
    for (this.#poll(); !isDone(); this.#poll()) await this.#pause()
  }

  async #run(): Promise<void> {
    const kid = this.#kid
    await this.#finishRequests()
    if (this.#isAppInCharge) await this.#waitForWork()
    if (kid.isInUnit) await this.#waitForUnit()
    if (!this.#isAppInCharge) await this.#closeStreamsAndFinishWork()
    // A quick stop has destroyed the connections, which must not look like the end of a step.
    if (this.#isTearingDown) return
    await kid.runOrLog(
      'preforkd.shutdown.close_failed',
      'the end of the app failed: closing the app threw an error',
      () => kid.service?.end?.(),
    )
    if (this.signal.hasListeners && !this.#isTearingDown) await this.#signalApp()
    await this.#tearDown(false)
  }

  /** Closes the listeners first, so that the parent can rely on this kid accepting nothing more. */
  #stopAccepting(reason: string): void {
    const timeoutMs = this.#kid.inheritance.settings[this.#timeoutOption]
    this.#phase = 'draining'
    this.#startedAt = performance.now()
    this.#lastResponseAt = this.#startedAt
    this.#deadline = Math.min(this.#deadline, this.#startedAt + timeoutMs)
    this.#kid.stopAccepting()
    this.#kid.detached.terminateAll(reason, timeoutMs * detachedShare)
  }

  /** Waits until no client waits for a response. */
  async #finishRequests(): Promise<void> {
    const { connections } = this.#kid
    const isFinished = (each: Connection) => this.isFinished(each)
    await this.until(() => connections.every(isFinished) || this.#isPast('signalBy'))
  }

  /**
   * Whether a connection is no reason to stay in the step "finish requests". One that is merely
   * quiet may still get a response, so it stays as long as possible if no listener is waiting.
   */
  isFinished(connection: Connection): boolean {
    const { connections } = this.#kid
    return this.#isAppInCharge ? connections.isIdle(connection) : connections.isStream(connection)
  }

  /** Delays the signal for the work that follows responses, such as mail and webhooks. */
  async #waitForWork(): Promise<void> {
    // A job has no responses. It is signalled at once, and finishes its work itself.
    if (this.#kid.inheritance.settings.hasClients === false && this.signal.hasListeners) return
    let work: Pending[]
    do work = await this.#pollWork('workBy')
    while (work.some(canFinish) && !this.#isPast('workBy'))
    if (this.signal.receivedAt === undefined) this.#workLeft = work
  }

  /** The processes of a unit exit in a fixed order. */
  async #waitForUnit(): Promise<void> {
    const kid = this.#kid
    const { hasListeners } = this.signal
    await kid.runOrLog(
      'preforkd.shutdown.cluster_failed',
      'the end of the unit failed: could not shut down the node:cluster primary and its workers in order',
      () => kid.beforeEndSignal?.(hasListeners),
    )
    kid.beforeEndSignal = undefined
  }

  /**
   * For an app without a listener, and for a handler. Nothing else protects their work, so it gets
   * all the time. The streams of sessions stay open meanwhile, because they carry its results.
   */
  async #closeStreamsAndFinishWork(): Promise<void> {
    const { connections, detached, runsProgram } = this.#kid
    let work: Pending[]
    for (;;) {
      // Closing a connection may start more work, so only a poll after the last one counts.
      const wasOpen = this.#hasConnections
      work = await this.#pollWork('timersBy')
      const isWorking = work.some(canFinish) && !this.#isPast('signalBy')
      if (!wasOpen && !isWorking) break
      const streams = isWorking ? [] : connections.streams(this.#isPast('longPollsBy'))
      this.#closer.closeSome(runsProgram ? [...detached.all, ...streams] : streams, this.#deadline)
      if (this.#work === undefined && this.#hasConnections) await this.#pause()
    }
    const { timersBy, signalBy } = this.times
    this.#logCut('wait for work', work, timersBy < signalBy && !work.some(canFinish))
  }

  /** Calls the app's listeners, and gives them all the time that is left. */
  async #signalApp(): Promise<void> {
    const { signal } = this
    const kid = this.#kid
    this.#logCut('finish requests', signal.receivedAt === undefined ? this.#openResponses : [])
    this.#phase = 'signalled'
    // Otherwise the event loop would never be seen to be empty.
    kid.loop.commands.unref()
    this.onSignal()
    const signalledAt = signal.send()
    // What the listener waits for may not show, such as the next tick of an interval.
    const idleFrom = signalledAt + listenerReserveMs(kid.inheritance.settings[this.#timeoutOption])
    const isOver = () => signal.isDone || this.#isPast('exitBy')
    await this.until(() => isOver() || performance.now() >= idleFrom)
    let pending: Pending[] = []
    while (!signal.isDone) {
      if (this.#work === undefined) await this.#pause()
      const work = await this.#pollWork('exitBy')
      pending = [
        ...signal.pending,
        ...(kid.pendingWorkers?.() ?? []),
        ...work.filter(canFinish),
        ...this.#openConnections,
      ]
      if (pending.length === 0 || isOver()) break
    }
    kid.loop.commands.ref()
    if (!signal.isDone) this.#logCut('signal the app', pending)
    // A listener that is done may have left connections open.
    await this.until(() => !this.#hasConnections)
  }

  async #tearDown(isQuickStop: boolean): Promise<void> {
    if (this.#isTearingDown) return
    this.#phase = 'teardown'
    const kid = this.#kid
    const { features, service, handle } = kid
    kid.loop.dispatch({ type: 'report' })
    // The parent may need several reads for the features' last output, so continue meanwhile.
    const { stopTimeout } = kid.inheritance.settings
    const flushTimeoutMs = isQuickStop ? quickTeardownMs : listenerReserveMs(stopTimeout)
    const flushed = Promise.all(features.map((feature) => feature.finish?.(flushTimeoutMs)))
    if (kid.isSetUp)
      await kid.runOrLog('preforkd.shutdown.teardown_failed', 'teardown failed', () =>
        service?.hooks?.teardown?.(handle),
      )
    await kid.runExitHooks()
    await flushed
    for (const feature of features) await feature.close?.(isQuickStop)
    // For the handler's child processes. This process exits before it could handle the signal.
    if (kid.isInterrupted && !isQuickStop) process.kill(0, 'SIGINT')
    process.exit(exitCodes.stopped)
  }

  /** What every poll does, in every step. */
  #poll(): void {
    const { connections, detached, loop, inheritance } = this.#kid
    const now = performance.now()
    // The parent restarts the timeout of a replaced kid while its queue shrinks.
    if (loop.overload.hasQueue && !this.isStopping)
      this.#deadline = now + inheritance.settings.leaveTimeout
    connections.parking.pollDrain()
    const isServed = (each: Connection) => each.runningWork === 0 || connections.isIdle(each)
    if (!connections.every(isServed)) this.#lastResponseAt = now
    if (now >= this.#closeStreamsAt)
      this.#closer.closeSome([...detached.all, ...connections.longLived()], this.#deadline)
  }

  /** Unref'd, because a process of a unit exits when its event loop is empty. */
  #pause(): Promise<void> {
    return new Promise((resolve) => {
      const timer = setTimeout(resolve, pollIntervalMs).unref()
      this.#resume = () => resolve(clearTimeout(timer))
    })
  }

  /** Pauses and polls once, and returns the app's pending work. Does not pause without an app. */
  async #pollWork(limit: 'workBy' | 'timersBy' | 'exitBy'): Promise<Pending[]> {
    let work: Pending[] = []
    const scope = {
      timersBy: this.times[limit],
      startedSince: 2 * this.#startedAt - this.times.signalBy,
      includesBackground: this.#phase === 'signalled',
    }
    await this.#kid.runOrLog(
      'preforkd.shutdown.work_check_failed',
      'the work of the program is not known: could not determine whether the app has pending work',
      async () => {
        work = (await this.#work?.poll(() => this.#pause(), scope)) ?? []
      },
    )
    this.#poll()
    return work
  }

  get #work(): AppWork | undefined {
    return this.#kid.service?.pendingWork?.(this.#phase === 'signalled')
  }

  get #hasConnections(): boolean {
    return this.#kid.connections.sockets.size + this.#kid.detached.count > 0
  }

  get #openConnections(): Pending[] {
    const count = this.#kid.connections.sockets.size + this.#kid.detached.count
    return countOf(count, 'an open connection', 'open connections')
  }

  get #openResponses(): Pending[] {
    return countOf(this.#kid.connections.countUnanswered(), 'a response', 'responses')
  }

  get #timeoutOption(): 'stopTimeout' | 'leaveTimeout' {
    return this.isStopping ? 'stopTimeout' : 'leaveTimeout'
  }

  #isPast(limit: keyof DrainTimes): boolean {
    return performance.now() >= this.times[limit]
  }

  #logCut(step: DrainStep, pending: readonly Pending[], isWorkLimit = false): void {
    const known = pending.filter(({ isUncertain }) => !isUncertain)
    if (known.length === 0 || this.#isTearingDown) return
    logCut(this.#kid.handle.log, step, known, isWorkLimit ? 'waitForWork' : this.#timeoutOption)
  }
}

function canFinish({ isTooLate }: Pending): boolean {
  return isTooLate !== true
}
