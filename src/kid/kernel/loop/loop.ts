/**
 * The I/O around a kid's slot scheduler: reads the parent's commands, accepts without blocking,
 * sends statuses and starts work.
 */

import { mayAcceptAgain } from '../../../core/listeners/accept-errors.js'
import { type Command, type OrderCommand, parseCommand } from '../../../protocol/commands.js'
import { LineSplitter } from '../../../protocol/line-splitter.js'
import { formatStatus } from '../../../protocol/statuses.js'
import { mayGiveMore } from '../../../system/descriptors.js'
import { errnoName } from '../../../system/errno.js'
import { isDue, newBook, step, takeSlot } from '../book/book.js'
import { newPace, type Pace, takeBudget } from '../book/overload/accept-pace.js'
import type { Book, Event } from '../book/records.js'
import type { Work } from '../contract.js'
import type { KidListener } from '../handler/handler.js'
import type { Connection } from './connection.js'
import type { Inheritance } from './inheritance.js'
import { Overload } from './overload.js'
import { Reports } from './reports.js'
import { titleWith } from './title.js'
import type { Watching, World } from './world.js'

/**
 * How many per-connection accept errors one order tolerates. After that the kid answers, so that
 * the parent is not kept waiting.
 */
const mostRetries = 16

/** How long a blocking kid may serve consecutive orders without returning to its event loop. */
const longestTurn = 50
/**
 * How long a blocking kid waits for its next order before it returns to the event loop. Under load
 * the order arrives within 0.1 ms.
 */
const nextOrderWithin = 1

/**
 * The process title is updated at most this often, because a kid may serve thousands of connections
 * per second.
 */
const titleEvery = 500

/** The receiver of accepted connections. */
export interface Server {
  /**
   * How many more connections fit within the descriptor limit. Read only when slots are not the
   * limit.
   */
  readonly room: number
  /** Serves an accepted descriptor. `isGone`: the client has already disconnected. */
  begin(fd: number, order: OrderCommand, listener: KidListener, isGone: boolean): void
}

/**
 * Handlers for the parent's commands other than orders. `leave` is also called if the parent dies.
 */
export type Commands = Record<
  Exclude<Command['type'], OrderCommand['type'] | 'ping' | 'lifo' | 'fifo'>,
  () => void
>

export class Loop {
  readonly book: Book
  readonly world: World
  readonly reports: Reports
  readonly overload: Overload
  /**
   * The watch on the command pipe. Once started, it keeps the process alive unless it is unref'd.
   */
  readonly commands: Watching
  /** The time and result of the last poll of the listeners. */
  askedAt = 0
  anyWaited = false
  /** Set before the first order. */
  server: Server | undefined
  readonly #inheritance: Inheritance
  readonly #on: Commands
  /**
   * Whether to skip connections whose client has disconnected, and whether a half-close counts as a
   * disconnect.
   */
  readonly #skips: boolean
  readonly #endCounts: boolean
  readonly #lines: LineSplitter
  readonly #buffer = Buffer.allocUnsafe(4096)
  /** Work that has a slot but has not started yet. */
  readonly #toBegin: { connection: Connection; work: Work }[] = []
  #isBeginning = false
  /** Undefined until the first order of a kid whose accepts are paced. */
  #pace: Pace | undefined
  /** An order that pacing has postponed. */
  #postponed: { readonly order: OrderCommand; readonly timer: object } | undefined
  #wake: object | undefined
  /** Set while a title update is pending. */
  #title: object | undefined

