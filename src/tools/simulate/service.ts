/**
 * The application in a simulated kid. It computes and waits for each request, and keeps connections
 * alive or closes them like the HTTP feature.
 */

import type { Socket } from 'node:net'
import type { CoreSettings } from '../../core/settings.js'
import { shouldCloseAfterResponse } from '../../features/serving/http/keep-alive-policy.js'
import { canPark } from '../../kid/runtime/close-reason.js'
import {
  type ConnectionEvents,
  type ServedConnection,
  type Slot,
  slotOf,
  Work,
} from '../../kid/runtime/contract.js'
import type { Kid as Handle } from '../../kid/runtime/handler/handler.js'
import type { ConnectionOutcome, SimulatedClient, SimulatedRequest } from './client.js'
import { tickMs } from './clock.js'
import type { SimulatedKid } from './kid.js'

/** As in the HTTP feature, a client that has sent nothing for this long counts as idle. */
const idleAfterMs = 1_000
/** How long a blocking handler takes for a request without phases. */
const blockingCallMs = 20
const never = Number.POSITIVE_INFINITY

/** The part of a simulation's environment that concerns requests. */
export interface ServiceEnvironment {
  /**
   * Called when a handler starts on a request. `onRequestServed` is called when it has responded.
   */
  onRequestStart(request: SimulatedRequest): void
  onRequestServed(request: SimulatedRequest): void
  /** Whether the request that a kid starts now fails at once. */
  shouldRequestFail(kid: SimulatedKid): boolean
  /** The minimum duration of an asynchronous wait that starts now, to simulate a slow backend. */
  backendDelayMs(): number
}

/** What the service needs from the simulated server. */
export interface ServiceHost {
  readonly now: number
  readonly environment: ServiceEnvironment
  /** Delivers an event to a kid after a delay. The event returns its CPU time. */
  scheduleEvent(kid: SimulatedKid, milliseconds: number, event: () => number): void
  /** Like `scheduleEvent`, for a call that takes one tick of CPU time. */
  scheduleCall(kid: SimulatedKid, milliseconds: number, call: () => void): void
  /**
   * Queues a continuation that runs before the kid's other events. `isFirst` puts it ahead of other
   * continuations too.
   */
  queueContinuation(kid: SimulatedKid, call: () => number, isFirst: boolean): void
  /** Blocks the kid's current call for this long, without using a CPU. */
  blockFor(kid: SimulatedKid, milliseconds: number): void
  connect(listener: number, requests: SimulatedRequest[]): void
  onConnectionEnded(client: SimulatedClient, outcome: ConnectionOutcome): void
}

export class SimulatedService {
  /** The number of requests that got a response. */
  answeredCount = 0
  /** The number of requests that were served after they had been refused. Must stay 0. */
  servedAfterRefusal = 0
  readonly host: ServiceHost
  readonly settings: CoreSettings

  constructor(host: ServiceHost, settings: CoreSettings) {
    this.host = host
    this.settings = settings
  }

  serve(kid: SimulatedKid, fd: number, handle: Handle): ServedConnection {
    return new SimulatedConnection(this, kid, fd, handle)
  }

  /** Closes idle connections, and repeats periodically until the kid has no connections left. */
  drain(kid: SimulatedKid): void {
    this.unpark(kid)
    if (kid.connections.size === 0) return
    this.host.scheduleCall(kid, idleAfterMs, () => this.drain(kid))
  }

  unpark(kid: SimulatedKid, maxConnections = never): void {
    let remainingConnections = maxConnections
    for (const { servedConnection } of kid.connections) {
      if (remainingConnections === 0) break
      if (!(servedConnection as SimulatedConnection).isIdle) continue
      remainingConnections--
      servedConnection?.destroy()
    }
  }
}

/** The kid's side of one simulated connection. */
export class SimulatedConnection implements ServedConnection {
  readonly peer: SimulatedClient
  readonly client: string
  /** Imitates the property of net.Socket. */
  destroyed = false
  readonly writableLength = 0
  bytesRead = 0
  /** When the connection entered its current state, busy or idle. */
  stateChangedAt: number
  closedWhileBusy = false
  endedAt = 0
  readonly kid: SimulatedKid
  readonly #service: SimulatedService
  readonly #fd: number
  readonly #handle: Handle
  readonly #slot: Slot
  #events: ConnectionEvents | undefined
  /** The client has received at least one response. */
  hasReceivedResponse = false
  /** When the next request arrives; Infinity if none is expected. */
  #nextRequestAt = never
  /** Requests that were sent or are about to be, and have no response yet. */
  readonly #pendingRequests = new Set<SimulatedRequest>()
  /** The number of requests that the app is working on. */
  #activeRequests = 0
  /** The Work object of the latest request. */
  #work: Work | undefined
  /** Close after this response, so that the client reconnects to a kid that has room. */
  #closeAfterResponse = false

