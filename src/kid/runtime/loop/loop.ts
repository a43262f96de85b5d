/**
 * The I/O around a kid's slot scheduler: reads the parent's commands, accepts without blocking,
 * sends statuses and starts work.
 */

import { canRetryAccept } from '../../../core/listeners/accept-errors.js'
import {
  type Command,
  type HeapCommand,
  type OrderCommand,
  parseCommand,
} from '../../../protocol/commands.js'
import { processTitlePrefix } from '../../../protocol/kid-settings.js'
import { LineSplitter } from '../../../protocol/line-splitter.js'
import { formatStatus } from '../../../protocol/statuses.js'
import { shouldRetryRead } from '../../../system/descriptors.js'
import { errnoName } from '../../../system/errno.js'
import type { Work } from '../contract.js'
import type { KidListener } from '../handler/handler.js'
import { createScheduler, isStandingOrderDue, step, takeSlot } from '../scheduler/scheduler.js'
import type { Event, Scheduler } from '../scheduler/types.js'
import type { Connection } from './connection.js'
import type { Inheritance } from './inheritance.js'
import { Overload } from './overload.js'
import { StatusWriter } from './status-writer.js'
import type { WatchControl, World } from './world.js'

/**
 * How many per-connection accept errors one order tolerates. After that the kid answers, so that
 * the parent is not kept waiting.
 */
const maxAcceptRetries = 16

/** How long a blocking kid may serve consecutive orders without returning to its event loop. */
const maxTurnMs = 50
/**
 * How long a blocking kid waits for its next order before it returns to the event loop. Under load
 * the order arrives within 0.1 ms.
 */
const nextOrderTimeoutMs = 1

/**
 * The process title is updated at most this often, because a kid may serve thousands of connections
 * per second.
 */
const titleIntervalMs = 500

/** The receiver of accepted connections. */
export interface ConnectionSink {
  /**
   * How many more connections fit within the descriptor limit. Read only when slots are not the
   * limit.
   */
  readonly freeDescriptors: number
  /** Serves an accepted descriptor. `isGone`: the client has already disconnected. */
  begin(fd: number, order: OrderCommand, listener: KidListener, isGone: boolean): void
}

/**
 * Handlers for the parent's commands other than orders. `leave` is also called if the parent dies.
 */
export type CommandHandlers = Record<
  Exclude<Command['type'], OrderCommand['type'] | 'ping' | 'lifo' | 'fifo' | HeapCommand>,
  () => void
> & { heap?(command: HeapCommand): void }

/** Work that has a slot but has not started yet. */
interface ReadyWork {
  readonly connection: Connection
  readonly work: Work
}

export class Loop {
  readonly scheduler: Scheduler
  readonly world: World
  readonly reports: StatusWriter
  readonly overload: Overload
  /**
   * The watch on the command pipe. Once started, it keeps the process alive unless it is unref'd.
   */
  readonly commands: WatchControl
  /** The time and result of the last poll of the listeners. */
  backlogPolledAt = 0
  hadBacklog = false
  /** Set before the first order. */
  server: ConnectionSink | undefined
  readonly #inheritance: Inheritance
  readonly #handlers: CommandHandlers
  /**
   * Whether to skip connections whose client has disconnected, and whether a half-close counts as a
   * disconnect.
   */
  readonly #skipsGone: boolean
  readonly #halfCloseIsGone: boolean
  readonly #lineSplitter: LineSplitter
  readonly #buffer = Buffer.allocUnsafe(4096)
  readonly #readyWork: ReadyWork[] = []
  #isStartingWork = false
  /** An order that waits until the event loop has caught up. */
  #postponedOrder: { readonly order: OrderCommand; readonly timer: object } | undefined
  #wakeTimer: object | undefined
  /** Set while a title update is pending. */
  #titleTimer: object | undefined