  constructor(world: World, inheritance: Inheritance, on: Commands) {
    this.world = world
    const { settings, features, commandFd, statusFd, stretches } = inheritance
    const { skipGone, serves, blocking, slots, renews, lateAfter } = settings
    const inTurn = blocking === 'on'
    this.book = newBook({ slots, stretches, renews, inTurn, keepsFor: lateAfter })
    this.#on = on
    world.setTitle(titleWith(inheritance))
    this.#inheritance = inheritance
    this.#skips = skipGone === 'on' && features.has('ends')
    this.#endCounts = serves.kind === 'handler' && serves.protocol !== 'tcp'
    // The parent never sends an overlong line. If one arrives, the sender is not our parent, so
    // drain.
    this.#lines = new LineSplitter(this.#obey, on.leave)
    this.commands = world.watch(commandFd, this.#read)
    this.reports = new Reports(world, statusFd, this)
    this.overload = new Overload(this, inheritance)
  }

  /**
   * Passes an event to the scheduler and performs its actions. Work starts before this returns,
   * unless other work is starting.
   */
  feed(event: Event): void {
    for (const action of step(this.book, event)) {
      switch (action.type) {
        case 'say':
          this.reports.write(action.statuses.map(formatStatus))
          this.#title ??= this.world.setTimeout(this.#showTitle, titleEvery).unref()
          break
        case 'reportSoon':
          this.reports.soon(action.when)
          break
        case 'accept':
          this.#acceptAtPace(action.order, action.count)
          break
        case 'begin':
          // Work may finish synchronously and pass its slot on. Queue the next start, so that it
          // does not nest.
          this.#toBegin.push(action as unknown as { connection: Connection; work: Work })
          break
        case 'look': {
          const anyWait = action.isUrgent ? this.anyWaiting : this.anyWaitingNow()
          this.feed({ type: 'looked', anyWait, now: this.world.now() })
          break
        }
        case 'wake':
          this.#wakeAt(action.at)
          break
        default:
          action satisfies never
      }
    }
    if (this.#toBegin.length > 0 && !this.#isBeginning) this.#beginAll()
  }

  /** Requests a slot. If one is free, the work starts before this returns. */
  ask(connection: Connection, work: Work): void {
    if (this.#isBeginning || !takeSlot(this.book, connection)) {
      this.feed({ type: 'ask', connection, work })
      return
    }
    this.#toBegin.push({ connection, work })
    this.#beginAll()
  }

  /**
   * Closes the listeners, so that nothing more is accepted. An order that is already in flight is
   * answered with 0.
   */
  leave(): void {
    if (!this.book.takesOrders) return
    // The array may be sparse; `forEach` skips the holes.
    this.#inheritance.listeners.forEach(({ fd }) => {
      try {
        this.world.close(fd)
      } catch {
        // The handler has closed this descriptor by mistake. The kid still finishes its
        // connections.
      }
    })
    this.feed({ type: 'leave' })
    this.#declinePostponed()
  }

  /** Whether any listener has connections in its backlog. */
  get anyWaiting(): boolean {
    const { listeners } = this.#inheritance
    return this.book.takesOrders && listeners.some(({ fd }) => this.world.isReadable(fd))
  }

