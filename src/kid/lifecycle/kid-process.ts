/** The state of a Node.js kid process, and its reactions to commands and signals. */

import type { LogEvent } from '../../common/log-events.js'
import type { HeapCommand } from '../../protocol/commands.js'
import { STOPPED_LISTENING, type Status } from '../../protocol/statuses.js'
import { slotOf } from '../runtime/contract.js'
import type { Handler } from '../runtime/handler/handler.js'
import { Connections } from '../runtime/loop/connections.js'
import { DetachedConnections } from '../runtime/loop/detached.js'
import type { Inheritance } from '../runtime/loop/inheritance.js'
import { type HandleParts, KidHandle } from '../runtime/loop/kid-handle.js'
import { Loop } from '../runtime/loop/loop.js'
import { realWorld } from '../runtime/loop/world.js'
import { canAccept } from '../runtime/scheduler/scheduler.js'
import type { Pending } from './cuts.js'
import { Drain } from './drain.js'
import type { KidFeature, KidService, ProtocolHandler } from './feature.js'
import { ignoreSignal } from './shutdown-signal.js'

/**
 * Imports a module. Injected, because `import()` fails in a bundle that was loaded from a
 * descriptor.
 */
export type ImportModule = (url: string) => Promise<unknown>

export class KidProcess {
  readonly inheritance: Inheritance
  readonly load: ImportModule
  /** The `kid` object for hooks such as `setup` and `teardown`. */
  readonly handle: KidHandle
  readonly parts: HandleParts
  readonly loop: Loop
  readonly connections: Connections
  readonly detached: DetachedConnections
  readonly drain: Drain = new Drain(this)
  readonly features: KidFeature[] = []
  /**
   * Set by a feature if a program runs in this process. Some connections can then be closed only by
   * the program.
   */
  runsProgram = false
  /**
   * Set in the processes of a unit, which exit in a fixed order. Awaited after the drain, before
   * the program gets SIGTERM. `hasHandler`: whether the program handles that signal.
   */
  beforeEndSignal: ((hasHandler: boolean) => Promise<void>) | undefined
  /** Set in the primary of a unit: the workers that its listener is stopping. */
  pendingWorkers: (() => Pending[]) | undefined
  /** Set with `leakGuard`. */
  onHeapCommand: ((command: HeapCommand) => void) | undefined
  /** Set when the handler has been loaded. */
  service: KidService | undefined
  /** Whether the handler's startup hooks have run, and so `teardown` must too. */
  isSetUp = false
  /** Whether the kid has reported ready, or is about to. */
  isUp = false
  /** Whether Ctrl-C has stopped the server, so that the kid's child processes must get it too. */
  isInterrupted = false
  readonly #drainController = new AbortController()

  constructor(inheritance: Inheritance, load: ImportModule) {
    this.inheritance = inheritance
    this.load = load
    const { settings, isUnbounded } = inheritance
    // A worker keeps its title, so that `pkill preforkd` does not match a process without our
    // signal handlers.
    const world = this.#isWorker ? { ...realWorld, setTitle: ignoreSignal } : realWorld
    this.loop = new Loop(world, inheritance, {
      leave: () => this.drain.start('drain'),
      pressure: () => {
        for (const listener of [...this.parts.pressureListeners]) listener()
      },
      report: () => this.detached.report(this.connections.reportClients()),
      room: () => this.connections.delays.onRoom(),
      unpark: () => this.connections.parking.unpark(),
      interrupt: () => {
        this.isInterrupted = !this.#isWorker
      },
      closing: () => this.connections.parking.close(),
      rebalance: () => this.connections.parking.rebalance(),
      trim: () => this.connections.parking.trim(),
      hurry: () => this.drain.hurry(),
      heap: (command) => this.onHeapCommand?.(command),
    })
    this.parts = {
      inheritance,
      shutdown: (graceful) => this.sendStatus({ type: 'shutdown', graceful }),
      signal: this.#drainController.signal,
      recycle: () => this.reportAndDrain('recycle'),
      waiting: () => !canAccept(this.loop.scheduler) && this.loop.isBacklogReadable,
      pressureListeners: new Set(),
      detach: (socket, callbacks) => this.connections.detach(socket, callbacks),
      exitHooks: new Set(),
    }
    this.handle = new KidHandle(this.parts)
    const maxDetached =
      isUnbounded && !settings.given.includes('maxDetached')
        ? Number.POSITIVE_INFINITY
        : settings.maxDetached
    const onEmpty = () => this.drain.wake()
    this.detached = new DetachedConnections(
      realWorld,
      (status) => this.sendStatus(status),
      maxDetached,
      onEmpty,
      (event, message, err) => this.handle.log.error({ event, err }, message),
    )
    this.connections = new Connections(this.parts, this.loop, this.detached, onEmpty)
  }

