/** Passes events to the book of a kid, and does what it says: reads commands, accepts without ever blocking, answers, begins work. */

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
 * How many accepts may fail in one order because of single connections. More is a storm, and the parent must hear of it.
 */
const mostRetries = 16

/** How long, in milliseconds, a kid that blocks may keep its event loop waiting while orders come. */
const longestTurn = 50
/**
 * How long, in milliseconds, such a kid waits for its next order before it goes back to its event loop. Under load the order
 * comes within 0.1 ms.
 */
const nextOrderWithin = 1

/** How often, in milliseconds, the kid's title is brought up to date. A kid may serve thousands of connections a second. */
const titleEvery = 500

/** What serves connections. */
export interface Server {
  /** For how many more connections there are descriptors. Asked only if no slots limit them. */
  readonly room: number
  /** Serves an accepted descriptor. `isGone`: its client has ended it already. */
  begin(fd: number, order: OrderCommand, listener: KidListener, isGone: boolean): void
}

/** Called for the parent's commands that are no orders. `leave`: or it is dead. */
export type Commands = Record<
  Exclude<Command['type'], OrderCommand['type'] | 'ping' | 'lifo' | 'fifo'>,
  () => void
>

export class Loop {
  readonly book: Book
  readonly world: World
  readonly reports: Reports
  readonly overload: Overload
  /** The pipe of commands. From `start` on it is read, and keeps the process alive, except after `unref`. */
  readonly commands: Watching
  /** When the kid has last looked whether connections wait, and whether they did. */
  askedAt = 0
  anyWaited = false
  /** Set before the first order. */
  server: Server | undefined
  readonly #inheritance: Inheritance
  readonly #on: Commands
  /** Whether connections that their clients have ended are skipped, and whether the end of the client's side is enough. */
  readonly #skips: boolean
  readonly #endCounts: boolean
  readonly #lines: LineSplitter
  readonly #buffer = Buffer.allocUnsafe(4096)
  /** Work that has a slot and has not begun. */
  readonly #toBegin: { connection: Connection; work: Work }[] = []
  #isBeginning = false
  /** Undefined until the first order of a kid whose accepts are paced. */
  #pace: Pace | undefined
  /** An order that waits until the kid may accept again. */
  #postponed: { readonly order: OrderCommand; readonly timer: object } | undefined
  #wake: object | undefined
  /** Set while the title has not been brought up to date. */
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
    // The parent never sends a line that is too long. If one comes, the sender is not our parent, so leave.
    this.#lines = new LineSplitter(this.#obey, on.leave)
    this.commands = world.watch(commandFd, this.#read)
    this.reports = new Reports(world, statusFd, this)
    this.overload = new Overload(this, inheritance)
  }

  /** Something has happened. Does what the book says about it, before it returns if no work is beginning just now. */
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
          // Work may end while it begins, and other work then has its slot. That must not begin within it.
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

  /** Work needs a slot. If one is free, it begins before this returns. */
  ask(connection: Connection, work: Work): void {
    if (this.#isBeginning || !takeSlot(this.book, connection)) {
      this.feed({ type: 'ask', connection, work })
      return
    }
    this.#toBegin.push({ connection, work })
    this.#beginAll()
  }

  /** Closes the listeners, so that nothing more is accepted. An order that is already on its way is answered with 0. */
  leave(): void {
    if (!this.book.takesOrders) return
    // Some numbers may be missing, which this leaves out.
    this.#inheritance.listeners.forEach(({ fd }) => {
      try {
        this.world.close(fd)
      } catch {
        // The handler has closed it, though it was not its own. What the kid has in hand is finished all the same.
      }
    })
    this.feed({ type: 'leave' })
    this.#declinePostponed()
  }

  /** Whether connections wait at any listener. */
  get anyWaiting(): boolean {
    const { listeners } = this.#inheritance
    return this.book.takesOrders && listeners.some(({ fd }) => this.world.isReadable(fd))
  }

  #beginAll(): void {
    this.#isBeginning = true
    try {
      // More may be added meanwhile.
      for (let next = this.#toBegin.shift(); next !== undefined; next = this.#toBegin.shift()) {
        next.connection.beginWork(next.work)
      }
    } finally {
      // An app may survive what is thrown here. Then later work must begin all the same.
      this.#isBeginning = false
    }
  }

  #wakeAt(time: number): void {
    const { world } = this
    world.clearTimeout(this.#wake)
    // Node.js would cut the fraction off, and wake the kid twice.
    this.#wake = world.setTimeout(this.#onWake, Math.ceil(time - world.now()))
  }

  readonly #onWake = (): void => this.feed({ type: 'wake', now: this.world.now() })

  /** As `anyWaiting`, but asks the kernel at most once a millisecond. Asked for slots that become free. */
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
    // End of file, or the pipe cannot be read: either way the parent is gone.
    this.commands.stop()
    this.#on.leave()
  }

  /**
   * A connection was served without a turn of the event loop, and under load the next order is there or comes at once. So
   * look for it right here: a turn of the loop would cost as much as the rest. Timers, signals and the log wait meanwhile,
   * but not for longer than `longestTurn`.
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
        // No order came while the kid was busy. Report the end of the connection, and wait for one.
        this.feed({ type: 'report' })
        if (world.waitUntil(commandFd, 'readable', nextOrderWithin) !== 'ready') break
        bytes = world.read(commandFd, this.#buffer)
      }
      if (bytes <= 0) break
      this.#lines.feed(this.#buffer, bytes)
    }
    // The order may have come at the very end of the time. Nothing else would remind the kid of it.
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
        // Not by the book: there is no news, so neither the title nor a report is due.
        this.world.writeText(this.#inheritance.statusFd, formatStatus({ type: 'pong' }))
        return
      case 'unknown':
        // The command of a later version. Ignore it.
        return
      default:
        this.#on[command.type]()
    }
  }

  /** An order that is postponed becomes late, so the parent orders other kids meanwhile. */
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

  /** Slots limit other kids. If the user has set `acceptTimeout`, it may be too short for a pause. */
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
      // The rest of a batch waits for this one. Its time begins when the parent hears that this one has ended.
      if (this.book.rules.inTurn && accepted.length > 1) this.feed({ type: 'report' })
    }
  }
}