  constructor(service: SimulatedService, kid: SimulatedKid, fd: number, handle: Handle) {
    this.#service = service
    this.kid = kid
    this.#fd = fd
    this.#handle = handle
    this.#slot = slotOf(handle) as Slot
    this.peer = kid.io.clients.get(fd) as SimulatedClient
    this.peer.acceptedConnection = this
    this.client = `client ${this.peer.number}`
    this.stateChangedAt = service.host.now
  }

  /** This object doubles as the socket: it has the few members that the kid runtime reads. */
  get socket(): Socket {
    return this as unknown as Socket
  }

  /** Whether the connection has no request and can be closed safely. */
  get isIdle(): boolean {
    const { now } = this.#service.host
    if (this.#activeRequests > 0 || this.#nextRequestAt <= now) return false
    return this.hasReceivedResponse || now - this.stateChangedAt >= idleAfterMs
  }

  start(events: ConnectionEvents): void {
    this.#events = events
    if (!this.#service.settings.sendsPressureNotices) {
      this.#serveRequest(this.peer.requests.shift())
      return
    }
    const slot = this.#slot
    slot.activity = {
      isSequential: true,
      isIdleKeepAlive: false,
      idleSince: undefined,
      isAppWorking: () => this.#activeRequests > 0,
      onLeak: () => {},
      responseKind: () => undefined,
    }
    slot.parking.onUnpark(this.kid.unpark)
    slot.parking.onExcess(this.kid.closeExcessConnections)
    // A keep-alive connection needs no slot until its client sends a request.
    slot.release()
    this.#scheduleNextRequests()
  }

  /** Closes the socket. A client that has requests left reconnects. */
  destroy(): void {
    if (this.destroyed) return
    const { host } = this.#service
    const { peer } = this
    this.destroyed = true
    this.closedWhileBusy = this.#activeRequests > 0
    this.endedAt = host.now
    this.kid.io.clients.delete(this.#fd)
    if (this.kid.detachedConnections.delete(this)) host.onConnectionEnded(peer, 'done')
    this.#events?.closed()
    const [next, ...others] = peer.hasDisconnected
      ? []
      : [...this.#pendingRequests, ...peer.requests]
    if (next !== undefined) host.connect(peer.listener, [{ ...next, delayMs: 0 }, ...others])
  }

  onTick(): void {
    if (!this.peer.hasDisconnected) return
    this.#events?.clientGone()
    this.destroy()
  }

  /** Handles EOF from the client. The app finishes the work that it has started. */
  onClientEnd(): void {
    const work = this.#work
    if (this.destroyed) return
    if (work?.state === 'waits' && this.#slot.clientClosed(work)) return
    if (work?.state === 'runs') this.#slot.countAbandoned(work)
    this.onTick()
  }

  /** Schedules the next request of a keep-alive connection, and any that are concurrent with it. */
  #scheduleNextRequests(): void {
    const { requests } = this.peer
    const nextRequest = requests.shift()
    if (nextRequest === undefined) {
      this.destroy()
      return
    }
    this.stateChangedAt = this.#service.host.now
    this.#nextRequestAt = this.stateChangedAt + nextRequest.delayMs
    this.#scheduleRequest(nextRequest)
    while (requests[0]?.isConcurrent) this.#scheduleRequest(requests.shift() as SimulatedRequest)
  }

  #scheduleRequest(request: SimulatedRequest): void {
    const { host } = this.#service
    this.#pendingRequests.add(request)
    this.peer.lastSentAt = host.now + request.delayMs
    const work: Work = new Work(
      () => this.#serveRequest(request, work),
      (hasSlot) => this.#refuseAsOverloaded(request, hasSlot),
    )
    // All simulated requests are GET requests.
    Object.assign(work, { isSafe: true })
    host.scheduleCall(this.kid, request.delayMs, () => {
      this.bytesRead++
      if (this.destroyed) return
      this.#work = work
      this.#slot.checkClient(work, host.now)
      this.#slot.acquire(work)
    })
  }

  /** Responds with an overload error and closes the connection. */
  #refuseAsOverloaded(request: SimulatedRequest, hasSlot: boolean): boolean {
    const service = this.#service
    this.#pendingRequests.delete(request)
    service.answeredCount++
    if (hasSlot) this.destroy()
    else {
      // Allow a moment for the response to be flushed.
      service.host.scheduleCall(this.kid, 1, () => this.destroy())
    }
    return true
  }

  /** Serves a request that has got its slot. One without phases is answered synchronously. */
  #serveRequest(request?: SimulatedRequest, work?: Work): void {
    const { host } = this.#service
    const { handlerPhases = [] } = request ?? {}
    if (this.#activeRequests++ === 0) this.stateChangedAt = host.now
    if (work !== undefined) {
      if (!this.#pendingRequests.has(request as SimulatedRequest))
        this.#service.servedAfterRefusal++
      this.#closeAfterResponse = this.#shouldCloseAfterResponse()
    }
    const hasFailed = host.environment.shouldRequestFail(this.kid)
    if (hasFailed) this.kid.loop.reportFailure()
    if (hasFailed || handlerPhases.length === 0) {
      if (this.#service.settings.isSequential) this.kid.io.blockedMs += blockingCallMs
      this.#respond(request, work)
      return
    }
    const beginRequest = () => {
      host.environment.onRequestStart(request as SimulatedRequest)
      return this.#runPhase(request as SimulatedRequest, work, 0)
    }
    host.queueContinuation(this.kid, beginRequest, false)
  }

  /** Whether to close after this response, by the HTTP keep-alive policy for a local proxy. */
  #shouldCloseAfterResponse(): boolean {
    const { now } = this.#service.host
    const { connections, keepAlivePolicy } = this.kid
    const hasWaited = this.hasReceivedResponse && this.#slot.measureWaitMs(now) > 0
    const countIdle = () =>
      [...connections].filter(
        ({ servedConnection }) => (servedConnection as SimulatedConnection).isIdle,
      ).length
    return shouldCloseAfterResponse(keepAlivePolicy, {
      now,
      hasWaited,
      countIdleConnections: countIdle,
      maxKids: this.#slot.parking.maxKids,
    })
  }

  /**
   * Runs the handler from phase number `at`. Returns the CPU time until the kid can do anything
   * else.
   */
  #runPhase(request: SimulatedRequest, work: Work | undefined, at: number): number {
    const { host, settings } = this.#service
    const phase = request.handlerPhases[at]
    const isBlocking = settings.isSequential || phase?.kind !== 'wait'
    if (phase === undefined) {
      this.#respond(request, work)
      return tickMs
    }
    if (!isBlocking) {
      const durationMs = Math.max(phase.durationMs, host.environment.backendDelayMs())
      host.scheduleEvent(this.kid, durationMs, () => this.#runPhase(request, work, at + 1))
      return tickMs
    }
    // A blocking handler stalls its whole kid while it waits.
    host.queueContinuation(this.kid, () => this.#runPhase(request, work, at + 1), true)
    if (phase.kind === 'compute') return phase.durationMs
    host.blockFor(this.kid, phase.durationMs)
    return tickMs
  }

  #respond(request?: SimulatedRequest, work?: Work): void {
    this.#activeRequests--
    if (this.destroyed) return
    const service = this.#service
    const { settings, host } = service
    const { requests } = this.peer
    service.answeredCount++
    if (request !== undefined) host.environment.onRequestServed(request)
    if (request?.detachedForMs !== undefined && this.#pendingRequests.size <= 1)
      this.#detach(request)
    else if (settings.sendsPressureNotices) {
      // Decide before releasing the slot, because the next request has not waited yet.
      const isLast = !canPark(this.#slot) || this.#closeAfterResponse
      this.#slot.release(work)
      this.hasReceivedResponse = true
      if (request !== undefined) this.#pendingRequests.delete(request)
      if (this.#pendingRequests.size > 0) return
      if (isLast || this.kid.isLeaving) this.destroy()
      else this.#scheduleNextRequests()
    } else if (requests.length === 0) this.destroy()
    else this.#serveRequest(requests.shift())
  }

  #detach(request: SimulatedRequest): void {
    this.#pendingRequests.clear()
    this.kid.detachedConnections.add(this)
    this.#handle.detach(this.socket, { status: () => this.client, terminate: () => this.destroy() })
    const remainingMs = this.kid.isLeaving ? 0 : (request.detachedForMs ?? 0)
    this.#service.host.scheduleCall(this.kid, remainingMs, () => this.destroy())
  }
}
