/** The graceful shutdown of a kid: a sequence of steps. drain-deadlines.ts has their deadlines. */

import { exitCodes } from '../../common/errors.js'
import type { LogEvent } from '../../common/log-events.js'
import type { DeadlineCommand } from '../../protocol/commands.js'
import { afterNextPollPhase } from '../runtime/handler/after-poll.js'
import { runInFreshContext, runOnEmptyStack } from '../runtime/handler/fresh-context.js'
import type { Connection } from '../runtime/loop/connection.js'
import type { Loop } from '../runtime/loop/loop.js'
import { DrainClock } from './drain-clock.js'
import {
  backgroundGraceMs,
  type DrainDeadlines,
  signalListenerReserveMs,
} from './drain-deadlines.js'
import { DrainReporter, type LoggingKid } from './drain-reporter.js'
import { DrainingConnections } from './draining-connections.js'
import { DrainingWebSockets } from './draining-websockets.js'
import type { KidFeature, KidService, PendingWorkScope, TrackedWork } from './feature.js'
import { ShutdownSignal, type SignalledKid } from './shutdown-signal.js'
import { StreamCloser } from './stream-closer.js'
import {
  canFinishInTime,
  isAwaitedWork,
  isRequestWork,
  type PendingItem,
} from './unfinished-work.js'

const pollIntervalMs = 50

/** How long teardown may take after a quick stop. The parent kills the kid soon after that. */
const quickTeardownMs = 500

/** How long the app may send final messages on its streams before the kid starts to close them. */
const streamCloseGraceMs = 1_000

/** After that, output may keep a WebSocket open this long. Many apps force their exit after 5 s. */
const signalledFlushMs = 3_000

/** What the sequence needs of its kid. `KidProcess` documents the members. */
interface DrainableKid extends SignalledKid, LoggingKid {
  readonly loop: Loop
  readonly features: readonly KidFeature[]
  readonly service: KidService | undefined
  readonly isSetUp: boolean
  readonly isInClusterUnit: boolean
  readonly isInterrupted: boolean
  beforeShutdownSignal: ((hasHandler: boolean) => Promise<void>) | undefined
  stopAccepting(): void
  runExitHooks(): Promise<void>
  runAndLogErrors(event: LogEvent, failure: string, action: () => unknown): Promise<void>
}

/** The deadlines that can limit a wait for work. */
type WorkLimit = 'workDeadline' | 'timersDeadline' | 'closeDeadline' | 'exitDeadline'

export class DrainSequence {
  /** The app's listeners for SIGTERM. */
  readonly shutdownSignal: ShutdownSignal
  readonly #kid: DrainableKid
  readonly #clock: DrainClock
  readonly #connections: DrainingConnections
  readonly #webSockets: DrainingWebSockets
  readonly #reporter: DrainReporter
  readonly #streamCloser = new StreamCloser()
  readonly #quietCloser = new StreamCloser()
  /** `teardown` also ends a sequence that a quick stop has overtaken. */
  #phase: 'serving' | 'draining' | 'signalled' | 'teardown' = 'serving'
  #hasQuit = false
  #hasBlockedClients = false
  /** Why the kid drains, for its detached connections. */
  #reason = 'drain'
  #hasRawConnections = false
  #hasHandlerConnections = false
  /** From this time on, each poll closes some of the streams of an app that was signalled. */
  #closeStreamsAt = Number.POSITIVE_INFINITY
  /** Whether the last poll for them has found work whose result an event stream may carry. */
  #hasStreamWork = true
  /** Set when the last connections were cut: until when their handlers may clean up. */
  #cleanupDeadline: number | undefined
  /** The app's pending work at the last poll. */
  #work: PendingItem[] = []
  /** Whether the signal came before requests or their work had ended, and that is not logged yet. */
  #isSignalEarly = false
  /** Set while a handler's shutdown code runs before the work of its requests has ended. */
  #overtakenWork: TrackedWork | undefined
  #pauseTimer: NodeJS.Timeout | undefined
  /** Ends the current pause. */
  #endPause: (() => void) | undefined