  constructor(world: World, inheritance: Inheritance, handlers: CommandHandlers) {
    this.world = world
    const { settings, features, commandFd, statusFd, isUnbounded } = inheritance
    const { skipGone, serves, blocking, slots, renews, lateAfter } = settings
    const isSequential = blocking === 'on'
    this.scheduler = createScheduler({
      slots,
      isUnbounded,
      renews,
      isSequential,
      reservationMs: lateAfter,
      reordersAllMethods: settings.queueOrder === 'adaptive-all',
    })
    this.#handlers = handlers
    world.setTitle(formatKidTitle(inheritance))
    this.#inheritance = inheritance
    this.#skipsGone = skipGone === 'on' && features.has('ends')
    this.#halfCloseIsGone = serves.kind === 'handler' && serves.protocol !== 'tcp'
    // The parent never sends an overlong line. If one arrives, the sender is not our parent, so
    // drain.
    this.#lineSplitter = new LineSplitter(this.#handleCommand, handlers.leave)
    this.commands = world.watch(commandFd, this.#readCommands)
    this.reports = new StatusWriter(world, statusFd, this)
    this.overload = new Overload(this, inheritance)
  }

  /**
   * Passes an event to the scheduler and performs its actions. Work starts before this returns,
   * unless other work is starting.
   */
  dispatch(event: Event): void {
    for (const action of step(this.scheduler, event)) {
      switch (action.type) {
        case 'writeStatuses':
          this.reports.write(action.statuses.map(formatStatus))
          this.#titleTimer ??= this.world.setTimeout(this.#updateTitle, titleIntervalMs).unref()
          break
        case 'reportSoon':
          this.reports.scheduleReport(action.when)
          break
        case 'accept':
          this.#acceptOrPostpone(action.order, action.count)
          break
        case 'begin':
          // Work may finish synchronously and pass its slot on. Queue the next start, so that it
          // does not nest.
          this.#readyWork.push(action as unknown as ReadyWork)
          break
        case 'pollBacklog': {
          const hasBacklog = this.#needsSlotForBacklog(action.isUrgent)
          this.dispatch({ type: 'backlogPolled', hasBacklog, now: this.world.now() })
          break
        }
        case 'wake':
          this.#wakeAt(action.at)
          break
        default:
          action satisfies never
      }
    }
    if (this.#readyWork.length > 0 && !this.#isStartingWork) this.#startReadyWork()
  }

  /** Requests a slot. If one is free, the work starts before this returns. */
  requestSlot(connection: Connection, work: Work): void {
    const mustQueue = this.#isStartingWork || this.#readyWork.length > 0
    if (mustQueue || !takeSlot(this.scheduler, connection)) {
      this.dispatch({ type: 'ask', connection, work, now: this.world.now() })
      return
    }
    this.#startReadyWork({ connection, work })
  }

  /**
   * Closes the listeners, so that nothing more is accepted. An order that is already in flight is
   * answered with 0.
   */
  stopAccepting(): void {
    if (!this.scheduler.takesOrders) return
    // The array may be sparse; `forEach` skips the holes.
    this.#inheritance.listeners.forEach(({ fd }) => {
      try {
        this.world.close(fd)
      } catch {
        // The handler has closed this descriptor by mistake. The kid still finishes its
        // connections.
      }
    })
    this.dispatch({ type: 'leave' })
    this.#declinePostponed()
  }

  /** Whether any listener has connections in its backlog. */
  get isBacklogReadable(): boolean {
    const { listeners } = this.#inheritance
    return this.scheduler.takesOrders && listeners.some(({ fd }) => this.world.isReadable(fd))
  }

