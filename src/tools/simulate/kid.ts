/**
 * A simulated kid. It runs the real kid runtime and slot scheduler in a simulated World, and
 * imitates the lifecycle code around them.
 */

import type { CoreSettings } from '../../core/settings.js'
import { newKeeping } from '../../features/http/keeping.js'
import type { Book, Ended, Event } from '../../kid/kernel/book/records.js'
import type { Held } from '../../kid/kernel/contract.js'
import type { Kid as Handle } from '../../kid/kernel/handler/handler.js'
import type { Connection } from '../../kid/kernel/loop/connection.js'
import { Connections } from '../../kid/kernel/loop/connections.js'
import { DetachedConnections } from '../../kid/kernel/loop/detached.js'
import type { Inheritance } from '../../kid/kernel/loop/inheritance.js'
import type { HandleParts } from '../../kid/kernel/loop/kid-handle.js'
import { Loop } from '../../kid/kernel/loop/loop.js'
import type { KidSettings } from '../../protocol/kid-settings.js'
import { FEATURES } from '../../protocol/limits.js'
import type { Status } from '../../protocol/statuses.js'
import { fds, type Kernel, KidWorld } from './kid-world.js'

const never = Number.POSITIVE_INFINITY
/** As in a real kid, detached connections are terminated within this fraction of leaveTimeout. */
const partForLongOnes = 0.5

/** Derives the settings of the kid runtime from those of the parent. */
function settingsOf(core: CoreSettings, own: Partial<KidSettings>): KidSettings {
  const { slots, inTurn, pressure, connectionTimeout, kidEndsConnections, lateAfter, maxKids } =
    core
  const given = (time: number) => (time === never ? undefined : time)
  const settings: Partial<KidSettings> = {
    ...{ slots, maxKids, given: [], skipGone: 'on', maxParked: never },
    queueOrder: core.queueOrder,
    overload: core.overload,
    maxOrders: given(core.maxOrders),
    serves: { kind: 'handler', path: '', protocol: pressure ? 'http' : 'tcp' },
    blocking: inTurn ? 'on' : 'off',
    connectionTimeout: kidEndsConnections ? given(connectionTimeout) : undefined,
    killedAfter: kidEndsConnections ? undefined : given(connectionTimeout),
    renews: connectionTimeout < never,
    shedAfter: given(core.shedAfter),
    lateAfter: lateAfter === never ? 5 : lateAfter,
    ...own,
  }
  return settings as KidSettings
}

/** The protocol implementation that serves a kid's connections. */
export interface Protocol {
  serve(kid: Kid, fd: number, handle: Handle): Held
  /** Starts draining: closes connections without a request, now and as they become idle. */
  drain(kid: Kid): void
  /** Closes connections without a request now. */
  unpark(kid: Kid, most?: number): void
}

/** A Loop that reports each connection whose end is sent to the parent. */
class ObservedLoop extends Loop {
  onOver: ((connection: Connection, how: Ended['type']) => void) | undefined

  override feed(event: Event): void {
    if (event.type === 'over' && (event.connection as Connection).held !== undefined) {
      this.onOver?.(event.connection as Connection, event.how)
    }
    super.feed(event)
  }
}

export class Kid {
  readonly number: number
  readonly world: KidWorld
  readonly loop: ObservedLoop
  readonly shell: Connections
  /** Connections that stay open without a slot. */
  readonly detached = new Set<Held>()
  readonly keeping = newKeeping(0)
  isUp = false
  isAlive = true
  /** The kid has no work left, and exits as soon as the current call returns. */
  isDone = false
  readonly #kernel: Kernel
  readonly #core: CoreSettings
  readonly #drain = new AbortController()
  readonly #detached: DetachedConnections
  readonly #protocol: Protocol

  constructor(
    number: number,
    core: CoreSettings,
    kernel: Kernel,
    protocol: Protocol,
    own: Partial<KidSettings> = {},
  ) {
    this.number = number
    this.#kernel = kernel
    const world = new KidWorld(number, kernel)
    this.world = world
    this.#core = core
    this.#protocol = protocol
    const inheritance = {
      ...{ number, index: number - 1, generation: 1, stretches: false },
      ...{ commandFd: fds.orders, statusFd: fds.statuses },
      features: new Set<string>(FEATURES),
      settings: settingsOf(core, own),
      listeners: core.depthKnown.map((_, at) => {
        return { number: at, name: '', address: '', fd: fds.listeners + at }
      }),
    } as unknown as Inheritance
    this.loop = new ObservedLoop(world, inheritance, {
      leave: () => this.leave(),
      pressure: () => {},
      report: () => this.#detached.report(this.shell.report()),
      room: () => this.shell.delays.room(),
      unpark: () => {
        for (const listener of [...this.shell.crowd.unpark]) listener()
      },
      interrupt: () => {},
      closing: () => this.shell.crowd.close(),
      rebalance: () => this.shell.crowd.rebalance(),
      hurry: () => {},
    })
    const tell = (status: Status) => this.loop.feed({ type: 'tell', status })
    const end = () => this.#endIfDone()
    const fail = (error: unknown) => {
      throw error
    }
    this.#detached = new DetachedConnections(world, tell, never, end, fail)
    const parts: Partial<HandleParts> = {
      ...{ inheritance, signal: this.#drain.signal },
      detach: (socket, how) => this.shell.detach(socket, how),
    }
    this.shell = new Connections(parts as HandleParts, this.loop, this.#detached, end)
    this.shell.serve = (fd, handle) => protocol.serve(this, fd, handle)
    if (core.pressure && !core.inTurn) this.loop.overload.httpAt = () => 'plain'
    this.loop.commands.start()
  }

  // Stable function identities, so that the runtime registers each listener only once.
  readonly unpark = (): void => this.#protocol.unpark(this)
  readonly makeRoom = (excess: number): void => this.#protocol.unpark(this, excess)

  get book(): Book {
    return this.loop.book
  }

  /** All connections that are not detached. */
  get connections(): Connections['sockets'] {
    return this.shell.sockets
  }

  get isLeaving(): boolean {
    return this.#drain.signal.aborted
  }

  /** Reports the kid as up, as if it had loaded its handler. */
  comeUp(): void {
    if (this.isLeaving) return
    this.isUp = true
    const { slots } = this.#core
    const status = { type: 'idle', slots, next: true, clients: true, pings: true } as const
    this.loop.feed({ type: 'tell', status })
  }

  /** Stops taking orders, and exits once no connections are left. */
  leave(): void {
    if (this.isLeaving) return
    this.loop.leave()
    this.#drain.abort()
    this.#detached.terminateAll('drain', this.#core.leaveTimeout * partForLongOnes)
    this.#protocol.drain(this)
    this.#endIfDone()
  }

  /** Exits immediately, as on SIGQUIT. */
  quit(): void {
    this.leave()
    this.#detached.terminateAll('quit', 0)
    this.shell.destroyAll()
    this.#detached.destroyAll()
    this.isDone = true
  }

  /** Sends the final report and exits. */
  exit(): void {
    this.loop.feed({ type: 'report' })
    this.die()
  }

  /** Terminates the process abruptly, as on SIGKILL. */
  die(): void {
    if (!this.isAlive) return
    this.isAlive = false
    this.world.isOver = true
    this.world.statuses.isEnded = true
    this.#kernel.gone(this.number)
  }

  #endIfDone(): void {
    if (this.isLeaving && this.connections.size + this.#detached.count === 0) this.isDone = true
  }
}
