/** The state of a Node.js kid process, and its drain and shutdown. One instance per process. */

import { exitCodes } from '../../errors.js'
import { STOPPED_LISTENING, type Status } from '../../protocol/statuses.js'
import { isFree } from '../kernel/book/book.js'
import type { Handler } from '../kernel/handler/handler.js'
import { Connections } from '../kernel/loop/connections.js'
import { DetachedConnections } from '../kernel/loop/detached.js'
import type { Inheritance } from '../kernel/loop/inheritance.js'
import { type HandleParts, KidHandle } from '../kernel/loop/kid-handle.js'
import { Loop } from '../kernel/loop/loop.js'
import { realWorld } from '../kernel/loop/world.js'
import {
  allowTime,
  type Ending,
  endAsAsked,
  hasListeners,
  timeToEnd,
  untilIdle,
} from './asked-end.js'
import type { KidFeature, Serving, Spoken } from './feature.js'

/** How long teardown may take after a quick stop. The parent kills the kid soon after that. */
const quickTeardown = 500

/** Detached connections are asked to close within this share of the drain timeout. */
const partForLongOnes = 0.5

/** How often a draining kid checks whether it can signal its program. */
const lookEvery = 100

/** The listener for signals that only the parent handles. */
export const ignore = () => {}

/**
 * Imports a module. Injected, because `import()` fails in a bundle that was loaded from a
 * descriptor.
 */
export type Load = (url: string) => Promise<unknown>

export class OwnKid {
  readonly inheritance: Inheritance
  readonly load: Load
  /** The `kid` object for hooks such as `setup` and `teardown`. */
  readonly handle: KidHandle
  readonly parts: HandleParts
  readonly loop: Loop
  readonly connections: Connections
  readonly features: KidFeature[] = []
  /**
   * Set by a feature if a program runs in this process. Some connections can then be closed only by
   * the program.
   */
  runsProgram = false
  /**
   * Set in the processes of a unit, which end in an order. Awaited once the kid has drained, before
   * its program gets SIGTERM. `hasHandler`: whether the program listens for that.
   */
  beforeEndSignal: ((hasHandler: boolean) => Promise<void>) | undefined
  /** Set when the handler has been loaded. */
  service: Serving | undefined
  /** Whether the handler's startup hooks have run, and so `teardown` must too. */
  isSetUp = false
  /** Whether the kid has reported ready, or is about to. */
  isUp = false
  hasEnded = false
  /** Whether the whole server is stopping. */
  isStopping = false
  /** When a draining kid signals its program even if work is pending, to leave it time to exit. */
  workDeadline = Number.POSITIVE_INFINITY
  readonly #detached: DetachedConnections
  readonly #drain = new AbortController()
  #quits = false
  #isInterrupted = false
  #isTermed = false
  /** How long draining may take. */
  #timeToLeave: number
  #asked: Promise<unknown> | undefined
  #finished: Promise<void> | undefined
  #released: Promise<void> | undefined

