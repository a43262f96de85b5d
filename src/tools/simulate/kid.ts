/**
 * A simulated kid. It runs the real kid runtime and slot scheduler in a simulated World, and
 * imitates the lifecycle code around them.
 */

import type { CoreSettings } from '../../core/settings.js'
import { createKeepAlivePolicy } from '../../features/http/keep-alive-policy.js'
import type { ServedConnection } from '../../kid/runtime/contract.js'
import type { Kid as Handle } from '../../kid/runtime/handler/handler.js'
import type { Connection } from '../../kid/runtime/loop/connection.js'
import { Connections } from '../../kid/runtime/loop/connections.js'
import { DetachedConnections } from '../../kid/runtime/loop/detached.js'
import type { Inheritance } from '../../kid/runtime/loop/inheritance.js'
import type { HandleParts } from '../../kid/runtime/loop/kid-handle.js'
import { Loop } from '../../kid/runtime/loop/loop.js'
import type { EndStatus, Event, Scheduler } from '../../kid/runtime/scheduler/types.js'
import type { KidSettings } from '../../protocol/kid-settings.js'
import { FEATURES } from '../../protocol/limits.js'
import type { Status } from '../../protocol/statuses.js'
import { fds, type Kernel, KidWorld } from './kid-world.js'

const never = Number.POSITIVE_INFINITY
/** As in a real kid, detached connections are terminated within this fraction of leaveTimeout. */
const detachedTimeoutFraction = 0.5

/** Derives the settings of the kid runtime from those of the parent. */
function toKidSettings(core: CoreSettings, overrides: Partial<KidSettings>): KidSettings {
  const {
    slots,
    isSequential,
    pressure,
    connectionTimeout,
    kidEndsConnections,
    lateAfter,
    maxKids,
  } = core
  const unlessInfinite = (time: number) => (time === never ? undefined : time)
  const settings: Partial<KidSettings> = {
    slots,
    maxKids,
    given: [],
    skipGone: 'on',
    maxParked: never,
    queueOrder: core.queueOrder,
    reportsWrites: true,
    overload: core.overload,
    maxOrders: unlessInfinite(core.maxOrders),
    serves: { kind: 'handler', path: '', protocol: pressure ? 'http' : 'tcp' },
    blocking: isSequential ? 'on' : 'off',
    connectionTimeout: kidEndsConnections ? unlessInfinite(connectionTimeout) : undefined,
    killedAfter: kidEndsConnections ? undefined : unlessInfinite(connectionTimeout),
    renews: connectionTimeout < never,
    shedAfter: unlessInfinite(core.shedAfter),
    lateAfter: lateAfter === never ? 5 : lateAfter,
    ...overrides,
  }
  return settings as KidSettings
}

/** The protocol implementation that serves a kid's connections. */
export interface Protocol {
  serve(kid: Kid, fd: number, handle: Handle): ServedConnection
  /** Starts draining: closes connections without a request, now and as they become idle. */
  drain(kid: Kid): void
  /** Closes connections without a request now. */
  unpark(kid: Kid, maxConnections?: number): void
}

/** A Loop that reports each connection whose end is sent to the parent. */
class ObservedLoop extends Loop {
  onConnectionEnd: ((connection: Connection, outcome: EndStatus['type']) => void) | undefined

  override dispatch(event: Event): void {
    if (event.type === 'over' && (event.connection as Connection).served !== undefined) {
      this.onConnectionEnd?.(event.connection as Connection, event.outcome)
    }
    super.dispatch(event)
  }
}

export class Kid {
  readonly number: number
  readonly world: KidWorld
  readonly loop: ObservedLoop
  readonly runtime: Connections
  /** Connections that stay open without a slot. */
  readonly detached = new Set<ServedConnection>()
  readonly keepAlivePolicy = createKeepAlivePolicy(0)
  isUp = false
  isAlive = true
  /** The kid has no work left, and exits as soon as the current call returns. */
  isDone = false
  readonly #kernel: Kernel
  readonly #coreSettings: CoreSettings
  readonly #drainController = new AbortController()
  readonly #detachedConnections: DetachedConnections
  readonly #protocol: Protocol

