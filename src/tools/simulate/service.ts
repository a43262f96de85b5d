/** What simulated kids do for their clients: they compute and wait, keep connections and end them, as HTTP does. */

import type { Socket } from 'node:net'
import type { CoreSettings } from '../../core/settings.js'
import { endsWith } from '../../features/http/keeping.js'
import { type Held, type HeldEvents, type Slot, slotOf, Work } from '../../kid/kernel/contract.js'
import type { Kid as Handle } from '../../kid/kernel/handler/handler.js'
import type { Client, Request } from './client.js'
import { tick } from './clock.js'
import type { Kid } from './kid.js'

/** As with HTTP: after so many milliseconds, a client that has sent nothing counts as silent. */
const silentFor = 1_000
/** How long, in milliseconds, a handler that blocks takes for a request without parts. */
const inCall = 20
const never = Number.POSITIVE_INFINITY

/** What the service finds around it. */
export interface Surroundings {
  readonly now: number
  readonly place: {
    begins(request: Request): void
    serves(request: Request): void
    /** How long, at least, a handler waits that begins to wait now. */
    holds(): number
  }
  /** Something comes to a kid after so many milliseconds. It returns the CPU time that it takes. */
  later(kid: Kid, milliseconds: number, event: () => number): void
  /** Something happens in a kid next, before anything else. `isFirst`: also before what was said to be next. */
  next(kid: Kid, call: () => number, isFirst: boolean): void
  /** The present call of a kid waits for so long without a core, and blocks. */
  stand(kid: Kid, milliseconds: number): void
  connect(listener: number, requests: Request[]): void
  /** A detached connection has ended. */
  left(client: Client): void
}

export class Service {
  /** How many requests were answered. */
  answered = 0
  /** Requests that were served although they had been refused. */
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

  /** Ends connections whose clients have had an answer, or have sent nothing for long; and looks again until none is left. */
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

/** One connection, as a protocol of the kid serves it. */
export class Visit implements Held {
  readonly guest: Client
  readonly client: string
  /** As of its socket. */
  destroyed = false
  readonly writableLength = 0
  bytesRead = 0
  /** Since when it does what it does, and whether it was at work when its socket closed. */
  since: number
  endedAtWork = false
  endedAt = 0
  readonly kid: Kid
  readonly #service: Service
  readonly #fd: number
  readonly #handle: Handle
  readonly #slot: Slot
  #events: HeldEvents | undefined
  /** Its client has had an answer. */
  isAnswered = false
  /** When the next request comes; Infinity if none will. */
  #asksAt = never
  /** Requests that were sent or soon will be, and have no answer. */
  readonly #asked = new Set<Request>()
  /** How many requests the app works for. */
  #begun = 0
  /** The work of its latest request. */
  #work: Work | undefined
  /** Its client is to come again, since other kids have room. */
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

  /** The shell looks at a few members of it, which are here. */
  get socket(): Socket {
    return this as unknown as Socket
  }

  /** It has no request, and its client would not miss it. */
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
    // A kept connection needs no slot until its client has sent a request.
    slot.end()
    this.#await()
  }

  /** Its socket closes. A client that has more to ask comes again. */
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

  /** The kid reads that the client has closed the connection. The app finishes what it has begun. */
  onClientEnd(): void {
    const work = this.#work
    if (this.destroyed) return
    if (work?.state === 'waits' && this.#slot.clientClosed?.(work)) return
    if (work?.state === 'runs') this.#slot.countAbandoned?.(work)
    this.look()
  }

  /** The next request of a kept connection comes, and others with it. */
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
    // The simulated requests are GET requests.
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

  /** Its client hears that there was no time. */
  #refuse(request: Request, hasSlot: boolean): boolean {
    const service = this.#service
    this.#asked.delete(request)
    service.answered++
    if (hasSlot) this.destroy()
    else {
      // What is written then is sent in a moment.
      service.around.later(this.kid, 1, () => {
        this.destroy()
        return tick
      })
    }
    return true
  }

  /** A request has its slot. Without parts it is answered in this call, whatever time that takes. */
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

  /** As with HTTP, for a proxy near by. */
  #shouldMove(): boolean {
    const { now } = this.#service.around
    const { connections, keeping } = this.kid
    const hasWaited = this.isAnswered && (this.#slot.waitedAt?.(now) ?? 0) > 0
    const idle = () => [...connections].filter(({ held }) => (held as Visit).isIdle).length
    return endsWith(keeping, { now, hasWaited, idle, kids: this.#slot.mostKids ?? 1 })
  }

  /**
   * Does what a handler does from there on. Returns the CPU time until something else may happen in its kid.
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
    // A handler that blocks holds up its kid while it waits.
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
      // Ask before the end: the next request has not waited.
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