  constructor(inheritance: Inheritance, load: Load) {
    this.inheritance = inheritance
    this.load = load
    const { settings, stretches } = inheritance
    this.#timeToLeave = settings.leaveTimeout
    // A worker keeps its title, so that `pkill preforkd` does not hit a process without our handlers.
    const world = this.#isWorker ? { ...realWorld, setTitle: ignore } : realWorld
    this.loop = new Loop(world, inheritance, {
      leave: () => this.#leave('drain'),
      pressure: () => {
        for (const listener of [...this.parts.pressure]) listener()
      },
      report: () => this.#detached.report(this.connections.report()),
      room: () => this.connections.delays.room(),
      unpark: () => {
        for (const listener of [...this.connections.crowd.unpark]) listener()
      },
      interrupt: () => {
        this.#isInterrupted = !this.#isWorker
      },
      closing: () => this.connections.crowd.close(),
      rebalance: () => this.connections.crowd.rebalance(),
      hurry: () => {
        this.isStopping = true
        this.#timeToLeave = settings.stopTimeout
        if (this.#drain.signal.aborted) this.#leaveInTime('drain')
      },
    })
    this.parts = {
      inheritance,
      shutdown: (graceful) => this.tell({ type: 'shutdown', graceful }),
      signal: this.#drain.signal,
      recycle: () => this.#leaveBecause('recycle'),
      waiting: () => !isFree(this.loop.book) && this.loop.anyWaiting,
      pressure: new Set(),
      detach: (socket, how) => this.connections.detach(socket, how),
      lastWords: new Set(),
    }
    this.handle = new KidHandle(this.parts)
    const mostDetached =
      stretches && !settings.given.includes('maxDetached')
        ? Number.POSITIVE_INFINITY
        : settings.maxDetached
    const onNone = () => this.#endIfDone()
    this.#detached = new DetachedConnections(
      realWorld,
      (status) => this.tell(status),
      mostDetached,
      onNone,
      (err, what) => this.handle.log.error({ err }, what),
    )
    this.connections = new Connections(this.parts, this.loop, this.#detached, onNone)
  }

  /** Starts handling the parent's commands and signals. */
  start(): void {
    if (!this.#isWorker) process.on('SIGTERM', this.#onTerm).on('SIGQUIT', () => this.#quit())
    // Report on any exit, or the parent would count finished connections as lost.
    process.on('exit', () => {
      this.loop.leave()
      this.loop.feed({ type: 'report' })
    })
    this.loop.commands.start()
  }

  tell(status: Status): void {
    this.loop.feed({ type: 'tell', status })
  }

  /** Drains like `recycle()`, but the check of a reload counts it as a crash. */
  leaveAfterClose(): void {
    this.#leaveBecause('recycle', STOPPED_LISTENING)
  }

  /** Sends what features have kept for the end. May be called again. */
  async sayLastWords(): Promise<void> {
    for (const say of this.parts.lastWords) await this.#tried('the last words failed', say)
  }

  /** Wraps a handler with every feature that processes connections first. */
  async behindFeatures(handler: Handler, spoken?: Spoken): Promise<Handler> {
    let first = handler
    for (const feature of this.features) first = (await feature.receive?.(first, spoken)) ?? first
    return first
  }

  /**
   * Starts draining. Closes the listeners first, so that the parent can rely on this kid accepting
   * nothing more.
   */
  #leave(reason: string): void {
    if (this.#drain.signal.aborted) return
    this.loop.leave()
    this.#drain.abort()
    this.#leaveInTime(reason)
    this.#endIfDone()
    if (this.runsProgram) this.#awaitRest()
  }

  #leaveInTime(reason: string): void {
    const time = this.#timeToLeave
    this.workDeadline = Math.min(this.workDeadline, performance.now() + time - timeToEnd(time))
    this.#detached.terminateAll(reason, time * partForLongOnes)
  }

  #leaveBecause(reason: string, forParent = reason): void {
    if (this.#drain.signal.aborted) return
    // Before its first `idle` the kid has offered no slots, so there is nothing to report.
    if (this.isUp) this.tell({ type: 'leaving', reason: forParent })
    this.#leave(reason)
  }

  readonly #onTerm = (): void => {
    this.#isTermed = true
    this.#leaveBecause('SIGTERM')
  }

