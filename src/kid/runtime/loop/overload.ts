/** Overload mode in a kid: queues HTTP requests and starts the newest first. */

import { canReorderQueue } from '../../../core/listeners/queue-order.js'
import { MAX_COUNT } from '../../../protocol/limits.js'
import type { OverloadLevel, Status } from '../../../protocol/statuses.js'
import type { HttpKind, Work } from '../contract.js'
import type { KidListener } from '../handler/handler.js'
import {
  initialLimit,
  maxCountedMs,
  maxRunning,
  nextLimit,
} from '../scheduler/overload/concurrency-limit.js'
import { drainedAfterMs, standingQueueMs } from '../scheduler/overload/overload-detector.js'
import {
  createRequestQueue,
  hangUpAction,
  markHungUp,
  markStarted,
  oldestSince,
  peekNext,
  queueLength,
  removeRequest,
  type SkipRule,
} from '../scheduler/overload/request-queue.js'
import { canTakeSlot, hasFreeSlot } from '../scheduler/scheduler.js'
import type { ConnectionRecord, Event, Scheduler } from '../scheduler/types.js'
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
  readonly waitingWork: Work[]
  readonly lastWork: Work | undefined
  readonly hasGivenUp: boolean
  queued: number
  skip(): void
}

/** The part of the kid's loop that the queue uses. */
interface Loop {
  readonly scheduler: Scheduler
  readonly world: World
  dispatch(event: Event): void
  requestSlot(connection: Connection, work: Work): void
  isBacklogReadableCached(): boolean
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
  httpKindAt: (listener: KidListener) => HttpKind = () => undefined
  readonly #loop: Loop
  readonly #world: World
  readonly #listeners: Inheritance['listeners']
  /** An older parent would kill the kid for sending the overload statuses. */
  readonly #parentUnderstands: boolean
  readonly mayReorder: boolean
  readonly #skipRule: SkipRule
  #isLifoRequested = false

  /** When a standing queue was last seen. */
  #standingQueueAt = Number.NEGATIVE_INFINITY
  #cpuWaitSample = { at: 0, waitedMs: 0, hasRoom: false }

