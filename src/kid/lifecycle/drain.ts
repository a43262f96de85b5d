/** The graceful shutdown of a kid: polls it, and performs what drain-rules decides. */

import type { DrainTerms } from '../../protocol/commands.js'
import { monotonicOffsetMs } from '../../system/event-loop.js'
import { runInFreshContext, runOnEmptyStack } from '../runtime/handler/fresh-context.js'
import type { Connection } from '../runtime/loop/connection.js'
import { KidFacts } from './drain-facts.js'
import { DrainReporter } from './drain-reporter.js'
import {
  closeSpreadMs,
  type DrainDeadlines,
  deadlinesOf,
  measureProgress,
} from './drain-rules/deadlines.js'
import { isFinished } from './drain-rules/obstacles.js'
import { isGivenUp } from './drain-rules/outage.js'
import {
  applyParentDeadline,
  applyStopTimeout,
  type DrainState,
  hasReached,
  isBlockingClients,
  isExitUrgent,
  newDrainState,
  recordResponse,
} from './drain-rules/state.js'
import { stepDrain } from './drain-rules/state-machine.js'
import type { Drain, DrainAction, DrainEvent, PollResult } from './drain-rules/types.js'
import type { DrainableKid } from './drainable-kid.js'
import { DrainingConnections } from './draining-connections.js'
import { DrainingWebSockets } from './draining-websockets.js'
import { KidExit } from './kid-exit.js'
import { ShutdownSignal } from './shutdown-signal.js'
import { StreamCloser } from './stream-closer.js'

const pollIntervalMs = 50

type ActionOf<Type> = Extract<DrainAction, { type: Type }>

export class DrainSequence {
  /** The app's listeners for SIGTERM. */
  readonly shutdownSignal: ShutdownSignal
  readonly #kid: DrainableKid
  readonly #state: DrainState
  readonly #facts: KidFacts
  readonly #connections: DrainingConnections
  readonly #webSockets: DrainingWebSockets
  readonly #reporter: DrainReporter
  readonly #exit: KidExit
  readonly #streamCloser = new StreamCloser()
  readonly #quietCloser = new StreamCloser()
  /** Why the kid drains, for its detached connections. */
  #reason = 'drain'
  #pause: { readonly timer: NodeJS.Timeout; readonly end: () => void } | undefined
  /** Called after each poll, for `waitUntil`. */
  #afterPoll: (() => void) | undefined