  #quit(): void {
    this.#quits = true
    // Ctrl-C does not reach the handler's child processes, because each kid has its own session. So
    // the kid forwards SIGINT to its process group, and ignores it itself.
    if (!this.inheritance.settings.sharesGroup) process.kill(0, 'SIGINT')
    this.#leave('quit')
    // Some detached connections may not have been asked to close yet.
    this.#detached.terminateAll('quit', 0)
    this.connections.destroyAll()
    this.#detached.destroyAll()
    setTimeout(() => process.exit(exitCodes.stopped), quickTeardown)
    void this.#end()
  }

  #endIfDone(): void {
    if (!this.#drain.signal.aborted || this.connections.sockets.size > 0) return
    if (this.#detached.count > 0) {
      if (this.runsProgram) this.#endLongOnes()
      return
    }
    // Deferred, so that other listeners still get the event that closed the last connection.
    queueMicrotask(() => void this.#end())
  }

  /**
   * Only detached connections, such as WebSockets, are left. A program with a shutdown listener
   * closes them itself. Without one, plain Node.js would drop them too.
   */
  #endLongOnes(): void {
    if (this.#mayEndThem) this.#detached.endTogether(() => this.#sayGoodbye())
    else this.#detached.dropAll()
  }

  /**
   * A program's other connections may also be long-lived, and only the program can close them. So
   * it is signalled once no client is waiting for a response.
   */
  #awaitRest(): void {
    const { connections } = this
    if (this.hasEnded || this.#asked !== undefined || connections.sockets.size === 0) return
    if (this.loop.overload.hasQueue && !this.isStopping) {
      // The parent restarts a replaced kid's drain timeout when its queue is empty.
      this.workDeadline = performance.now() + this.#timeToLeave - timeToEnd(this.#timeToLeave)
      setTimeout(() => this.#awaitRest(), lookEvery).unref()
      return
    }
    if (!this.#mayEndThem) return
    if (connections.areResting || performance.now() >= this.workDeadline) this.#sayGoodbye()
    else setTimeout(() => this.#awaitRest(), lookEvery).unref()
  }

  #sayGoodbye(): void {
    if ((this.#isTermed && this.beforeEndSignal === undefined) || this.#quits) return
    void this.#tried(`a listener for ${this.#ending.signal} failed`, () => this.#askToEnd())
  }

  /** pm2 stops programs with SIGINT, so one that was written for pm2 may listen only for that. */
  get #ending(): Ending {
    const term = { signal: 'SIGTERM', ours: this.#onTerm } as const
    const isFromElsewhere = this.runsProgram && !hasListeners(term)
    return isFromElsewhere ? { signal: 'SIGINT', ours: ignore } : term
  }

  get #hears(): boolean {
    return hasListeners(this.#ending)
  }

  /** Whether the program may end its long connections: at its signal, or at a message within its unit. */
  get #mayEndThem(): boolean {
    return this.#hears || this.beforeEndSignal !== undefined
  }

  get #isWorker(): boolean {
    return this.inheritance.settings.primaryPid !== undefined
  }

  /** A program without clients, which may be in the middle of a job. */
  get #isJob(): boolean {
    return this.inheritance.settings.hasClients === false
  }

  #askToEnd(): Promise<unknown> {
    this.#asked ??= this.#release().then(() =>
      this.#isTermed ? untilIdle() : endAsAsked(this.#ending),
    )
    return this.#asked
  }

  /** Settles when the program may get its signal. */
  #release(): Promise<void> {
    this.#released ??= this.#finishWork().then(async () => {
      const { beforeEndSignal } = this
      if (beforeEndSignal === undefined) return
      await this.#tried('the end of the unit failed', () => beforeEndSignal(this.#hears))
      this.beforeEndSignal = undefined
      this.#endIfDone()
    })
    return this.#released
  }

  /** Waits for the work that a program does after its responses, which would be lost on exit. */
  #finishWork(): Promise<void> {
    // A job has no responses. It is signalled at once and finishes its work itself.
    if (this.#isJob && this.#hears) return Promise.resolve()
    this.#finished ??= this.#tried('the work of the program is not known', () =>
      this.service?.finish?.(),
    )
    return this.#finished
  }

  async #tried(failure: string, what: () => unknown): Promise<void> {
    try {
      await what()
    } catch (error) {
      this.handle.log.error({ err: error }, failure)
    }
  }

  async #end(): Promise<void> {
    if (this.hasEnded) return
    this.hasEnded = true
    const { loop, features, inheritance } = this
    const { stopTimeout } = inheritance.settings
    // A job may still be at work, and a primary may still be ending its workers.
    const needsTime = this.#isJob || this.beforeEndSignal !== undefined
    loop.feed({ type: 'report' })
    // The parent may need several reads for the features' last output, so continue the shutdown
    // meanwhile.
    const patience = this.#quits ? quickTeardown : timeToEnd(stopTimeout)
    const finished = Promise.all(features.map((feature) => feature.finish?.(patience)))
    if (!this.#quits) {
      await this.#tried('the end of the app failed', () => this.service?.end?.())
      await this.#release()
    }
    // If SIGTERM was sent to the kid itself, the module's own listeners have already heard it.
    if (!this.#quits && (!this.#isTermed || (needsTime && this.#hears))) {
      // Unref the command pipe, or the event loop would never be seen to be empty.
      loop.commands.unref()
      const done = () => (this.#isJob ? this.#askToEnd() : allowTime(this.#askToEnd(), stopTimeout))
      await this.#tried(`a listener for ${this.#ending.signal} failed`, done)
      loop.commands.ref()
    }
    if (this.isSetUp)
      await this.#tried('teardown failed', () => this.service?.hooks?.teardown?.(this.handle))
    await this.sayLastWords()
    await finished
    for (const feature of features) await feature.close?.(this.#quits)
    // For the handler's child processes. This process exits before it could handle the signal.
    if (this.#isInterrupted && !this.#quits) process.kill(0, 'SIGINT')
    process.exit(exitCodes.stopped)
  }
}