  constructor(kid: DrainableKid) {
    this.#kid = kid
    this.#clock = new DrainClock(kid.startupInfo.settings, () => this.#hasShutdownCode)
    this.#connections = new DrainingConnections(kid, () => this.#clock.isExitUrgent)
    this.#webSockets = new DrainingWebSockets(this.#connections, this.#clock)
    this.#reporter = new DrainReporter(kid, this.#clock, () => this.#hasQuit)
    this.shutdownSignal = new ShutdownSignal(kid, () => this.pollNow())
  }

  get hasStarted(): boolean {
    return this.#phase !== 'serving'
  }

  get #isTearingDown(): boolean {
    return this.#phase === 'teardown'
  }

  get isStopping(): boolean {
    return this.#clock.isStopping
  }

  get deadlines(): DrainDeadlines {
    return this.#clock.deadlines
  }

  get #hasShutdownCode(): boolean {
    const { service, isInClusterUnit } = this.#kid
    const hasHooks = (service?.end ?? service?.hooks?.teardown) !== undefined
    return hasHooks || isInClusterUnit || this.shutdownSignal.hasListeners
  }

  get #hasHandlerShutdownCode(): boolean {
    return !this.#kid.runsApp && this.#hasShutdownCode
  }

  /** Whether there are raw connections, and those that are quiet are closed when no work is left. */
  get #isClosingRaw(): boolean {
    if (!this.#hasRawConnections || this.#appWork === undefined) return false
    return this.#isAppHandlingShutdown
      ? performance.now() >= this.#closeStreamsAt
      : this.#clock.isExitUrgent
  }

  /**
   * Whether the event streams of a signalled app stay open as long as it has work, as they do
   * without a listener. Only in a stop, because in a `--single` reload new clients would wait.
   */
  get #isWatchingStreams(): boolean {
    return (
      this.isStopping &&
      Number.isFinite(this.#closeStreamsAt) &&
      this.#kid.startupInfo.settings.waitForWork !== 'off' &&
      this.#appWork !== undefined &&
      this.#connections.hasEventResponse
    )
  }

  /** Whether the app gets a signal, or a message within its unit, and so ends by itself. */
  get #isAppHandlingShutdown(): boolean {
    const { runsApp, isInClusterUnit } = this.#kid
    return runsApp && (this.shutdownSignal.hasListeners || isInClusterUnit)
  }

  /** Starts the sequence, unless it is running. `reason` is passed to detached connections. */
  start(reason: string): void {
    if (this.hasStarted) return
    // The caller may be a client's handler, through `kid.recycle()` or `server.close()`.
    runInFreshContext(() => {
      this.#stopAccepting(reason)
      // Deferred, because a handler may be running.
      runOnEmptyStack(() => void this.#runSteps())
    })
  }

  /** The server stops, so `stopTimeout` applies from now on, also to a kid that already drains. */
  applyStopTimeout(): void {
    if (this.isStopping) return
    this.#clock.applyStopTimeout()
    this.#reason = 'drain'
    if (this.hasStarted) this.#terminateDetached()
  }

  /** The parent's deadline replaces the one that follows from this kid's own settings. */
  applyParentDeadline(command: DeadlineCommand): void {
    const previousDeadline = this.#clock.killDeadline
    this.#clock.applyParentDeadline(command)
    if (this.hasStarted && this.#clock.killDeadline < previousDeadline) this.#terminateDetached()
  }

  /** No successor can start until this kid has exited. */
  markExitAwaited(): void {
    this.#clock.isExitAwaited = true
  }

  /** Too many recycled kids wait for their work. */
  expedite(): void {
    this.#clock.isExpedited = true
  }

  /** A quick stop: drops all connections, and skips every step but teardown. */
  quit(): void {
    const { connections, detached } = this.#kid
    this.#hasQuit = true
    if (!this.hasStarted) this.#stopAccepting('quit')
    // Some detached connections may not have been asked to close yet.
    detached.terminateAll('quit', 0)
    connections.destroyAll()
    detached.destroyAll()
    setTimeout(() => process.exit(exitCodes.stopped), quickTeardownMs)
    void this.#tearDown(true)
  }

  /** The process exits, perhaps because the app has called `process.exit()`. */
  onExit(): void {
    if (!this.hasStarted) return
    this.#connections.completeFlushed()
    if (this.#overtakenWork !== undefined) this.#logWorkBeforeSignal(this.#overtakenWork)
    this.#reporter.logUnfinishedWork('finish requests', this.#webSockets.describeCutOutput())
    this.#reporter.logResponsesLeftToKernel()
  }

  /** Polls now, because the current step may be done. */
  pollNow(): void {
    this.#endPause?.()
  }

  /** A response has ended, possibly between two polls. */
  onResponse(): void {
    this.#clock.recordResponse()
  }

  /** Another kid's message may start work, as a response does. */
  onPrimaryMessage(): void {
    if (this.#phase === 'draining' && !this.#clock.isPast('primaryDeadline')) this.onResponse()
  }

  /** The last connection has closed. In a drain it may have been idle, so that does not count. */
  onLastConnectionClosed(): void {
    if (this.hasStarted) this.pollNow()
    else this.#clock.recordClient()
  }

  /**
   * The app's listener is about to run, here or in the primary of the unit. It may end the process
   * at any time, and its `server.close()` would wait for the streams forever.
   */
  onSignal(): void {
    if (this.#closeStreamsAt !== Number.POSITIVE_INFINITY) return
    this.#isSignalEarly =
      this.#work.some(isRequestWork) || this.#connections.describeResponses().length > 0
    // A worker without a listener dies of its primary's signal, and so has no `exit` event.
    if (this.shutdownSignal.hasListeners) process.once('exit', () => this.#logLeftovers())
    else {
      this.#logLeftovers()
      this.#reporter.logResponsesLeftToKernel()
    }
    this.#closeStreamsAt = performance.now() + streamCloseGraceMs
  }

  /** Polls until a condition holds. */
  async waitUntil(isDone: () => boolean): Promise<void> {
    for (this.#onPoll(); !isDone(); this.#onPoll())
      await (this.#isClosingRaw || this.#isWatchingStreams
        ? this.#pollPendingWork('exitDeadline')
        : this.#sleepUntilNextPoll())
  }

  async #runSteps(): Promise<void> {
    const kid = this.#kid
    // Once the parent has died, nothing else may keep the event loop alive until teardown.
    if (!kid.runsApp) process.on('beforeExit', () => this.#pauseTimer?.ref())
    await this.#finishRequests()
    if (this.#isAppHandlingShutdown) {
      await this.#waitForPeers()
      await this.#waitForWork()
    }
    if (kid.isInClusterUnit) await this.#waitForUnit()
    if (!this.#isAppHandlingShutdown) await this.#closeStreamsAndFinishWork()
    // A quick stop has destroyed the connections, which must not look like the end of a step.
    if (this.#isTearingDown) return
    if (this.#hasHandlerShutdownCode) void this.#checkWork(() => this.#appWork?.beforeListeners?.())
    if (kid.service?.end !== undefined) await this.#closeApp()
    if (this.shutdownSignal.hasListeners && !this.#isTearingDown) await this.#signalApp()
    await this.#tearDown(false)
  }

  /** Closes the listeners first, so that the parent can rely on this kid accepting nothing more. */
  #stopAccepting(reason: string): void {
    this.#phase = 'draining'
    this.#clock.start()
    if (this.#hasConnections) this.#clock.recordClient()
    this.#kid.stopAccepting()
    this.#reason = reason
    this.#terminateDetached()
  }

  /** Call it again if there is less time, to reschedule the connections that are left. */
  #terminateDetached(): void {
    this.#kid.detached.terminateAll(this.#reason, this.#clock.closeSpreadMs)
  }

  /** Waits until no client waits for a response. */
  async #finishRequests(): Promise<void> {
    const { openConnections } = this.#kid.connections
    await this.waitUntil(
      () =>
        [...openConnections].every((each) => this.isFinished(each)) ||
        this.#clock.isPast('signalDeadline'),
    )
  }

  /**
   * Whether a connection is no reason to stay in the step "finish requests". One that is merely
   * quiet may still get a response, so it stays as long as possible if no listener is waiting.
   */
  isFinished(connection: Connection): boolean {
    const connections = this.#connections
    const isRaw = connections.isRaw(connection)
    if (!this.#isAppHandlingShutdown)
      return isRaw
        ? this.#clock.isExitUrgent
        : connection.isOpen && connections.isStream(connection)
    if (connection.isOpen && connections.isIdle(connection)) return true
    return isRaw && this.#clock.isPast('rawDeadline')
  }

  /** Delays the signal for other kids and for WebSockets, because a listener may end the process. */
  async #waitForPeers(): Promise<void> {
    const isCatchingUp = () =>
      !this.#clock.isPast('catchUpDeadline') && !this.#webSockets.haveCaughtUp()
    while (isCatchingUp() || (await this.#isNeededAsPrimary())) {
      await this.#sleepUntilNextPoll()
      this.#onPoll()
    }
  }

  /** Libraries such as log4js write only in the primary, so that is the last kid to exit. */
  async #isNeededAsPrimary(): Promise<boolean> {
    // A job takes new work until it gets its signal.
    const isJob = !this.#kid.startupInfo.settings.hasClients && this.shutdownSignal.hasListeners
    if (isJob || this.#clock.isPast('primaryDeadline')) return false
    return (await this.#kid.service?.isNeededAsPrimary?.()) === true
  }

  /** Delays the signal for the work that follows responses, such as mail and webhooks. */
  async #waitForWork(): Promise<void> {
    // A job has no responses. It is signalled at once, and finishes its work itself.
    if (!this.#kid.startupInfo.settings.hasClients && this.shutdownSignal.hasListeners) return
    // Long polls may go on until the signal, and must not restart the wait for loops.
    const lastClientAt = this.#findLastClientAt()
    const startedAt = performance.now()
    let work: PendingItem[]
    do work = await this.#pollPendingWork('workDeadline', lastClientAt)
    while (work.some(canFinishInTime) && !this.#clock.isPast('workDeadline'))
    this.#reporter.signalDelayMs = performance.now() - startedAt
    // Now, because the listener may end the process.
    this.#reporter.logBackgroundWork(work.filter(({ isDropped }) => isDropped))
  }

  /** The processes of a unit exit in a fixed order. */
  async #waitForUnit(): Promise<void> {
    const kid = this.#kid
    const { hasListeners } = this.shutdownSignal
    await kid.runAndLogErrors(
      'preforkd.shutdown.cluster_failed',
      'could not shut down the node:cluster primary and its workers in order',
      () => kid.beforeShutdownSignal?.(hasListeners),
    )
    kid.beforeShutdownSignal = undefined
  }

  /**
   * For an app without a listener, and for a handler. Nothing else protects their work, so it gets
   * all the time. The streams of sessions stay open meanwhile, because they carry its results.
   * But a handler's shutdown code may be what ends that work, so it waits only as long as a listener.
   */
  async #closeStreamsAndFinishWork(): Promise<void> {
    const { detached, runsApp } = this.#kid
    const hasShutdownCode = this.#hasHandlerShutdownCode
    let work: PendingItem[]
    let lateWorkDeadline = Number.NEGATIVE_INFINITY
    for (;;) {
      // A close or a message may start more work, so only a poll after the last one counts.
      const isNeeded = await this.#isNeededAsPrimary()
      const wasOpen = this.#hasConnections || isNeeded
      if (wasOpen) lateWorkDeadline = performance.now() + backgroundGraceMs
      const hadWebSockets = detached.count > 0
      work = await this.#pollPendingWork(hasShutdownCode ? 'workDeadline' : 'timersDeadline')
      if (hadWebSockets) this.#clock.recordClient()
      const hasTime = !this.#clock.isPast('signalDeadline')
      const mayWait = hasShutdownCode ? !this.#clock.isPast('workDeadline') : hasTime
      if (!wasOpen && !(mayWait && work.some(canFinishInTime))) break
      const isWorking = hasTime && work.some(isAwaitedWork)
      const streams = isWorking
        ? []
        : this.#connections.listStreams(this.#clock.isPast('longPollsDeadline'))
      const webSockets = runsApp ? this.#webSockets.listClosables(this.deadlines.flushDeadline) : []
      this.#streamCloser.closeDueConnections([...webSockets, ...streams], this.#clock.closeSpreadMs)
      if (this.#appWork === undefined && (this.#hasConnections || isNeeded))
        await this.#sleepUntilNextPoll()
    }
    const { signalDeadline, closeDeadline } = this.deadlines
    const latestAt = hasShutdownCode ? (this.#cleanupDeadline ?? closeDeadline) : Infinity
    if (work.length > 0 && lateWorkDeadline > signalDeadline)
      work = await this.#finishLateWork(Math.min(lateWorkDeadline, latestAt))
    if (!hasShutdownCode) this.#logWorkLeft(work)
    else if (work.some(isRequestWork)) this.#overtakenWork = this.#appWork
  }

  /** Waits for the work that a handler's shutdown code has begun, or has not ended. */
  async #finishWorkAfterTeardown(): Promise<void> {
    const lateWorkDeadline = performance.now() + backgroundGraceMs
    // A stream starts its last write in a later tick.
    await new Promise<void>(afterNextPollPhase)
    let work: PendingItem[] = []
    await this.#checkWork(() => {
      work = this.#appWork?.peek?.(this.#scopeUntil('timersDeadline')) ?? []
    })
    const hasTime = () =>
      !this.#clock.isPast(performance.now() < lateWorkDeadline ? 'exitDeadline' : 'signalDeadline')
    if (this.#overtakenWork !== undefined || work.some(isAwaitedWork))
      do work = await this.#pollPendingWork('timersDeadline')
      while (work.some(canFinishInTime) && hasTime())
    this.#overtakenWork = undefined
    this.#logWorkLeft(work)
  }

  #logWorkLeft(work: PendingItem[]): void {
    const { timersDeadline, signalDeadline } = this.deadlines
    this.#reporter.logUnfinishedWork(
      'wait for work',
      work,
      timersDeadline < signalDeadline && !work.some(canFinishInTime),
    )
    this.#reporter.logBackgroundWork(work.filter(({ isBackground }) => isBackground))
  }

  /** Such as the save in the `close` listener of a connection that was cut. Returns what is left. */
  async #finishLateWork(deadline: number): Promise<PendingItem[]> {
    const hasTime = () => performance.now() < deadline && !this.#clock.isPast('exitDeadline')
    let work: PendingItem[]
    do work = await this.#pollPendingWork('exitDeadline')
    while (work.some(isAwaitedWork) && hasTime())
    return work
  }

  /** Shuts down the app behind an HTTP handler. Teardown must run even if that never ends. */
  async #closeApp(): Promise<void> {
    let isClosed = false
    void this.#kid
      .runAndLogErrors('preforkd.shutdown.close_failed', 'closing the app threw an error', () =>
        this.#kid.service?.end?.(),
      )
      .then(() => {
        isClosed = true
        this.pollNow()
      })
    await this.waitUntil(() => isClosed || this.#clock.isPast('exitDeadline'))
    if (!isClosed)
      this.#reporter.logUnfinishedWork('signal the app', [
        { description: "the app's close()", count: 1 },
      ])
  }

  /** Calls the app's listeners, and gives them all the time that is left. */
  async #signalApp(): Promise<void> {
    const { shutdownSignal } = this
    const kid = this.#kid
    this.#phase = 'signalled'
    // Otherwise the event loop would never be seen to be empty.
    kid.loop.commandWatcher.unref()
    this.onSignal()
    const signalledAt = shutdownSignal.receivedAt ?? performance.now()
    void this.#checkWork(() => this.#appWork?.beforeListeners?.())
    shutdownSignal.callListeners()
    void this.#checkWork(() => this.#appWork?.afterListeners?.())
    // What the listener waits for may not show, such as the next tick of an interval. A late signal
    // leaves teardown half of the time.
    const { timeoutMs, killDeadline } = this.#clock
    const hasTeardown = kid.service?.hooks?.teardown !== undefined
    const idleFrom =
      signalledAt + signalListenerReserveMs(hasTeardown ? killDeadline - signalledAt : timeoutMs)
    const isOver = () => shutdownSignal.isDone || this.#clock.isPast('exitDeadline')
    await this.waitUntil(() => isOver() || performance.now() >= idleFrom)
    let work: PendingItem[] = []
    let pending: PendingItem[] = []
    while (!shutdownSignal.isDone) {
      const wasOpen = this.#hasConnections
      if (this.#appWork === undefined) await this.#sleepUntilNextPoll()
      work = await this.#pollPendingWork('exitDeadline')
      pending = [
        ...shutdownSignal.pendingItems,
        ...(kid.pendingWorkers?.() ?? []),
        ...work.filter(canFinishInTime),
      ]
      if ((pending.length === 0 && !wasOpen) || isOver()) break
    }
    kid.loop.commandWatcher.ref()
    if (!shutdownSignal.isDone) {
      this.#reporter.logUnfinishedWork('signal the app', pending)
      this.#reporter.logBackgroundWork(work.filter((each) => !isAwaitedWork(each)))
    }
    // A listener that is done may have left connections open.
    await this.waitUntil(() => !this.#hasConnections)
    if (shutdownSignal.isDone || pending.length === 0) this.#logLeftovers()
  }

  async #tearDown(isQuickStop: boolean): Promise<void> {
    if (this.#isTearingDown) return
    this.#phase = 'teardown'
    const kid = this.#kid
    const { features } = kid
    this.#reporter.logResponsesLeftToKernel()
    kid.loop.dispatch({ type: 'report' })
    // The parent may need several reads for the features' last output, so continue meanwhile.
    const { stopTimeout } = kid.startupInfo.settings
    const flushTimeoutMs = isQuickStop ? quickTeardownMs : signalListenerReserveMs(stopTimeout)
    const flushed = Promise.all(
      features.map((feature) => feature.flushBeforeExit?.(flushTimeoutMs)),
    )
    if (kid.isSetUp) await this.#callTeardown()
    if (!isQuickStop && this.#hasHandlerShutdownCode && this.#appWork !== undefined)
      await this.#finishWorkAfterTeardown()
    await kid.runExitHooks()
    await flushed
    for (const feature of features) await feature.close?.(isQuickStop)
    // For the handler's child processes. This process exits before it could handle the signal.
    if (kid.isInterrupted && !isQuickStop) process.kill(0, 'SIGINT')
    process.exit(exitCodes.stopped)
  }

  /**
   * The timers that shutdown code sets are not awaited, because one often forces the exit. While
   * the work of requests goes on, only those from the first tick of `teardown` are surely its own.
   */
  async #callTeardown(): Promise<void> {
    const kid = this.#kid
    const hasOtherWork = this.#overtakenWork !== undefined
    if (hasOtherWork) void this.#checkWork(() => this.#appWork?.beforeListeners?.())
    const done = kid.runAndLogErrors('preforkd.shutdown.teardown_failed', 'teardown failed', () =>
      kid.service?.hooks?.teardown?.(kid.handle),
    )
    if (!hasOtherWork) await done
    if (!this.#hasQuit && this.#hasHandlerShutdownCode)
      void this.#checkWork(() => this.#appWork?.afterListeners?.())
    await done
  }

  /** What every poll does, in every step. */
  #onPoll(): void {
    const { connections, loop } = this.#kid
    const now = performance.now()
    this.#clock.extendForQueue(loop.overload.queueShrankAt)
    connections.parking.pollDrain(
      this.#clock.measureProgress(Number.isFinite(this.#closeStreamsAt)),
    )
    this.#recordActivity()
    if (this.#clock.isBlockingClients && !this.#hasBlockedClients) {
      this.#hasBlockedClients = true
      this.#kid.service?.onBlockingClients?.()
    }
    if (now >= this.#closeStreamsAt) {
      const { catchUpDeadline } = this.deadlines
      const flushDeadline = Math.min(catchUpDeadline, this.#closeStreamsAt + signalledFlushMs)
      const endless = [
        ...this.#webSockets.listClosables(flushDeadline),
        ...this.#connections.listEndless(!(this.#hasStreamWork && this.#isWatchingStreams)),
      ]
      this.#streamCloser.closeDueConnections(endless, this.#clock.closeSpreadMs)
    }
    if (this.#cleanupDeadline === undefined && this.#clock.isPast('closeDeadline'))
      this.#cutConnections(now)
    this.#reporter.logBlockingIfDue(now, this.#connections, this.#work)
  }

  #recordActivity(): void {
    const connections = this.#connections
    const hadRawConnections = this.#hasRawConnections
    this.#hasRawConnections = connections.hasRaw
    if (connections.hasActive('response')) this.onResponse()
    if (connections.hasActive('raw')) this.#clock.recordRawActivity()
    // The end of a connection may start work too, such as saving a session.
    if (hadRawConnections && !this.#hasRawConnections) {
      this.#clock.recordRawActivity()
      this.#clock.recordClient()
    }
    const hadHandlerConnections = this.#hasHandlerConnections
    this.#hasHandlerConnections = !this.#kid.runsApp && connections.isAnyInUse
    if (hadHandlerConnections && !this.#hasHandlerConnections) this.onResponse()
  }

  /** Costs a system call for each raw connection. */
  #findLastClientAt(): number {
    return Math.max(this.#clock.lastClientAt, this.#connections.lastRawTrafficAt)
  }

  /** The parent would kill the kid with these connections, before its shutdown code has run. */
  #cutConnections(now: number): void {
    const open = this.#connections.describeOpen()
    this.#cleanupDeadline = now + (this.#clock.killDeadline - now) / 3
    this.#reporter.hasCutRawConnections = this.#hasRawConnections
    this.#connections.cutAll()
    this.#reporter.logUnfinishedWork('finish requests', open)
  }

  /** Unref'd, because a process of a unit exits when its event loop is empty. */
  #sleepUntilNextPoll(): Promise<void> {
    return new Promise((resolve) => {
      const timer = setTimeout(resolve, pollIntervalMs).unref()
      this.#pauseTimer = timer
      this.#endPause = () => resolve(clearTimeout(timer))
    })
  }

  /** Pauses and polls once, and returns the app's pending work. Does not pause without an app. */
  async #pollPendingWork(limit: WorkLimit, lastClientAt?: number): Promise<PendingItem[]> {
    let work: PendingItem[] = []
    const isClosingRaw = this.#isClosingRaw
    const isWatchingStreams = this.#isWatchingStreams
    let scope: PendingWorkScope
    // Any work that can end in time may be the result that a quiet client waits for.
    if (isClosingRaw)
      scope = { ...this.#requestScopeUntil('closeDeadline'), childrenStartedSince: 0 }
    else if (isWatchingStreams) scope = this.#requestScopeUntil('timersDeadline')
    else scope = this.#scopeUntil(limit, lastClientAt)
    await this.#checkWork(async () => {
      work = (await this.#appWork?.poll(() => this.#sleepUntilNextPoll(), scope)) ?? []
    })
    this.#work = work
    this.#reporter.logUnansweredWrites(work)
    if (isWatchingStreams) this.#hasStreamWork = work.filter(isRequestWork).some(isAwaitedWork)
    if (isClosingRaw) {
      // A listener's `server.close()` must not wait for what may be the next run of a cron job.
      const awaited = this.#isAppHandlingShutdown ? work.filter(isRequestWork) : work
      const quiet = awaited.some(isAwaitedWork) ? [] : this.#connections.quiet
      this.#quietCloser.closeDueConnections(quiet, this.#clock.rawCloseSpreadMs)
    }
    this.#onPoll()
    return work
  }

  /** Calls `action` at once. Its failure must not end the drain. */
  #checkWork(action: () => unknown): Promise<void> {
    return this.#kid.runAndLogErrors(
      'preforkd.shutdown.work_check_failed',
      'could not determine whether the app has pending work',
      action,
    )
  }

  #scopeUntil(limit: WorkLimit, lastClientAt = this.#findLastClientAt()): PendingWorkScope {
    const { deadlines } = this
    const timersDeadline = deadlines[limit]
    const graceMs = Math.min(backgroundGraceMs, timersDeadline - this.#clock.lastResponseAt)
    const hasTeardown = this.#kid.service?.hooks?.teardown !== undefined
    const hasFlushedEarly = this.#isTearingDown && this.#overtakenWork !== undefined
    const canFlush = (this.shutdownSignal.hasOwnListeners || hasTeardown) && !hasFlushedEarly
    return {
      timersDeadline,
      // A client may be waiting for the result of such a write.
      oneWayDeadline: this.#hasConnections ? Infinity : deadlines.timersDeadline,
      isBlockingClients: this.#clock.isBlockingClients,
      lastClientAt,
      backgroundDeadline: lastClientAt + graceMs,
      // Shutdown code can flush its own data, and the wait would start a job that it cuts.
      flushGraceMs: canFlush ? 0 : graceMs,
      awaitsLongTimers: typeof this.#kid.startupInfo.settings.waitForWork === 'number',
      childrenStartedSince: 2 * this.#clock.startedAt - deadlines.signalDeadline,
      includesBackground: this.#phase === 'signalled',
    }
  }

  #requestScopeUntil(limit: WorkLimit): PendingWorkScope {
    return { ...this.#scopeUntil(limit), includesBackground: false }
  }

  get #appWork(): TrackedWork | undefined {
    return this.#kid.service?.pendingWork?.(this.#phase === 'signalled')
  }

  /** A handler may never finish with a connection that was cut, so that counts only for a while. */
  get #hasConnections(): boolean {
    const count = this.#connections.count + this.#webSockets.lingeringCount
    return count > 0 && performance.now() < (this.#cleanupDeadline ?? Infinity)
  }

  /** Logs what the app's listener has neither finished nor cancelled. */
  #logLeftovers(): void {
    if (!this.#isSignalEarly || this.#isTearingDown) return
    this.#isSignalEarly = false
    if (this.#cleanupDeadline === undefined)
      this.#reporter.logUnfinishedWork('finish requests', this.#connections.describeResponses())
    this.#logWorkBeforeSignal(this.#appWork)
  }

  #logWorkBeforeSignal(trackedWork: TrackedWork | undefined): void {
    const { workDeadline, signalDeadline } = this.deadlines
    const scope = this.#requestScopeUntil('workDeadline')
    void this.#checkWork(() => {
      const work = trackedWork?.listLeftovers?.(scope) ?? []
      this.#reporter.logUnfinishedWork('wait for work', work, workDeadline < signalDeadline)
    })
  }
}
