/** Overload mode in a kid: queues HTTP requests and starts the newest first. */

import { mayReorder } from '../../../core/listeners/queue-order.js'
import { MAX_COUNT } from '../../../protocol/limits.js'
import type { OverloadLevel, Status } from '../../../protocol/statuses.js'
import { canTakeSlot, hasFreeSlot } from '../book/book.js'
import {
  countsForMs,
  initialLimit,
  maxRunning,
  nextLimit,
} from '../book/overload/concurrency-limit.js'
import { drainedAfterMs, standingQueueMs } from '../book/overload/evidence.js'
import {
  fateOf,
  lengthOf,
  markHungUp,
  markStarted,
  newRequestQueue,
  nextOf,
  oldestSince,
  remove,
  type SkipRule,
} from '../book/overload/request-queue.js'
import type { Book, ConnectionRecord, Event } from '../book/records.js'
import type { HttpKind, Work } from '../contract.js'
import type { KidListener } from '../handler/handler.js'
import { HangUps } from './hang-ups.js'
import type { Inheritance } from './inheritance.js'
import type { World } from './world.js'

/*
 * 1. The kid counts requests whose clients hang up. If they indicate an overload (hang-ups.ts), it
 *    sends `overload on`. From then on HTTP requests wait here, in front of the slots.
 * 2. The parent sends `lifo` to all kids, so that the others do the same, and orders them to empty
 *    the backlog: see core/listeners/newest-first.ts.
 * 3. In the check phase, after all pending data has been read, the newest requests start
 *    (request-queue.ts), as far as the slots and the event loop allow (concurrency-limit.ts).
 * 4. The kid sends `overload off` when its queue has drained. When all kids have, the parent sends
 *    `fifo`.
 */

/** How often the event loop is sampled while requests are queued here. */
const sampleIntervalMs = 10
/** More kids help only if this one waits for a CPU for less than this share of `cpuWindowMs`. */
const maxCpuWaitShare = 0.1
const cpuWindowMs = 500

/** The part of a connection that the queue uses. */
export interface Connection extends ConnectionRecord {
  readonly fd: number | undefined
  readonly isOpen: boolean
  readonly waits: Work[]
  readonly lastWork: Work | undefined
  readonly hasGivenUp: boolean
  queued: number
  skip(): void
}

/** The part of the kid's loop that the queue uses. */
interface Loop {
  readonly book: Book
  readonly world: World
  feed(event: Event): void
  ask(connection: Connection, work: Work): void
  anyWaitingNow(): boolean
}

interface QueuedRequest {
  readonly connection: Connection
  readonly work: Work
  readonly since: number
  isDeferred: boolean
}

export class Overload {
  /**
   * Whether requests are being queued, because this kid is overloaded or the parent has sent
   * `lifo`.
   */
  isOn = false
  readonly hangUps: HangUps
  /** Which listeners have HTTP clients. Set once the handler or the program is loaded. */
  httpAt: (listener: KidListener) => HttpKind = () => undefined
  readonly #loop: Loop
  readonly #world: World
  readonly #listeners: Inheritance['listeners']
  /** An older parent would kill the kid for sending the overload statuses. */
  readonly #parentUnderstands: boolean
  readonly mayReorder: boolean
  readonly #skipRule: SkipRule
  #isToldLifo = false

  /** When a standing queue was last seen. */
  #stoodAt = Number.NEGATIVE_INFINITY
  #cpu = { at: 0, waitedMs: 0, hasRoom: false }

  readonly #queue = newRequestQueue<QueuedRequest>()
  readonly #queued = new Map<Work, QueuedRequest>()
  /**
   * How many connections were accepted for the queue, and how many of their requests have been
   * read.
   */
  #expected = 0
  #arrived = 0
  /** The requests that count against the concurrency limit, oldest first. */
  #running: { readonly request: QueuedRequest; readonly since: number }[] = []
  #limit = initialLimit
  #sampled = { at: 0, idleMs: 0 }
  #isBacklogsTurn = false
  #timer: object | undefined
  #isScheduled = false

  /** The values last reported to the parent. */
  #reportedLevel: OverloadLevel = 'off'
  #reportedLength = 0
  #reportedHangUps = 0