  readonly #queue = createRequestQueue<QueuedRequest>()
  readonly #queuedRequestsByWork = new Map<Work, QueuedRequest>()
  /**
   * How many connections were accepted for the queue, and how many of their requests have been
   * read.
   */
  #expectedRequestCount = 0
  #arrivedRequestCount = 0
  /** The requests that count against the concurrency limit, oldest first. */
  #runningRequests: { readonly request: QueuedRequest; readonly since: number }[] = []
  #concurrencyLimit = initialLimit
  #lastSample = { at: 0, idleMs: 0 }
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
    this.mayReorder = canReorderQueue({ queueOrder, overload, maxOrders })
    this.#skipRule = skipRuleOf(settings)
    this.hangUps = new HangUps(this.#world, {
      hasQueue: () =>
        this.hasQueue || loop.scheduler.queue.length > 0 || loop.isBacklogReadableCached(),
      onHangUp: () => this.schedule(),
      onOverload: () => {
        if (!this.mayReorder) return
        this.#standingQueueAt = this.#world.now()
        // Report at once: this event loop turn may take seconds and start many more requests.
        this.#reportLevel()
      },
    })
  }

  get hasQueue(): boolean {
    return this.#queuedRequestsByWork.size > 0
  }

  /**
   * Whether to close an accepted connection without serving it. `isGone`: `skipGone` has already
   * decided so. A client that has half-closed can never finish a TLS handshake, so it is skipped
   * too.
   */
  shouldSkipAccepted(fd: number, listener: KidListener, isGone: boolean): boolean {
    const kind = this.httpKindAt(listener)
    if (kind === undefined) return isGone
    const [world, hangUps] = [this.#world, this.hangUps]
    const skipsTls = kind === 'tls' && this.isOn && this.#skipRule !== 'none'
    const shouldSkip = isGone || (skipsTls && world.pollPeerState(fd) !== 'open')
    if (!shouldSkip && !hangUps.isAcceptCheckDue(world.now())) return false
    // A health check connects and closes without sending anything, so it does not count.
    const hasGivenUp = (shouldSkip || world.isClientGone(fd, true)) && world.hasUnreadBytes(fd)
    hangUps.recordAccepted(hasGivenUp)
    // Other hang-ups are counted when their request is read.
    if (hasGivenUp && (shouldSkip || kind === 'tls')) hangUps.add()
    return shouldSkip
  }

  // The parent's commands.

  onLifo(): void {
    // Sent again on each `lifo`, because a program may have opened another port.
    this.#listeners.forEach((listener) => {
      if (this.httpKindAt(listener) !== undefined) {
        this.#sendStatus({ type: 'queues', listener: listener.number })
      }
    })
    // While the queue keeps all slots taken, a standing order would stay open and block other
    // orders.
    this.#loop.dispatch({ type: 'decline' })
    this.#isLifoRequested = true
    this.#turnOn()
  }

  onFifo(): void {
    this.#isLifoRequested = false
    this.schedule()
  }

  /** Starts queueing, and takes over the requests that are already waiting for a slot. */
  #turnOn(): void {
    if (this.isOn) return
    const [loop, world] = [this.#loop, this.#world]
    this.isOn = true
    this.#concurrencyLimit = initialLimit
    this.#lastSample = { at: world.now(), idleMs: world.idleTime() }
    this.#cpuWaitSample = { at: world.now(), waitedMs: world.cpuWaitMs(), hasRoom: false }
    this.#scheduleSample()
    for (const connection of [...loop.scheduler.queue] as Connection[]) {
      for (const work of connection.waitingWork.filter(isHttpRequest)) {
        loop.dispatch({ type: 'withdraw', connection, work })
        this.add(connection, work)
      }
    }
  }

  /** Stops queueing. The few remaining requests go to the scheduler in order. */
  #turnOff(): void {
    this.isOn = false
    this.#world.clearTimeout(this.#timer)
    this.#runningRequests = []
    for (const request of [...this.#queue.waiting, ...this.#queue.deferred]) {
      if (this.withdraw(request.work)) this.#loop.requestSlot(request.connection, request.work)
    }
  }

  // The queue.

  /**
   * Counts connections that were accepted for the queue right away, so that the parent never orders
   * more than `backlog` allows. Their requests are read in the next poll phase.
   */
  expect(count: number): void {
    const world = this.#world
    this.#expectedRequestCount += count
    const expected = this.#expectedRequestCount
    this.#reportLength()
    world.setImmediate(() =>
      world.setImmediate(() => {
        // The rest have sent nothing yet, or are in a TLS handshake.
        this.#arrivedRequestCount = Math.max(this.#arrivedRequestCount, expected)
        this.schedule()
      }),
    )
  }

  add(connection: Connection, work: Work): void {
    const request = { connection, work, since: this.#world.now(), isDeferred: false }
    this.#queue.waiting.push(request)
    this.#queuedRequestsByWork.set(work, request)
    connection.queued++
    if (connection.lastWork === undefined && this.#arrivedRequestCount < this.#expectedRequestCount)
      this.#arrivedRequestCount++
    this.schedule()
  }

  /** Removes a request from the queue. Returns false if it was not queued. */
  withdraw(work: Work): boolean {
    const request = this.#queuedRequestsByWork.get(work)
    if (request === undefined) return false
    removeRequest(this.#queue, request)
    this.#forgetRequest(request)
    return true
  }

  /** Removes all requests of a connection that has ended. */
  withdrawAll(connection: Connection): void {
    for (const { connection: owner, work } of this.#queuedRequestsByWork.values()) {
      if (connection.queued === 0) break
      if (owner === connection) this.withdraw(work)
    }
  }

  /**
   * Called when the client of a queued request closes its side. Returns whether the request will
   * still run.
   */
  clientClosed(work: Work): boolean {
    const request = this.#queuedRequestsByWork.get(work)
    if (request === undefined) return false
    if (request.isDeferred) return true
    const { connection } = request
    const hasGivenUp = connection.hasGivenUp
    const action = hangUpAction(this.#skipRule, { isSafe: work.isSafe === true, hasGivenUp })
    if (hasGivenUp || action === 'skip') this.hangUps.add(work)
    markHungUp(this.#queue, request, action, this.#world.now())
    request.isDeferred = action === 'defer'
    if (request.isDeferred) return true
    this.#forgetRequest(request)
    connection.skip()
    return false
  }

  #forgetRequest({ connection, work }: QueuedRequest): void {
    this.#queuedRequestsByWork.delete(work)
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
    if (this.isOn && !this.#isLifoRequested && this.#reportedLevel === 'off') this.#turnOff()
    this.#reportLength()
    const count = Math.min(MAX_COUNT, this.hangUps.count - this.#reportedHangUps)
    this.#reportedHangUps += count
    if (count > 0 && this.#parentUnderstands) this.#sendStatus({ type: 'abandoned', count })
  }

  #startRequests(): void {
    const world = this.#world
    this.#pruneRunning()
    // A request that is answered synchronously still counts for this turn, so the loop polls for
    // newer requests before it starts older ones.
    while (this.#runningRequests.length < maxRunning(this.#concurrencyLimit)) {
      const now = world.now()
      const request = peekNext(this.#queue, now)
      if (request === undefined || !this.#mayTakeSlot(now)) return
      const { connection, work } = request
      // Node.js would read a FIN that followed the request only in the next turn.
      if (!request.isDeferred && world.pollPeerState(connection.fd as number) !== 'open') {
        this.clientClosed(work)
        continue
      }
      markStarted(this.#queue, request)
      this.#forgetRequest(request)
      this.#runningRequests.push({ request, since: now })
      this.#isBacklogsTurn = true
      this.#loop.requestSlot(connection, work)
    }
  }

  #pruneRunning(): void {
    const cutoff = this.#world.now() - maxCountedMs
    this.#runningRequests = this.#runningRequests.filter(
      ({ request: { connection, work }, since }) =>
        work.state === 'runs' && connection.isOpen && since > cutoff,
    )
  }

  /**
   * If slots are limited, clients of other protocols get every second one, as they do outside an
   * overload.
   */
  #mayTakeSlot(now: number): boolean {
    const { scheduler } = this.#loop
    if (!hasFreeSlot(scheduler)) return false
    if (scheduler.isOwedToBacklog || (this.#isBacklogsTurn && !scheduler.rules.isUnbounded)) {
      this.#isBacklogsTurn = false
      const hasBacklog =
        scheduler.takesOrders &&
        this.#listeners.some(
          (listener) =>
            this.httpKindAt(listener) === undefined && this.#world.isReadable(listener.fd),
        )
      this.#loop.dispatch({ type: 'looked', hasBacklog, now })
    }
    return canTakeSlot(scheduler)
  }

  // Sampling and reporting. No timer runs outside an overload, so an idle kid stays idle.

  #scheduleSample(): void {
    const timer = this.#world.setTimeout(this.#takeSample, sampleIntervalMs)
    // A deferred request has no socket that would keep the process alive.
    this.#timer = this.hasQueue ? timer : timer.unref()
  }

  readonly #takeSample = (): void => {
    const world = this.#world
    const [now, idleMs] = [world.now(), world.idleTime()]
    const elapsedMs = now - this.#lastSample.at
    this.#pruneRunning()
    const isFull = this.#runningRequests.length >= maxRunning(this.#concurrencyLimit)
    this.#concurrencyLimit = nextLimit(this.#concurrencyLimit, {
      elapsedMs,
      idleMs: idleMs - this.#lastSample.idleMs,
      delayMs: elapsedMs - sampleIntervalMs,
      isBinding: isFull && this.hasQueue && hasFreeSlot(this.#loop.scheduler),
      oldestMs: now - (this.#runningRequests[0]?.since ?? now),
    })
    this.#lastSample = { at: now, idleMs }
    if (now - this.#cpuWaitSample.at >= cpuWindowMs) {
      const waitedMs = world.cpuWaitMs()
      const hasRoom =
        waitedMs - this.#cpuWaitSample.waitedMs < (now - this.#cpuWaitSample.at) * maxCpuWaitShare
      this.#cpuWaitSample = { at: now, waitedMs, hasRoom }
    }
    this.schedule()
    this.#scheduleSample()
  }

  #reportLevel(): void {
    const now = this.#world.now()
    if (now - oldestSince(this.#queue) >= standingQueueMs) this.#standingQueueAt = now
    const isOverloaded = now - this.#standingQueueAt < drainedAfterMs
    if (isOverloaded) this.#turnOn()
    const level = !isOverloaded ? 'off' : this.#cpuWaitSample.hasRoom ? 'grow' : 'on'
    if (level === this.#reportedLevel) return
    this.#reportedLevel = level
    this.#sendStatus({ type: 'overload', level })
  }

  #reportLength(): void {
    const count = Math.min(
      MAX_COUNT,
      queueLength(this.#queue) + this.#expectedRequestCount - this.#arrivedRequestCount,
    )
    if (count === this.#reportedLength) return
    this.#reportedLength = count
    this.#sendStatus({ type: 'queued', count })
  }

  #sendStatus(status: Status): void {
    this.#loop.dispatch({ type: 'tell', status })
  }
}

/** Whether a piece of work is an HTTP request. All other work stays first in, first out. */
export function isHttpRequest(work: Work): boolean {
  return work.isSafe !== undefined
}

function skipRuleOf({ serves, skipGone, given }: Inheritance['settings']): SkipRule {
  if (serves.kind !== 'app') return skipGone === 'on' ? 'given up' : 'none'
  // For a program the default is `off`, but that is meant only for the time outside an overload.
  return skipGone === 'off' && given.includes('skipGone') ? 'none' : 'safe'
}
