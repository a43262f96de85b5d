/**
 * The application in a simulated kid. It computes and waits for each request, and keeps connections
 * alive or closes them like the HTTP feature.
 */

import type { Socket } from 'node:net'
import type { CoreSettings } from '../../core/settings.js'
import { endsWith } from '../../features/http/keeping.js'
import { type Held, type HeldEvents, type Slot, slotOf, Work } from '../../kid/kernel/contract.js'
import type { Kid as Handle } from '../../kid/kernel/handler/handler.js'
import type { Client, Request } from './client.js'
import { tick } from './clock.js'
import type { Kid } from './kid.js'

/** As in the HTTP feature, a client that has sent nothing for this long counts as idle. */
const silentFor = 1_000
/** How long a blocking handler takes for a request without phases. */
const inCall = 20
const never = Number.POSITIVE_INFINITY

/** What the service needs from the simulated server. */
export interface Surroundings {
  readonly now: number
  readonly place: {
    begins(request: Request): void
    serves(request: Request): void
    /** The minimum duration of an asynchronous wait that starts now. */
    holds(): number
  }
  /** Delivers an event to a kid after a delay. The event returns its CPU time. */
  later(kid: Kid, milliseconds: number, event: () => number): void
  /**
   * Queues a continuation that runs before the kid's other events. `isFirst` puts it ahead of other
   * continuations too.
   */
  next(kid: Kid, call: () => number, isFirst: boolean): void
  /** Blocks the kid's current call for this long, without using a CPU. */
  stand(kid: Kid, milliseconds: number): void
  connect(listener: number, requests: Request[]): void
  /** A detached connection has ended. */
  left(client: Client): void
}

export class Service {
  /** The number of requests that got a response. */
  answered = 0
  /** The number of requests that were served after they had been refused. Must stay 0. */
  mistakes = 0
  readonly around: Surroundings
  readonly settings: CoreSettings

  constructor(around: Surroundings, settings: CoreSettings) {
    this.around = around
    this.settings = settings
  }

  serve(kid: Kid, fd: number, handle: Handle): Held {
    return new Visit(this, kid, fd, handle)
  }

  /** Closes idle connections, and repeats periodically until the kid has no connections left. */
  drain(kid: Kid): void {
    this.unpark(kid)
    if (kid.connections.size === 0) return
    this.around.later(kid, silentFor, () => {
      this.drain(kid)
      return tick
    })
  }

  unpark(kid: Kid, most = never): void {
    let left = most
    for (const { held } of kid.connections) {
      if (left === 0) break
      if (!(held as Visit).isIdle) continue
      left--
      held?.destroy()
    }
  }
}

/** The kid's side of one simulated connection. */
export class Visit implements Held {
  readonly guest: Client
  readonly client: string
  /** Imitates the property of net.Socket. */
  destroyed = false
  readonly writableLength = 0
  bytesRead = 0
  /** When the connection entered its current state, busy or idle. */
  since: number
  endedAtWork = false
  endedAt = 0
  readonly kid: Kid
  readonly #service: Service
  readonly #fd: number
  readonly #handle: Handle
  readonly #slot: Slot
  #events: HeldEvents | undefined
  /** The client has received at least one response. */
  isAnswered = false
  /** When the next request arrives; Infinity if none is expected. */
  #asksAt = never
  /** Requests that were sent or are about to be, and have no response yet. */
  readonly #asked = new Set<Request>()
  /** The number of requests that the app is working on. */
  #begun = 0
  /** The Work object of the latest request. */
  #work: Work | undefined
  /** Close after this response, so that the client reconnects to a kid that has room. */
  #isLast = false

  constructor(service: Service, kid: Kid, fd: number, handle: Handle) {
    this.#service = service
    this.kid = kid
    this.#fd = fd
    this.#handle = handle
    this.#slot = slotOf(handle) as Slot
    this.guest = kid.world.clients.get(fd) as Client
    this.guest.visit = this
    this.client = `client ${this.guest.number}`
    this.since = service.around.now
  }

  /** This object doubles as the socket: it has the few members that the kid runtime reads. */
  get socket(): Socket {
    return this as unknown as Socket
  }