  #beginAll(): void {
    this.#isBeginning = true
    try {
      // The queue may grow during the loop.
      for (let next = this.#toBegin.shift(); next !== undefined; next = this.#toBegin.shift()) {
        next.connection.beginWork(next.work)
      }
    } finally {
      // The app may survive an exception thrown here, and later work must still start.
      this.#isBeginning = false
    }
  }

  #wakeAt(time: number): void {
    const { world } = this
    world.clearTimeout(this.#wake)
    // Round up: Node.js would truncate the delay and wake the kid twice.
    this.#wake = world.setTimeout(this.#onWake, Math.ceil(time - world.now()))
  }

  readonly #onWake = (): void => this.feed({ type: 'wake', now: this.world.now() })

  /**
   * Like `isBacklogReadable`, but cached for a millisecond, because it is called whenever a slot
   * becomes free.
   */
  anyWaitingNow(): boolean {
    const now = this.world.now()
    if (now - this.askedAt >= 1) {
      this.askedAt = now
      this.anyWaited = this.anyWaiting
    }
    return this.anyWaited
  }

  readonly #showTitle = (): void => {
    this.#title = undefined
    this.world.setTitle(titleWith(this.#inheritance, this.book.working))
  }

  readonly #read = (): void => {
    const bytes = this.world.read(this.#inheritance.commandFd, this.#buffer)
    if (bytes > 0) {
      this.#lines.feed(this.#buffer, bytes)
      if (this.book.rules.inTurn) this.#takeNext()
      return
    }
    if (mayGiveMore(bytes)) return
    // EOF or a read error: either way the parent is gone.
    this.commands.stop()
    this.#on.leave()
  }

  /**
   * For blocking kids: reads the next order right after serving a connection, because under load it
   * is already there and an event loop turn would cost as much as the connection. Timers, signals
   * and logging are delayed by at most `maxTurnMs`.
   */
  #takeNext(): void {
    const { book, world } = this
    const { commandFd } = this.#inheritance
    const until = world.now() + longestTurn
    while (book.working === 0 && book.takesOrders && world.now() < until) {
      if (book.standing !== undefined) {
        this.feed({ type: 'report' })
        continue
      }
      let bytes = world.read(commandFd, this.#buffer)
      if (bytes < 0) {
        // No order arrived while the kid was busy. Report the finished connection, then wait for
        // one.
        this.feed({ type: 'report' })
        if (world.waitUntil(commandFd, 'readable', nextOrderWithin) !== 'ready') break
        bytes = world.read(commandFd, this.#buffer)
      }
      if (bytes <= 0) break
      this.#lines.feed(this.#buffer, bytes)
    }
    // A standing order may have arrived just before the deadline, and nothing else would trigger
    // it.
    if (isDue(book)) this.reports.soon('now')
  }

  readonly #obey = (line: string): void => {
    const command = parseCommand(line)
    switch (command.type) {
      case 'accept':
      case 'next':
      case 'queue':
        this.feed(command)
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
      case 'unknown':
        // A command from a newer release.
        return
      default:
        this.#on[command.type]()
    }
  }

  /**
   * Accepts now, or postpones the order. A postponed order becomes late, so the parent orders other
   * kids meanwhile.
   */
  #acceptAtPace(order: OrderCommand, count: number): void {
    if (count === 0 || !this.#isPaced(order)) {
      this.#accept(order, count)
      return
    }
    const { world } = this
    const { requests } = this.overload.hangUps
    const reading = { now: world.now(), idleMs: world.idleTime(), requests }
    this.#pace ??= newPace(reading)
    const allowed = takeBudget(this.#pace, reading, count)
    if (allowed > 0) {
      this.#accept(order, allowed)
      return
    }
    const retry = () => {
      this.#postponed = undefined
      this.#acceptAtPace(order, count)
    }
    const timer = world.setTimeout(retry, Math.ceil(this.#pace.until - reading.now))
    this.#postponed = { order, timer }
  }

  /**
   * Only kids without a slot limit are paced. An explicit `acceptTimeout` turns pacing off, because
   * it may be shorter than a pause.
   */
  #isPaced({ type, listener: number }: OrderCommand): boolean {
    const { listeners, settings, stretches } = this.#inheritance
    if (!stretches || type === 'queue' || !this.overload.mayReorder) return false
    const listener = listeners[number]
    const isHttp = listener !== undefined && this.overload.httpAt(listener) !== undefined
    return isHttp && !settings.given.includes('acceptTimeout')
  }

  #declinePostponed(): void {
    const postponed = this.#postponed
    if (postponed === undefined) return
    this.#postponed = undefined
    this.world.clearTimeout(postponed.timer)
    this.#accept(postponed.order, 0)
  }

  #accept(order: OrderCommand, most: number): void {
    const { world } = this
    const listener = this.#inheritance.listeners[order.listener]
    const accepted: number[] = []
    const isForQueue = order.type === 'queue'
    const room = (this.book.rules.stretches || isForQueue) && this.server ? this.server.room : most
    let code = ''
    for (let retries = 0; listener && accepted.length < most && retries < mostRetries; ) {
      if (accepted.length >= room) {
        code = 'EMFILE'
        break
      }
      const fd = world.accept(listener.fd)
      if (fd >= 0) {
        accepted.push(fd)
        continue
      }
      const error = errnoName(fd)
      if (mayAcceptAgain(error)) {
        retries++
        continue
      }
      if (error !== 'EAGAIN') code = error
      break
    }
    if (this.#pace !== undefined && !isForQueue) this.#pace.budget += most - accepted.length
    if (isForQueue && accepted.length > 0) this.overload.expect(accepted.length)
    this.feed({ type: 'accepted', order, tried: most, count: accepted.length, code })
    for (const fd of accepted) {
      const isGone = this.#skips && world.clientIsGone(fd, this.#endCounts)
      const skips = this.overload.skipsAccepted(fd, listener as KidListener, isGone)
      this.server?.begin(fd, order, listener as KidListener, skips)
      // Report now: the timeout of the next connection in the batch starts when the parent learns
      // that this one has ended.
      if (this.book.rules.inTurn && accepted.length > 1) this.feed({ type: 'report' })
    }
  }
}