  /** In newest-first mode, HTTP connections are accepted without a slot. */
  #needsSlotForBacklog(isUrgent: boolean): boolean {
    if (!this.scheduler.isNewestFirst)
      return isUrgent ? this.isBacklogReadable : this.isBacklogReadableCached()
    return this.#inheritance.listeners.some(
      (listener) =>
        this.overload.httpKindAt(listener) === undefined && this.world.isReadable(listener.fd),
    )
  }

  /** Starts `first`, which skips the queue because that is empty, and then all queued work. */
  #startReadyWork(first?: ReadyWork): void {
    this.#isStartingWork = true
    try {
      first?.connection.beginWork(first.work)
      // The queue may grow during the loop.
      while (this.#readyWork.length > 0) {
        const { connection, work } = this.#readyWork.shift() as ReadyWork
        connection.beginWork(work)
      }
    } finally {
      // The app may survive an exception thrown here, and later work must still start.
      this.#isStartingWork = false
    }
  }

  #wakeAt(time: number): void {
    const { world } = this
    world.clearTimeout(this.#wakeTimer)
    // Round up: Node.js would truncate the delay and wake the kid twice.
    this.#wakeTimer = world.setTimeout(this.#onWake, Math.ceil(time - world.now()))
  }

  readonly #onWake = (): void => this.dispatch({ type: 'wake', now: this.world.now() })

  /**
   * Like `isBacklogReadable`, but cached for a millisecond, because it is called whenever a slot
   * becomes free.
   */
  isBacklogReadableCached(): boolean {
    const now = this.world.now()
    if (now - this.backlogPolledAt >= 1) {
      this.backlogPolledAt = now
      this.hadBacklog = this.isBacklogReadable
    }
    return this.hadBacklog
  }

  readonly #updateTitle = (): void => {
    this.#titleTimer = undefined
    this.world.setTitle(formatKidTitle(this.#inheritance, this.scheduler.working))
  }

  readonly #readCommands = (): void => {
    const bytes = this.world.read(this.#inheritance.commandFd, this.#buffer)
    if (bytes > 0) {
      this.#lineSplitter.feed(this.#buffer, bytes)
      if (this.scheduler.rules.isSequential) this.#serveNextOrders()
      return
    }
    if (shouldRetryRead(bytes)) return
    // EOF or a read error: either way the parent is gone.
    this.commands.stop()
    this.#handlers.leave()
  }

  /**
   * For blocking kids: reads the next order right after serving a connection, because under load it
   * is already there and an event loop turn would cost as much as the connection. Timers, signals
   * and logging are delayed by at most `maxTurnMs`.
   */
  #serveNextOrders(): void {
    const { scheduler, world } = this
    const { commandFd } = this.#inheritance
    const deadline = world.now() + maxTurnMs
    while (scheduler.working === 0 && scheduler.takesOrders && world.now() < deadline) {
      if (scheduler.standingOrder !== undefined) {
        this.dispatch({ type: 'report' })
        continue
      }
      let bytes = world.read(commandFd, this.#buffer)
      if (bytes < 0) {
        // No order arrived while the kid was busy. Report the finished connection, then wait for
        // one.
        this.dispatch({ type: 'report' })
        if (world.waitUntil(commandFd, 'readable', nextOrderTimeoutMs) !== 'ready') break
        bytes = world.read(commandFd, this.#buffer)
      }
      if (bytes <= 0) break
      this.#lineSplitter.feed(this.#buffer, bytes)
    }
    // A standing order may have arrived just before the deadline, and nothing else would trigger
    // it.
    if (isStandingOrderDue(scheduler)) this.reports.scheduleReport('now')
  }

  readonly #handleCommand = (line: string): void => {
    const command = parseCommand(line)
    switch (command.type) {
      case 'accept':
      case 'next':
      case 'queue':
        this.dispatch(command)
        return
      case 'lifo':
        this.#declinePostponed()
        this.overload.onLifo()
        return
      case 'fifo':
        this.overload.onFifo()
        return
      case 'ping':
        // Bypass the scheduler: nothing has changed, so neither a report nor a title update is due.
        this.world.writeText(this.#inheritance.statusFd, formatStatus({ type: 'pong' }))
        return
      case 'sample':
      case 'profile':
      case 'unsample':
        this.#handlers.heap?.(command.type)
        return
      case 'unknown':
        // A command from a newer release.
        return
      default:
        this.#handlers[command.type]()
    }
  }

  /**
   * Accepts now, or postpones the order. A postponed order becomes late, so the parent orders other
   * kids meanwhile.
   */
  #acceptOrPostpone(order: OrderCommand, count: number): void {
    const { world, overload } = this
    const listener = this.#inheritance.listeners[order.listener]
    const allowedCount =
      count === 0 || order.type === 'queue' ? count : overload.limitAccepts(listener, count)
    if (allowedCount > 0 || count === 0) {
      this.#accept(order, allowedCount)
      return
    }
    const retry = () => {
      this.#postponedOrder = undefined
      // Keep-alive requests may have taken slots meanwhile, so the scheduler must count again.
      this.dispatch(order)
    }
    const timer = world.setTimeout(retry, overload.acceptRetryMs)
    this.#postponedOrder = { order, timer }
  }

  #declinePostponed(): void {
    const postponedOrder = this.#postponedOrder
    if (postponedOrder === undefined) return
    this.#postponedOrder = undefined
    this.world.clearTimeout(postponedOrder.timer)
    this.#accept(postponedOrder.order, 0)
  }

  #accept(order: OrderCommand, maxCount: number): void {
    const { world } = this
    const listener = this.#inheritance.listeners[order.listener]
    const acceptedFds: number[] = []
    const isForQueue = order.type === 'queue'
    const capacity =
      (this.scheduler.rules.isUnbounded || isForQueue) && this.server
        ? this.server.freeDescriptors
        : maxCount
    let code = ''
    for (
      let retries = 0;
      listener && acceptedFds.length < maxCount && retries < maxAcceptRetries;
    ) {
      if (acceptedFds.length >= capacity) {
        code = 'EMFILE'
        break
      }
      const fd = world.accept(listener.fd)
      if (fd >= 0) {
        acceptedFds.push(fd)
        continue
      }
      const error = errnoName(fd)
      if (canRetryAccept(error)) {
        retries++
        continue
      }
      if (error !== 'EAGAIN') code = error
      break
    }
    if (isForQueue && acceptedFds.length > 0) this.overload.expect(acceptedFds.length)
    this.dispatch({ type: 'accepted', order, tried: maxCount, count: acceptedFds.length, code })
    for (const fd of acceptedFds) {
      const isGone = this.#skipsGone && world.isClientGone(fd, this.#halfCloseIsGone)
      const shouldSkip = this.overload.onAccepted(fd, listener as KidListener, isGone)
      this.server?.begin(fd, order, listener as KidListener, shouldSkip)
      // Report now: the timeout of the next connection in the batch starts when the parent learns
      // that this one has ended.
      if (this.scheduler.rules.isSequential && acceptedFds.length > 1)
        this.dispatch({ type: 'report' })
    }
  }
}

/* The kid's process title, which shows its number and how many connections it is serving. */

/** `working` is the number of active connections, or undefined while the kid is starting. */
export function formatKidTitle({ number, settings }: Inheritance, workingCount?: number): string {
  const state =
    workingCount === undefined ? 'pending' : workingCount === 0 ? 'idle' : `busy ${workingCount}`
  return `${processTitlePrefix(settings.name)}: kid ${number} ${state}`
}