  /** Starts handling the parent's commands and signals. */
  start(): void {
    if (!this.#isWorker)
      process.on('SIGTERM', this.drain.signal.onSigterm).on('SIGQUIT', () => this.#startQuickStop())
    // Report on any exit, or the parent would count finished connections as lost.
    process.on('exit', () => {
      this.loop.stopAccepting()
      this.loop.dispatch({ type: 'report' })
    })
    this.loop.commands.start()
  }

  sendStatus(status: Status): void {
    this.loop.dispatch({ type: 'sendStatus', status })
  }

  /** Drains like `recycle()`, but the check of a reload counts it as a crash. */
  drainAfterServerClose(): void {
    this.reportAndDrain('recycle', STOPPED_LISTENING)
  }

  /** Runs the exit hooks, which flush the features' buffered data. Safe to call more than once. */
  async runExitHooks(): Promise<void> {
    for (const hook of this.parts.exitHooks)
      await this.runOrLog(
        'preforkd.shutdown.exit_hook_failed',
        'the last words failed: an exit hook, such as the final report of metrics, threw an error',
        hook,
      )
  }

  /**
   * Wraps a handler with every feature that processes connections first. An adopted connection
   * skips them, because it has passed through them in another kid.
   */
  async wrapWithFeatures(handler: Handler, protocolHandler?: ProtocolHandler): Promise<Handler> {
    let wrappedHandler = handler
    for (const feature of this.features)
      wrappedHandler =
        (await feature.wrapHandler?.(wrappedHandler, protocolHandler)) ?? wrappedHandler
    if (wrappedHandler === handler) return handler
    return (socket, kid) => (slotOf(kid)?.isAdopted ? handler : wrappedHandler)(socket, kid)
  }

  /** Closes the listeners, and aborts `kid.signal`. The first step of a drain. */
  stopAccepting(): void {
    this.loop.stopAccepting()
    this.#drainController.abort()
  }

  /** Starts a drain that the parent has not asked for. */
  reportAndDrain(reason: string, reportedReason = reason): void {
    if (this.drain.hasStarted) return
    // Before its first `idle` the kid has offered no slots, so there is nothing to report.
    if (this.isUp) this.sendStatus({ type: 'leaving', reason: reportedReason })
    this.drain.start(reason)
  }

  async runOrLog(event: LogEvent, failure: string, action: () => unknown): Promise<void> {
    try {
      await action()
    } catch (error) {
      this.handle.log.error({ event, err: error }, failure)
    }
  }

  /** Whether this is the primary of a program that has forked, or one of its workers. */
  get isInUnit(): boolean {
    return this.beforeEndSignal !== undefined
  }

  get #isWorker(): boolean {
    return this.inheritance.settings.primaryPid !== undefined
  }

  #startQuickStop(): void {
    // Ctrl-C does not reach the handler's child processes, because each kid has its own session. So
    // the kid forwards SIGINT to its process group, and ignores it itself.
    if (!this.inheritance.settings.sharesGroup) process.kill(0, 'SIGINT')
    this.drain.quit()
  }
}