  constructor(
    number: number,
    core: CoreSettings,
    kernel: Kernel,
    protocol: Protocol,
    overrides: Partial<KidSettings> = {},
  ) {
    this.number = number
    this.#kernel = kernel
    const world = new KidWorld(number, kernel)
    this.world = world
    this.#coreSettings = core
    this.#protocol = protocol
    const inheritance = {
      number,
      index: number - 1,
      generation: 1,
      isUnbounded: false,
      commandFd: fds.orders,
      statusFd: fds.statuses,
      features: new Set<string>(FEATURES),
      settings: toKidSettings(core, overrides),
      listeners: core.depthKnown.map((_, at) => {
        return { number: at, name: '', address: '', fd: fds.listeners + at }
      }),
    } as unknown as Inheritance
    this.loop = new ObservedLoop(world, inheritance, {
      leave: () => this.leave(),
      pressure: () => {},
      report: () => this.#detachedConnections.report(this.runtime.reportClients()),
      room: () => this.runtime.delays.onRoom(),
      unpark: () => {
        this.runtime.parking.unpark()
      },
      interrupt: () => {},
      closing: () => this.runtime.parking.close(),
      rebalance: () => this.runtime.parking.rebalance(),
      trim: () => this.runtime.parking.trim(),
      hurry: () => {},
    })
    const sendStatus = (status: Status) => this.loop.dispatch({ type: 'sendStatus', status })
    const end = () => this.#endIfDone()
    const fail = (error: unknown) => {
      throw error
    }
    this.#detachedConnections = new DetachedConnections(world, sendStatus, never, end, fail)
    const parts: Partial<HandleParts> = {
      inheritance,
      signal: this.#drainController.signal,
      detach: (socket, how) => this.runtime.detach(socket, how),
    }
    this.runtime = new Connections(parts as HandleParts, this.loop, this.#detachedConnections, end)
    this.runtime.serve = (fd, handle) => protocol.serve(this, fd, handle)
    if (core.pressure && !core.isSequential) this.loop.overload.httpKindAt = () => 'plain'
    this.loop.commands.start()
  }

  // Stable function identities, so that the runtime registers each listener only once.
  readonly unpark = (): void => this.#protocol.unpark(this)
  readonly makeRoom = (excess: number): void => this.#protocol.unpark(this, excess)

  get book(): Scheduler {
    return this.loop.scheduler
  }

  /** All connections that are not detached. */
  get connections(): Connections['sockets'] {
    return this.runtime.sockets
  }

  get isLeaving(): boolean {
    return this.#drainController.signal.aborted
  }

  /** Reports the kid as up, as if it had loaded its handler. */
  comeUp(): void {
    if (this.isLeaving) return
    this.isUp = true
    const { slots } = this.#coreSettings
    const status = { type: 'idle', slots, next: true, clients: true, pings: true } as const
    this.loop.dispatch({ type: 'sendStatus', status })
  }

  /** Stops taking orders, and exits once no connections are left. */
  leave(): void {
    if (this.isLeaving) return
    this.loop.stopAccepting()
    this.#drainController.abort()
    this.#detachedConnections.terminateAll(
      'drain',
      this.#coreSettings.leaveTimeout * detachedTimeoutFraction,
    )
    this.#protocol.drain(this)
    this.#endIfDone()
  }

  /** Exits immediately, as on SIGQUIT. */
  quit(): void {
    this.leave()
    this.#detachedConnections.terminateAll('quit', 0)
    this.runtime.destroyAll()
    this.#detachedConnections.destroyAll()
    this.isDone = true
  }

  /** Sends the final report and exits. */
  exit(): void {
    this.loop.dispatch({ type: 'report' })
    this.die()
  }

  /** Terminates the process abruptly, as on SIGKILL. */
  die(): void {
    if (!this.isAlive) return
    this.isAlive = false
    this.world.hasExited = true
    this.world.statuses.isClosed = true
    this.#kernel.onKidExit(this.number)
  }

  #endIfDone(): void {
    if (this.isLeaving && this.connections.size + this.#detachedConnections.count === 0)
      this.isDone = true
  }
}
