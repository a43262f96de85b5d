/** The graceful shutdown of a kid: one sequence of steps, with one deadline and one poll. */

import { exitCodes } from '../../common/errors.js'
import type { LogEvent } from '../../common/log-events.js'
import { extendDrainDeadline } from '../../protocol/drain-deadline.js'
import type { Connection } from '../runtime/loop/connection.js'
import type { Connections } from '../runtime/loop/connections.js'
import type { DetachedConnections } from '../runtime/loop/detached.js'
import type { Loop } from '../runtime/loop/loop.js'
import type { KidStartupInfo } from '../runtime/loop/startup-info.js'
import {
  backgroundGraceMs,
  computeDrainDeadlines,
  type DrainDeadlines,
  signalListenerReserveMs,
} from './drain-deadlines.js'
import type { AppWork, KidFeature, KidService } from './feature.js'
import { ShutdownSignal, type SignalledKid } from './shutdown-signal.js'
import { StreamCloser } from './stream-closer.js'
import {
  canFinishInTime,
  type DrainStep,
  describePendingCount,
  isAwaitedWork,
  logBackgroundWork,
  logUnfinishedWork,
  type PendingItem,
} from './unfinished-work.js'

const pollIntervalMs = 50

/** How long teardown may take after a quick stop. The parent kills the kid soon after that. */
const quickTeardownMs = 500

/** A handler's detached connections are asked to close within this share of the timeout. */
const detachedCloseTimeShare = 0.5

/** How long the app may send final messages on its streams before the kid starts to close them. */
const streamCloseGraceMs = 1_000

/** What the sequence needs of its kid. `KidProcess` documents the members. */
interface DrainableKid extends SignalledKid {
  readonly startupInfo: KidStartupInfo
  readonly loop: Loop
  readonly connections: Connections
  readonly detached: DetachedConnections
  readonly features: readonly KidFeature[]
  readonly service: KidService | undefined
  readonly isSetUp: boolean
  readonly isInClusterUnit: boolean
  readonly isInterrupted: boolean
  beforeShutdownSignal: ((hasHandler: boolean) => Promise<void>) | undefined
  readonly pendingWorkers: (() => PendingItem[]) | undefined
  stopAccepting(): void
  runExitHooks(): Promise<void>
  runAndLogErrors(event: LogEvent, failure: string, action: () => unknown): Promise<void>
}

export class DrainSequence {
  /** The app's listeners for SIGTERM. */
  readonly shutdownSignal: ShutdownSignal
  /** Whether the whole server is stopping. */
  isStopping = false
  readonly #kid: DrainableKid
  readonly #streamCloser = new StreamCloser()
  /** `teardown` also ends a sequence that a quick stop has overtaken. */
  #phase: 'serving' | 'draining' | 'signalled' | 'teardown' = 'serving'
  #startedAt = 0
  /** When the parent kills the kid. */
  #killDeadline = Number.POSITIVE_INFINITY
  /** The deadline of the server's stop. */
  #stopBy = Number.POSITIVE_INFINITY
  /** The time of the last response, or the start of the drain if that is later. */
  #lastResponseAt = 0
  /** When the kid last served a client, which may be long before the drain. */
  #lastClientAt = Number.NEGATIVE_INFINITY
  /** From this time on, each poll closes some of the streams of an app that was signalled. */
  #closeStreamsAt = Number.POSITIVE_INFINITY
  /** The work that was still pending when it could delay the signal no longer. */
  #unfinishedWork: PendingItem[] = []
  /** Ends the current pause. */
  #endPause: (() => void) | undefined

  constructor(kid: DrainableKid) {
    this.#kid = kid
    this.shutdownSignal = new ShutdownSignal(kid, () => this.pollNow())
  }

  get hasStarted(): boolean {
    return this.#phase !== 'serving'
  }