  constructor(loop: Loop, { settings, listeners }: Inheritance) {
    this.#loop = loop
    this.#world = loop.world
    this.#listeners = listeners
    const { queueOrder, overload, maxOrders } = settings
    this.#parentUnderstands = queueOrder !== undefined
    this.mayReorder = mayReorder({ queueOrder, overload, maxOrders })
    this.#skipRule = skipRuleOf(settings)
    this.hangUps = new HangUps(this.#world, {
      hasQueue: () => this.hasQueue || loop.book.queue.length > 0 || loop.anyWaitingNow(),
      counted: () => this.schedule(),
      provedOverload: () => {
        if (!this.mayReorder) return
        this.#stoodAt = this.#world.now()
        // Report at once: this event loop turn may take seconds and start many more requests.
        this.#reportLevel()
      },
    })
  }

  get hasQueue(): boolean {
    return this.#queued.size > 0
  }

  /**
   * Whether to close an accepted connection without serving it. `isGone`: `skipGone` has already
   * decided so. A client that has half-closed can never finish a TLS handshake, so it is skipped
   * too.
   */
  skipsAccepted(fd: number, listener: KidListener, isGone: boolean): boolean {
    const kind = this.httpAt(listener)
    if (kind === undefined) return isGone
    const [world, hangUps] = [this.#world, this.hangUps]
    const skipsTls = kind === 'tls' && this.isOn && this.#skipRule !== 'none'
    const skips = isGone || (skipsTls && world.pollEnd(fd) !== 'open')
    if (!skips && !hangUps.isAcceptCheckDue(world.now())) return false
    // A health check connects and closes without sending anything, so it does not count.
    const hasGivenUp = (skips || world.clientIsGone(fd, true)) && world.hasUnreadBytes(fd)
    hangUps.accepted(hasGivenUp)
    // Other hang-ups are counted when their request is read.
    if (hasGivenUp && (skips || kind === 'tls')) hangUps.add()
    return skips
  }

  // The parent's commands.

  onLifo(): void {
    // Sent again on each `lifo`, because a program may have opened another port.
    this.#listeners.forEach((listener) => {
      if (this.httpAt(listener) !== undefined) {
        this.#send({ type: 'queues', listener: listener.number })
      }
    })
    // While the queue keeps all slots taken, a standing order would stay open and block other
    // orders.
    this.#loop.feed({ type: 'decline' })
    this.#isToldLifo = true
    this.#turnOn()
  }

  onFifo(): void {
    this.#isToldLifo = false
    this.schedule()
  }

  /** Starts queueing, and takes over the requests that are already waiting for a slot. */
  #turnOn(): void {
    if (this.isOn) return
    const [loop, world] = [this.#loop, this.#world]
    this.isOn = true
    this.#limit = initialLimit
    this.#sampled = { at: world.now(), idleMs: world.idleTime() }
    this.#cpu = { at: world.now(), waitedMs: world.coreWait(), hasRoom: false }
    this.#sampleLater()
    for (const connection of [...loop.book.queue] as Connection[]) {
      for (const work of connection.waits.filter(isRequest)) {
        loop.feed({ type: 'withdraw', connection, work })
        this.add(connection, work)
      }
    }
  }

  /** Stops queueing. The few remaining requests go to the scheduler in order. */
  #turnOff(): void {
    this.isOn = false
    this.#world.clearTimeout(this.#timer)
    this.#running = []
    for (const request of [...this.#queue.waiting, ...this.#queue.deferred]) {
      if (this.withdraw(request.work)) this.#loop.ask(request.connection, request.work)
    }
  }

  // The queue.

  /**
   * Counts connections that were accepted for the queue right away, so that the parent never orders
   * more than `backlog` allows. Their requests are read in the next poll phase.
   */
  expect(count: number): void {
    const world = this.#world
    this.#expected += count
    const expected = this.#expected
    this.#reportLength()
    world.setImmediate(() =>
      world.setImmediate(() => {
        // The rest have sent nothing yet, or are in a TLS handshake.
        this.#arrived = Math.max(this.#arrived, expected)
        this.schedule()
      }),
    )
  }

  add(connection: Connection, work: Work): void {
    const request = { connection, work, since: this.#world.now(), isDeferred: false }
    this.#queue.waiting.push(request)
    this.#queued.set(work, request)
    connection.queued++
    if (connection.lastWork === undefined && this.#arrived < this.#expected) this.#arrived++
    this.schedule()
  }

  /** Removes a request from the queue. Returns false if it was not queued. */
  withdraw(work: Work): boolean {
    const request = this.#queued.get(work)
    if (request === undefined) return false
    remove(this.#queue, request)
    this.#forget(request)
    return true
  }

  /** Removes all requests of a connection that has ended. */
  withdrawAll(connection: Connection): void {
    for (const { connection: its, work } of this.#queued.values()) {
      if (connection.queued === 0) break
      if (its === connection) this.withdraw(work)
    }
  }

  /**
   * Called when the client of a queued request closes its side. Returns whether the request will
   * still run.
   */
  clientClosed(work: Work): boolean {
    const request = this.#queued.get(work)
    if (request === undefined) return false
    if (request.isDeferred) return true
    const { connection } = request
    const hasGivenUp = connection.hasGivenUp
    const fate = fateOf(this.#skipRule, { isSafe: work.isSafe === true, hasGivenUp })
    if (hasGivenUp || fate === 'skip') this.hangUps.add(work)
    markHungUp(this.#queue, request, fate, this.#world.now())
    request.isDeferred = fate === 'defer'
    if (request.isDeferred) return true
    this.#forget(request)
    connection.skip()
    return false
  }

  #forget({ connection, work }: QueuedRequest): void {
    this.#queued.delete(work)
    connection.queued--
    this.schedule()
  }

  /** Starts requests and sends reports in the check phase of this event loop turn. */
  schedule(): void {
    if (this.#isScheduled) return
    this.#isScheduled = true
    this.#world.setImmediate(this.#inCheckPhase)
  }

  readonly #inCheckPhase = (): void => {
    this.#isScheduled = false
    if (this.isOn) this.#startRequests()
    this.#reportLevel()
    if (this.isOn && !this.#isToldLifo && this.#reportedLevel === 'off') this.#turnOff()
    this.#reportLength()
    const count = Math.min(MAX_COUNT, this.hangUps.count - this.#reportedHangUps)
    this.#reportedHangUps += count
    if (count > 0 && this.#parentUnderstands) this.#send({ type: 'abandoned', count })
  }

  #startRequests(): void {
    const world = this.#world
    this.#countRunning()
    // A request that is answered synchronously still counts for this turn, so the loop polls for
    // newer requests before it starts older ones.
    while (this.#running.length < maxRunning(this.#limit)) {
      const now = world.now()
      const request = nextOf(this.#queue, now)
      if (request === undefined || !this.#mayTakeSlot(now)) return
      const { connection, work } = request
      // Node.js would read a FIN that followed the request only in the next turn.
      if (!request.isDeferred && world.pollEnd(connection.fd as number) !== 'open') {
        this.clientClosed(work)
        continue
      }
      markStarted(this.#queue, request)
      this.#forget(request)
      this.#running.push({ request, since: now })
      this.#isBacklogsTurn = true
      this.#loop.ask(connection, work)
    }
  }

  #countRunning(): void {
    const countsFrom = this.#world.now() - countsForMs
    this.#running = this.#running.filter(
      ({ request: { connection, work }, since }) =>
        work.state === 'runs' && connection.isOpen && since > countsFrom,
    )
  }

  /**
   * If slots are limited, clients of other protocols get every second one, as they do outside an
   * overload.
   */
  #mayTakeSlot(now: number): boolean {
    const { book } = this.#loop
    if (!hasFreeSlot(book)) return false
    if (book.isOwed || (this.#isBacklogsTurn && !book.rules.stretches)) {
      this.#isBacklogsTurn = false
      const anyWait =
        book.takesOrders &&
        this.#listeners.some(
          (listener) => this.httpAt(listener) === undefined && this.#world.isReadable(listener.fd),
        )
      this.#loop.feed({ type: 'looked', anyWait, now })
    }
    return canTakeSlot(book)
  }

  // Sampling and reporting. No timer runs outside an overload, so an idle kid stays idle.

  #sampleLater(): void {
    const timer = this.#world.setTimeout(this.#sample, sampleIntervalMs)
    // A deferred request has no socket that would keep the process alive.
    this.#timer = this.hasQueue ? timer : timer.unref()
  }

  readonly #sample = (): void => {
    const world = this.#world
    const [now, idleMs] = [world.now(), world.idleTime()]
    const elapsedMs = now - this.#sampled.at
    this.#countRunning()
    const isFull = this.#running.length >= maxRunning(this.#limit)
    this.#limit = nextLimit(this.#limit, {
      elapsedMs,
      idleMs: idleMs - this.#sampled.idleMs,
      delayMs: elapsedMs - sampleIntervalMs,
      isBinding: isFull && this.hasQueue && hasFreeSlot(this.#loop.book),
      oldestMs: now - (this.#running[0]?.since ?? now),
    })
    this.#sampled = { at: now, idleMs }
    if (now - this.#cpu.at >= cpuWindowMs) {
      const waitedMs = world.coreWait()
      const hasRoom = waitedMs - this.#cpu.waitedMs < (now - this.#cpu.at) * maxCpuWaitShare
      this.#cpu = { at: now, waitedMs, hasRoom }
    }
    this.schedule()
    this.#sampleLater()
  }

  #reportLevel(): void {
    const now = this.#world.now()
    if (now - oldestSince(this.#queue) >= standingQueueMs) this.#stoodAt = now
    const isOverloaded = now - this.#stoodAt < drainedAfterMs
    if (isOverloaded) this.#turnOn()
    const level = !isOverloaded ? 'off' : this.#cpu.hasRoom ? 'grow' : 'on'
    if (level === this.#reportedLevel) return
    this.#reportedLevel = level
    this.#send({ type: 'overload', level })
  }

  #reportLength(): void {
    const count = Math.min(MAX_COUNT, lengthOf(this.#queue) + this.#expected - this.#arrived)
    if (count === this.#reportedLength) return
    this.#reportedLength = count
    this.#send({ type: 'queued', count })
  }

  #send(status: Status): void {
    this.#loop.feed({ type: 'tell', status })
  }
}

/** Whether a piece of work is an HTTP request. All other work stays first in, first out. */
export function isRequest(work: Work): boolean {
  return work.isSafe !== undefined
}

function skipRuleOf({ serves, skipGone, given }: Inheritance['settings']): SkipRule {
  if (serves.kind !== 'app') return skipGone === 'on' ? 'given up' : 'none'
  // For a program the default is `off`, but that is meant only for the time outside an overload.
  return skipGone === 'off' && given.includes('skipGone') ? 'none' : 'safe'
}