  constructor(kid: DrainableKid) {
    const state = newDrainState(kid.startupInfo.settings)
    this.#kid = kid
    this.#state = state
    this.shutdownSignal = new ShutdownSignal(kid, () => this.pollNow())
    this.#connections = new DrainingConnections(kid, {
      isExitUrgent: () => isExitUrgent(state),
      isGivenUp: (connection) => isGivenUp(this.#now, connection),
    })
    this.#webSockets = new DrainingWebSockets(this.#connections, () => isBlockingClients(state))
    this.#facts = new KidFacts(kid, state, this.shutdownSignal, this.#connections, this.#webSockets)
    this.#reporter = new DrainReporter(kid, state, this.#facts)
    this.#exit = new KidExit(kid, state, this.#facts)
  }

  get hasStarted(): boolean {
    return hasReached(this.#state, 'finishRequests')
  }

  get isStopping(): boolean {
    return this.#state.isStopping
  }

  get deadlines(): DrainDeadlines {
    return deadlinesOf(this.#now)
  }

  /** For asking the rules a question. */
  get #now(): Drain {
    return { state: this.#state, facts: this.#facts, now: performance.now(), actions: [] }
  }

  /** Keeps serving until the present connections and work have ended, and then drains. */
  predrain(timeoutMs: number): void {
    const { connections, loop } = this.#kid
    connections.parking.beginPredrain()
    loop.beforeOrder = () => this.#dispatch({ type: 'order' })
    this.#dispatch({ type: 'predrain', timeoutMs })
  }

  /** Starts the sequence, unless it is running. `reason` is passed to detached connections. */
  start(reason: string): void {
    if (this.hasStarted) return
    // The caller may be a client's handler, through `kid.recycle()` or `server.close()`.
    runInFreshContext(() => {
      const actions = this.#step({ type: 'start' })
      this.#stopAccepting(reason)
      this.#webSockets.resetCatchUp()
      // Once the parent has died, nothing else may keep the event loop alive until teardown.
      if (!this.#kid.runsApp) process.on('beforeExit', () => this.#pause?.timer.ref())
      // Deferred, because a handler may be running.
      runOnEmptyStack(() => this.#performAll(actions))
    })
  }

  /** Applies the parent's terms, also to a drain that has started. They may repeat. */
  applyTerms({
    isStopping,
    isInterrupted,
    isExitAwaited,
    isExpedited,
    deadline,
  }: DrainTerms): void {
    const state = this.#state
    const previousDeadline = state.killDeadline
    const isNewStop = isStopping && !state.isStopping
    // `predrain` sets this flag too.
    state.isExitAwaited ||= isExitAwaited
    state.isExpedited = isExpedited
    if (isInterrupted) this.shutdownSignal.onInterrupt()
    if (isNewStop) {
      applyStopTimeout(state, performance.now())
      this.#reason = 'drain'
    }
    if (deadline) applyParentDeadline(state, deadline.at - monotonicOffsetMs, deadline.timeoutMs)
    if (this.hasStarted && (isNewStop || state.killDeadline < previousDeadline))
      this.#terminateDetached()
  }

  /** A quick stop: drops all connections, and skips every step but teardown. */
  quit(): void {
    const { connections, detached } = this.#kid
    const wasServing = !this.hasStarted
    const actions = this.#step({ type: 'quit' })
    if (wasServing) this.#stopAccepting('quit')
    // Some detached connections may not have been asked to close yet.
    detached.terminateAll('quit', 0)
    connections.destroyAll()
    detached.destroyAll()
    this.#exit.forceSoon()
    this.#performAll(actions)
  }

  /** The process exits, perhaps because the app has called `process.exit()`. */
  onExit(): void {
    if (!this.hasStarted) return
    this.#connections.completeFlushed()
    const cut = [...this.#webSockets.describeCutOutput(), ...this.#connections.describeCutData()]
    this.#reporter.logUnfinishedWork('finish requests', cut)
    this.#reporter.logResponsesLeftToKernel()
    this.#dispatch({ type: 'exit' })
  }

  /** Polls now, because the current step may be done. */
  pollNow(): void {
    this.#pause?.end()
  }

  /** A response has ended, possibly between two polls. */
  onResponse(): void {
    recordResponse(this.#state, performance.now())
  }

  onPrimaryMessage(): void {
    if (this.hasStarted) this.#dispatch({ type: 'primaryMessage' })
  }

  /** The primary of this worker is about to call its listeners, which may kill the worker. */
  onPrimarySignalled(): void {
    this.#dispatch({ type: 'primarySignalled' })
    if (!this.shutdownSignal.hasListeners) this.#reporter.logResponsesLeftToKernel()
  }

  /** The last connection has closed. In a drain it may have been idle, so that does not count. */
  onLastConnectionClosed(): void {
    if (!this.hasStarted) this.#state.lastClientAt = performance.now()
    // This is also called for each WebSocket, and a poll visits all the others.
    else if (this.#kid.detached.count === 0) this.pollNow()
  }

  /** Whether a connection is no reason to delay the drain. */
  isFinished(connection: Connection): boolean {
    return isFinished(this.#now, this.#connections.describe(connection))
  }

  /** For `beforeShutdownSignal`: checks a condition now, and after each poll. */
  waitUntil(isDone: () => boolean): Promise<void> {
    return new Promise((resolve) => {
      this.#afterPoll = () => {
        if (!isDone()) return
        this.#afterPoll = undefined
        resolve()
      }
      this.#afterPoll()
    })
  }

  /** Closes the listeners first, so that the parent can rely on this kid accepting nothing more. */
  #stopAccepting(reason: string): void {
    this.#kid.stopAccepting()
    this.#reason = reason
    this.#terminateDetached()
  }

  /** Call it again if there is less time, to reschedule the connections that are left. */
  #terminateDetached(): void {
    this.#kid.detached.terminateAll(this.#reason, closeSpreadMs(this.#state, performance.now()))
  }

  #step(event: DrainEvent): DrainAction[] {
    return stepDrain(this.#state, event, this.#facts, performance.now())
  }

  #dispatch(event: DrainEvent): void {
    this.#performAll(this.#step(event))
  }

  #performAll(actions: readonly DrainAction[]): void {
    for (const action of actions) this.#perform(action)
  }

  #perform(action: DrainAction): unknown {
    const kid = this.#kid
    const reporter = this.#reporter
    switch (action.type) {
      case 'poll':
        return this.#poll(action)
      case 'pollNow':
        return this.pollNow()
      case 'closeStreams':
        return this.#closeStreams(action)
      case 'closeQuiet': {
        const quiet = action.areIncluded ? this.#connections.quiet : []
        return this.#quietCloser.closeDueConnections(quiet, action.withinMs)
      }
      case 'cutConnections':
        return this.#cutConnections()
      case 'sendStatus':
        return kid.sendStatus(action.status)
      case 'startDrain':
        return this.start('drain')
      case 'blockClients':
        return kid.service?.onBlockingClients?.()
      case 'markTimers':
        return this.#facts.useWork((work) => work.beforeListeners?.())
      case 'stopUnit':
        return this.#reportEnd(this.#stopUnit())
      case 'closeApp':
        return this.#reportEnd(this.#exit.closeApp())
      case 'tearDown':
        reporter.logResponsesLeftToKernel()
        return this.#reportEnd(this.#exit.tearDown())
      case 'callListeners':
        return this.#callListeners()
      case 'stopWaitingForListeners':
        return kid.loop.commandWatcher.ref()
      case 'exit':
        return this.#exit.exit()
      case 'logUnfinished':
        return reporter.logUnfinishedWork(action.step, action.items, action.isWorkLimit)
      case 'logBackground':
        return reporter.logBackgroundWork(action.items)
      case 'logCutResponses':
        return reporter.logUnfinishedWork('finish requests', this.#connections.describeResponses())
      case 'logLeftovers': {
        const items = this.#facts.useWork((work) => work.listLeftovers?.(action.scope)) ?? []
        return reporter.logUnfinishedWork('wait for work', items, action.isWorkLimit)
      }
      default:
        return action satisfies never
    }
  }

  async #poll({ pauses, scope, asksIfNeededAsPrimary }: ActionOf<'poll'>): Promise<void> {
    const kid = this.#kid
    const { step } = this.#state
    let work: PollResult['work']
    if (scope !== undefined) work = await this.#facts.measureWork(() => this.#sleep(), scope)
    else if (pauses) await this.#sleep()
    const isNeededAsPrimary = asksIfNeededAsPrimary && (await kid.service?.isNeededAsPrimary?.())
    if (step !== 'predrain') {
      kid.connections.parking.pollDrain(measureProgress(this.#now))
      this.#reporter.logLongWaits(this.#connections)
    }
    this.#dispatch({ type: 'polled', step, work, isNeededAsPrimary })
    this.#afterPoll?.()
  }

  /** Unref'd, because a process of a unit exits when its event loop is empty. */
  #sleep(): Promise<void> {
    return new Promise((resolve) => {
      const timer = setTimeout(resolve, pollIntervalMs).unref()
      this.#pause = { timer, end: () => resolve(clearTimeout(timer)) }
    })
  }

  async #reportEnd(call: Promise<void>): Promise<void> {
    const { step } = this.#state
    await call
    this.#dispatch({ type: 'callEnded', step })
  }

  #closeStreams({ streams, flushDeadline, withinMs }: ActionOf<'closeStreams'>): void {
    const { isPastStallDeadline } = this.#kid.connections.parking
    const webSockets =
      flushDeadline === undefined
        ? []
        : this.#webSockets.listClosables(flushDeadline, isPastStallDeadline)
    this.#reporter.logUnfinishedWork('finish requests', this.#connections.markOverdueAsCut(streams))
    const closables = [...webSockets, ...this.#connections.listStreams(streams)]
    this.#streamCloser.closeDueConnections(closables, withinMs)
  }

  #cutConnections(): void {
    const open = this.#connections.describeOpen()
    this.#reporter.hasCutRawConnections = this.#connections.hasRaw
    this.#connections.cutAll()
    this.#reporter.logUnfinishedWork('finish requests', open)
  }

  async #stopUnit(): Promise<void> {
    const kid = this.#kid
    await kid.runAndLogErrors(
      'preforkd.shutdown.cluster_failed',
      'could not shut down the node:cluster primary and its workers in order',
      () => kid.beforeShutdownSignal?.(this.shutdownSignal.hasListeners),
    )
    kid.beforeShutdownSignal = undefined
  }

  #callListeners(): void {
    // Otherwise the event loop would never be seen to be empty.
    this.#kid.loop.commandWatcher.unref()
    this.#facts.useWork((work) => work.beforeListeners?.())
    this.shutdownSignal.callListeners()
    this.#facts.useWork((work) => work.afterListeners?.())
  }
}