  /** Whether the connection has no request and can be closed safely. */
  get isIdle(): boolean {
    const { now } = this.#service.around
    if (this.#begun > 0 || this.#asksAt <= now) return false
    return this.isAnswered || now - this.since >= silentFor
  }

  start(events: HeldEvents): void {
    this.#events = events
    if (!this.#service.settings.pressure) {
      this.#serve(this.guest.requests.shift())
      return
    }
    const slot = this.#slot
    const isAtWork = () => this.#begun > 0
    slot.isAtWork = isAtWork
    slot.worksOn = isAtWork
    slot.onUnpark(this.kid.unpark)
    slot.onCrowd(this.kid.makeRoom)
    // A keep-alive connection needs no slot until its client sends a request.
    slot.end()
    this.#await()
  }

  /** Closes the socket. A client that has requests left reconnects. */
  destroy(): void {
    if (this.destroyed) return
    const { around } = this.#service
    const { guest } = this
    this.destroyed = true
    this.endedAtWork = this.#begun > 0
    this.endedAt = around.now
    this.kid.world.clients.delete(this.#fd)
    if (this.kid.detached.delete(this)) around.left(guest)
    this.#events?.closed()
    const [next, ...others] = guest.isGone ? [] : [...this.#asked, ...guest.requests]
    if (next !== undefined) around.connect(guest.listener, [{ ...next, after: 0 }, ...others])
  }

  look(): void {
    if (!this.guest.isGone) return
    this.#events?.clientGone()
    this.destroy()
  }

  /** Handles EOF from the client. The app finishes the work that it has started. */
  onClientEnd(): void {
    const work = this.#work
    if (this.destroyed) return
    if (work?.state === 'waits' && this.#slot.clientClosed?.(work)) return
    if (work?.state === 'runs') this.#slot.countAbandoned?.(work)
    this.look()
  }

  /** Schedules the next request of a keep-alive connection, and any that are concurrent with it. */
  #await(): void {
    const { requests } = this.guest
    const next = requests.shift()
    if (next === undefined) {
      this.destroy()
      return
    }
    this.since = this.#service.around.now
    this.#asksAt = this.since + next.after
    this.#ask(next)
    while (requests[0]?.isBeside) this.#ask(requests.shift() as Request)
  }

  #ask(request: Request): void {
    const { around } = this.#service
    this.#asked.add(request)
    this.guest.saidAt = around.now + request.after
    const work: Work = new Work(
      () => this.#serve(request, work),
      (hasSlot) => this.#refuse(request, hasSlot),
    )
    // All simulated requests are GET requests.
    Object.assign(work, { isSafe: true, hasResponse: false })
    around.later(this.kid, request.after, () => {
      this.bytesRead++
      if (this.destroyed) return tick
      this.#work = work
      this.#slot.checkClient?.(work, around.now)
      this.#slot.ask(work)
      return tick
    })
  }

  /** Responds with an overload error and closes the connection. */
  #refuse(request: Request, hasSlot: boolean): boolean {
    const service = this.#service
    this.#asked.delete(request)
    service.answered++
    if (hasSlot) this.destroy()
    else {
      // Allow a moment for the response to be flushed.
      service.around.later(this.kid, 1, () => {
        this.destroy()
        return tick
      })
    }
    return true
  }

  /** Serves a request that has got its slot. One without phases is answered synchronously. */
  #serve(request?: Request, work?: Work): void {
    const { around } = this.#service
    const { parts = [] } = request ?? {}
    if (this.#begun++ === 0) this.since = around.now
    if (work !== undefined) {
      if (!this.#asked.has(request as Request)) this.#service.mistakes++
      this.#isLast = this.#shouldMove()
    }
    if (parts.length === 0) {
      if (this.#service.settings.inTurn) this.kid.world.spent += inCall
      this.#answer(request, work)
      return
    }
    const begin = () => {
      around.place.begins(request as Request)
      return this.#perform(request as Request, work, 0)
    }
    around.next(this.kid, begin, false)
  }

  /** Whether to close after this response, by the HTTP keep-alive policy for a local proxy. */
  #shouldMove(): boolean {
    const { now } = this.#service.around
    const { connections, keeping } = this.kid
    const hasWaited = this.isAnswered && (this.#slot.waitedAt?.(now) ?? 0) > 0
    const idle = () => [...connections].filter(({ held }) => (held as Visit).isIdle).length
    return endsWith(keeping, { now, hasWaited, idle, kids: this.#slot.mostKids ?? 1 })
  }

  /**
   * Runs the handler from phase number `at`. Returns the CPU time until the kid can do anything
   * else.
   */
  #perform(request: Request, work: Work | undefined, at: number): number {
    const { around, settings } = this.#service
    const part = request.parts[at]
    const isBlocking = settings.inTurn || part?.does !== 'wait'
    if (part === undefined) {
      this.#answer(request, work)
      return tick
    }
    if (!isBlocking) {
      const lasts = Math.max(part.lasts, around.place.holds())
      around.later(this.kid, lasts, () => this.#perform(request, work, at + 1))
      return tick
    }
    // A blocking handler stalls its whole kid while it waits.
    around.next(this.kid, () => this.#perform(request, work, at + 1), true)
    if (part.does === 'compute') return part.lasts
    around.stand(this.kid, part.lasts)
    return tick
  }

  #answer(request?: Request, work?: Work): void {
    this.#begun--
    if (this.destroyed) return
    const service = this.#service
    const { settings, around } = service
    const { requests } = this.guest
    service.answered++
    if (request !== undefined) around.place.serves(request)
    if (request?.detachedFor !== undefined && this.#asked.size <= 1) this.#detach(request)
    else if (settings.pressure) {
      // Decide before releasing the slot, because the next request has not waited yet.
      const isLast = this.#slot.shouldEnd || this.#isLast
      this.#slot.end(work)
      this.isAnswered = true
      if (request !== undefined) this.#asked.delete(request)
      if (this.#asked.size > 0) return
      if (isLast || this.kid.isLeaving) this.destroy()
      else this.#await()
    } else if (requests.length === 0) this.destroy()
    else this.#serve(requests.shift())
  }

  #detach(request: Request): void {
    this.#asked.clear()
    this.kid.detached.add(this)
    this.#handle.detach(this.socket, { status: () => this.client, terminate: () => this.destroy() })
    const left = this.kid.isLeaving ? 0 : (request.detachedFor ?? 0)
    this.#service.around.later(this.kid, left, () => {
      this.destroy()
      return tick
    })
  }
}