  get #isTearingDown(): boolean {
    return this.#phase === 'teardown'
  }

  /** The limits of the steps. They move, so read them at each poll. */
  get deadlines(): DrainDeadlines {
    const { settings } = this.#kid.startupInfo
    return computeDrainDeadlines({
      startedAt: this.#startedAt,
      lastResponseAt: this.#lastResponseAt,
      killDeadline: this.#killDeadline,
      timeoutMs: settings[this.#timeoutOption],
      isExitUrgent: this.isStopping || settings.reloadStep === 0,
      waitForWork: settings.waitForWork,
    })
  }

  /** Whether the app gets a signal, or a message within its unit, and so ends by itself. */
  get #isAppHandlingShutdown(): boolean {
    const { runsApp, isInClusterUnit } = this.#kid
    return runsApp && (this.shutdownSignal.hasListeners || isInClusterUnit)
  }

  /** Starts the sequence, unless it is running. `reason` is passed to detached connections. */
  start(reason: string): void {
    if (this.hasStarted) return
    this.#stopAccepting(reason)
    // Deferred, because a handler may be running.
    queueMicrotask(() => void this.#runSteps())
  }

  /** The server stops, so `stopTimeout` applies from now on, also to a kid that already drains. */
  applyStopTimeout(): void {
    if (this.isStopping) return
    this.isStopping = true
    const { stopTimeout } = this.#kid.startupInfo.settings
    this.#stopBy = performance.now() + stopTimeout
    this.#killDeadline = Math.min(this.#killDeadline, this.#stopBy)
    if (this.hasStarted)
      this.#kid.detached.terminateAll('drain', stopTimeout * detachedCloseTimeShare)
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
  pollNow(): void {
    this.#endPause?.()
  }

  /** A response has ended, possibly between two polls. */
  onResponse(): void {
    this.#lastResponseAt = performance.now()
    this.#lastClientAt = this.#lastResponseAt
  }

  /** The last connection has closed. In a drain it may have been idle, so that does not count. */
  onLastConnectionClosed(): void {
    if (this.hasStarted) this.pollNow()
    else this.#lastClientAt = performance.now()
  }

  /**
   * The app's listener is about to run, here or in the primary of the unit. It may end the process
   * at any time, and its `server.close()` would wait for the streams forever.
   */
  onSignal(): void {
    const { workDeadline, signalDeadline } = this.deadlines
    this.#logUnfinishedWork(
      'wait for work',
      this.#unfinishedWork.splice(0),
      workDeadline < signalDeadline,
    )
    this.#closeStreamsAt = Math.min(this.#closeStreamsAt, performance.now() + streamCloseGraceMs)
  }

  /** Polls until a condition holds. */
  async waitUntil(isDone: () => boolean): Promise<void> {
    for (this.#onPoll(); !isDone(); this.#onPoll()) await this.#sleepUntilNextPoll()
  }

  async #runSteps(): Promise<void> {
    const kid = this.#kid
    await this.#finishRequests()
    if (this.#isAppHandlingShutdown) await this.#waitForWork()
    if (kid.isInClusterUnit) await this.#waitForUnit()
    if (!this.#isAppHandlingShutdown) await this.#closeStreamsAndFinishWork()
    // A quick stop has destroyed the connections, which must not look like the end of a step.
    if (this.#isTearingDown) return
    await kid.runAndLogErrors(
      'preforkd.shutdown.close_failed',
      'the end of the app failed: closing the app threw an error',
      () => kid.service?.end?.(),
    )
    if (this.shutdownSignal.hasListeners && !this.#isTearingDown) await this.#signalApp()
    await this.#tearDown(false)
  }

  /** Closes the listeners first, so that the parent can rely on this kid accepting nothing more. */
  #stopAccepting(reason: string): void {
    const timeoutMs = this.#kid.startupInfo.settings[this.#timeoutOption]
    this.#phase = 'draining'
    this.#startedAt = performance.now()
    this.#lastResponseAt = this.#startedAt
    if (this.#hasConnections) this.#lastClientAt = this.#startedAt
    this.#killDeadline = Math.min(this.#killDeadline, this.#startedAt + timeoutMs)
    this.#kid.stopAccepting()
    this.#kid.detached.terminateAll(reason, timeoutMs * detachedCloseTimeShare)
  }

  /** Waits until no client waits for a response. */
  async #finishRequests(): Promise<void> {
    const { connections } = this.#kid
    const isFinished = (each: Connection) => this.isFinished(each)
    await this.waitUntil(
      () => connections.everyConnection(isFinished) || this.#isPastDeadline('signalDeadline'),
    )
  }

  /**
   * Whether a connection is no reason to stay in the step "finish requests". One that is merely
   * quiet may still get a response, so it stays as long as possible if no listener is waiting.
   */
  isFinished(connection: Connection): boolean {
    const { connections } = this.#kid
    return this.#isAppHandlingShutdown
      ? connections.isIdle(connection)
      : connections.isStream(connection)
  }

  /** Delays the signal for the work that follows responses, such as mail and webhooks. */
  async #waitForWork(): Promise<void> {
    // A job has no responses. It is signalled at once, and finishes its work itself.
    if (!this.#kid.startupInfo.settings.hasClients && this.shutdownSignal.hasListeners) return
    // Long polls may go on until the signal, and must not restart the wait for intervals.
    const lastClientAt = this.#lastClientAt
    let work: PendingItem[]
    do work = await this.#pollPendingWork('workDeadline', lastClientAt)
    while (work.some(canFinishInTime) && !this.#isPastDeadline('workDeadline'))
    if (this.shutdownSignal.receivedAt === undefined) this.#unfinishedWork = work
  }

  /** The processes of a unit exit in a fixed order. */
  async #waitForUnit(): Promise<void> {
    const kid = this.#kid
    const { hasListeners } = this.shutdownSignal
    await kid.runAndLogErrors(
      'preforkd.shutdown.cluster_failed',
      'the end of the unit failed: could not shut down the node:cluster primary and its workers in order',
      () => kid.beforeShutdownSignal?.(hasListeners),
    )
    kid.beforeShutdownSignal = undefined
  }

  /**
   * For an app without a listener, and for a handler. Nothing else protects their work, so it gets
   * all the time. The streams of sessions stay open meanwhile, because they carry its results.
   */
  async #closeStreamsAndFinishWork(): Promise<void> {
    const { connections, detached, runsApp } = this.#kid
    let work: PendingItem[]
    for (;;) {
      // Closing a connection may start more work, so only a poll after the last one counts.
      const wasOpen = this.#hasConnections
      const hadWebSockets = detached.count > 0
      work = await this.#pollPendingWork('timersDeadline')
      if (hadWebSockets) this.#lastClientAt = performance.now()
      const hasTime = !this.#isPastDeadline('signalDeadline')
      if (!wasOpen && !(hasTime && work.some(canFinishInTime))) break
      const isWorking = hasTime && work.some(isAwaitedWork)
      const streams = isWorking
        ? []
        : connections.eventStreams(this.#isPastDeadline('longPollsDeadline'))
      this.#streamCloser.closeDueConnections(
        runsApp ? [...detached.allConnections, ...streams] : streams,
        this.#killDeadline,
      )
      if (this.#appWork === undefined && this.#hasConnections) await this.#sleepUntilNextPoll()
    }
    const { timersDeadline, signalDeadline } = this.deadlines
    this.#logUnfinishedWork(
      'wait for work',
      work,
      timersDeadline < signalDeadline && !work.some(canFinishInTime),
    )
    this.#logBackgroundWork(work.filter(({ isBackground }) => isBackground))
  }

  /** Calls the app's listeners, and gives them all the time that is left. */
  async #signalApp(): Promise<void> {
    const { shutdownSignal } = this
    const kid = this.#kid
    this.#logUnfinishedWork(
      'finish requests',
      shutdownSignal.receivedAt === undefined ? this.#openResponses : [],
    )
    this.#phase = 'signalled'
    // Otherwise the event loop would never be seen to be empty.
    kid.loop.commandWatcher.unref()
    this.onSignal()
    const signalledAt = shutdownSignal.callListeners()
    // What the listener waits for may not show, such as the next tick of an interval.
    const idleFrom =
      signalledAt + signalListenerReserveMs(kid.startupInfo.settings[this.#timeoutOption])
    const isOver = () => shutdownSignal.isDone || this.#isPastDeadline('exitDeadline')
    await this.waitUntil(() => isOver() || performance.now() >= idleFrom)
    let work: PendingItem[] = []
    let pending: PendingItem[] = []
    while (!shutdownSignal.isDone) {
      if (this.#appWork === undefined) await this.#sleepUntilNextPoll()
      work = await this.#pollPendingWork('exitDeadline')
      pending = [
        ...shutdownSignal.pendingItems,
        ...(kid.pendingWorkers?.() ?? []),
        ...work.filter(canFinishInTime),
        ...this.#openConnections,
      ]
      if (pending.length === 0 || isOver()) break
    }
    kid.loop.commandWatcher.ref()
    if (!shutdownSignal.isDone) {
      this.#logUnfinishedWork('signal the app', pending)
      this.#logBackgroundWork(work.filter((each) => !isAwaitedWork(each)))
    }
    // A listener that is done may have left connections open.
    await this.waitUntil(() => !this.#hasConnections)
  }

  async #tearDown(isQuickStop: boolean): Promise<void> {
    if (this.#isTearingDown) return
    this.#phase = 'teardown'
    const kid = this.#kid
    const { features, service, handle } = kid
    kid.loop.dispatch({ type: 'report' })
    // The parent may need several reads for the features' last output, so continue meanwhile.
    const { stopTimeout } = kid.startupInfo.settings
    const flushTimeoutMs = isQuickStop ? quickTeardownMs : signalListenerReserveMs(stopTimeout)
    const flushed = Promise.all(
      features.map((feature) => feature.flushBeforeExit?.(flushTimeoutMs)),
    )
    if (kid.isSetUp)
      await kid.runAndLogErrors('preforkd.shutdown.teardown_failed', 'teardown failed', () =>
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
  #onPoll(): void {
    const { connections, detached, loop, startupInfo } = this.#kid
    const now = performance.now()
    this.#killDeadline = extendDrainDeadline({
      startedAt: this.#startedAt,
      deadline: this.#killDeadline,
      queueShrankAt: loop.overload.queueShrankAt,
      leaveTimeout: startupInfo.settings.leaveTimeout,
      stopBy: this.#stopBy,
    })
    connections.parking.pollDrain()
    const isServed = (each: Connection) => each.runningWork === 0 || connections.isIdle(each)
    if (!connections.everyConnection(isServed)) this.onResponse()
    if (now >= this.#closeStreamsAt)
      this.#streamCloser.closeDueConnections(
        [...detached.allConnections, ...connections.longLivedConnections()],
        this.#killDeadline,
      )
  }

  /** Unref'd, because a process of a unit exits when its event loop is empty. */
  #sleepUntilNextPoll(): Promise<void> {
    return new Promise((resolve) => {
      const timer = setTimeout(resolve, pollIntervalMs).unref()
      this.#endPause = () => resolve(clearTimeout(timer))
    })
  }

  /** Pauses and polls once, and returns the app's pending work. Does not pause without an app. */
  async #pollPendingWork(
    limit: 'workDeadline' | 'timersDeadline' | 'exitDeadline',
    lastClientAt = this.#lastClientAt,
  ): Promise<PendingItem[]> {
    let work: PendingItem[] = []
    const timersDeadline = this.deadlines[limit]
    const scope = {
      timersDeadline,
      lastClientAt,
      backgroundDeadline: Math.min(timersDeadline, lastClientAt + backgroundGraceMs),
      childrenStartedSince: 2 * this.#startedAt - this.deadlines.signalDeadline,
      includesBackground: this.#phase === 'signalled',
    }
    await this.#kid.runAndLogErrors(
      'preforkd.shutdown.work_check_failed',
      'the work of the program is not known: could not determine whether the app has pending work',
      async () => {
        work = (await this.#appWork?.poll(() => this.#sleepUntilNextPoll(), scope)) ?? []
      },
    )
    this.#onPoll()
    return work
  }

  get #appWork(): AppWork | undefined {
    return this.#kid.service?.pendingWork?.(this.#phase === 'signalled')
  }

  get #hasConnections(): boolean {
    return this.#kid.connections.openConnections.size + this.#kid.detached.count > 0
  }

  get #openConnections(): PendingItem[] {
    const count = this.#kid.connections.openConnections.size + this.#kid.detached.count
    return describePendingCount(count, 'an open connection', 'open connections')
  }

  get #openResponses(): PendingItem[] {
    return describePendingCount(
      this.#kid.connections.countUnansweredClients(),
      'a response',
      'responses',
    )
  }

  get #timeoutOption(): 'stopTimeout' | 'leaveTimeout' {
    return this.isStopping ? 'stopTimeout' : 'leaveTimeout'
  }

  #isPastDeadline(limit: keyof DrainDeadlines): boolean {
    return performance.now() >= this.deadlines[limit]
  }

  #logUnfinishedWork(step: DrainStep, pending: readonly PendingItem[], isWorkLimit = false): void {
    const known = pending.filter(({ isUncertain, isBackground }) => !isUncertain && !isBackground)
    if (known.length === 0 || this.#isTearingDown) return
    logUnfinishedWork(
      this.#kid.handle.log,
      step,
      known,
      isWorkLimit ? 'waitForWork' : this.#timeoutOption,
    )
  }

  #logBackgroundWork(pending: readonly PendingItem[]): void {
    // Reading `log` loads pino.
    if (pending.length > 0 && !this.#isTearingDown) logBackgroundWork(this.#kid.handle.log, pending)
  }
}
