/** The preforker: starts, reloads, stops a server and reports on it. Programs that embed preforkd have one for each server. */

import { EventEmitter, once } from 'node:events'
import type { Duplex } from 'node:stream'
import type { Logger } from 'pino'
import { formatListenAddress, type SocketAddress } from '../../options/listen-address.js'
import { parseOptions } from '../../options/parse.js'
import type { Options, PreforkerOptions } from '../../options/registry.js'
import { usableCores } from '../../system/processes/control-groups.js'
import type { Listener } from '../../system/sockets/listeners.js'
import type { Attached, KeyedListener } from '../loop/attached.js'
import type { Parent } from '../loop/parent.js'
import { Announcer } from '../news/announcer.js'
import type { PreforkerEvents } from '../news/events.js'
import {
  ConnectionReports,
  type DetachedStatus,
  type ToldConnections,
} from './connection-reports.js'
import { refuseKidsPlaces } from './kids-places.js'
import { type Doing, Life } from './life.js'
import { reactionsOf } from './reactions.js'
import type { ReloadMode } from './reload-mode.js'
import { Reloads, type RollbackResult } from './reloads.js'
import { readStatus, type ServerStatus } from './status.js'

/** What a service does for its server. */
export interface ServerService {
  reload(mode?: ReloadMode): Promise<void>
  rollback(): Promise<RollbackResult>
  stop(how: { graceful: boolean }): Promise<void>
  upgrade(): Promise<void>
  /** Where an option comes from; empty if nobody knows. */
  originOf(name: string): string
  /** The files that the options come from. */
  files(): readonly string[]
}

/** What a feature does for a new server. */
export type Attach = (server: Preforker) => Attached | undefined

const attaching: Attach[] = []

/** Has this called for each server that is created from now on, before it starts. Features call it when they are loaded. */
export function attachToServers(attach: Attach): void {
  attaching.push(attach)
}

/**
 * A server: a parent with its listeners and its kids. It emits the events of `PreforkerEvents`. It handles no signals: the
 * program that uses it does, or `preforkd/service`.
 */
export class Preforker extends EventEmitter<PreforkerEvents> {
  /**
   * Settles when the server has stopped and every kid has ended, for whatever reason. Rejects if the server could not start,
   * or had to leave a kid that cannot be killed.
   */
  readonly closed: Promise<void>
  /** The service that runs this server, if there is one. @internal */
  service: ServerService | undefined
  /** What the latest generation asked for in vain. Whoever has reloaded must learn of it. @internal */
  unapplied: { readonly generation: number; readonly warnings: readonly string[] } | undefined
  /** For a service. @internal */
  readonly reloads: Reloads
  /** For features. @internal */
  readonly life: Life
  /** For features: writes lines and emits events. @internal */
  readonly announcer: Announcer
  readonly #reports = new ConnectionReports()

  /** Use `createPreforker`. */
  constructor(options: Options) {
    super()
    // Before anything is written to these places.
    refuseKidsPlaces(options)
    this.announcer = new Announcer(this, options)
    this.life = new Life(options, this.announcer)
    this.reloads = new Reloads(this.life)
    this.closed = this.life.closed.promise
    try {
      for (const attach of attaching) {
        const part = attach(this)
        if (part !== undefined) this.life.attached.push(part)
      }
    } catch (error) {
      void this.life.closeParts()
      throw error
    }
  }

  /** The options in force, with all defaults filled in. Frozen. */
  get options(): Options {
    return this.life.options
  }

  /** The address of the first listener. Undefined before `start`. */
  get address(): SocketAddress | undefined {
    return this.addresses[0]
  }

  /** The addresses of all listeners, in the order of the option `listen`. For port 0 it has the port that the system chose. */
  get addresses(): SocketAddress[] {
    return this.life.listeners.map(({ address }) => address)
  }

  /**
   * The first listener as a URL: `http://127.0.0.1:8000` if the kids speak HTTP, `tcp://...` or `scgi://...` if not, or
   * `unix:/path`. With TLS it is `https://...` or `tls://...`. If it listens on all addresses, the host is `localhost`.
   * Empty before `start`.
   */
  get url(): string {
    const { address, options } = this
    if (address === undefined) return ''
    if (address.kind === 'unix') return formatListenAddress(address)
    const isForAll = address.host === '::' || address.host === '0.0.0.0'
    const place = isForAll ? `localhost:${address.port}` : formatListenAddress(address)
    const protocol = options.serves.kind === 'handler' ? options.serves.protocol : 'tcp'
    if (address.tls) return `${protocol === 'http' ? 'https' : 'tls'}://${place}`
    return `${protocol}://${place}`
  }

  /**
   * Opens the listeners and spawns the first kids. Settles when all of them are up, or after `readyTimeout` if at least one
   * is. Rejects with ListenError, with KidError if no kid came up, or with SystemError. Then nothing is left running or on
   * disk.
   */
  start(): Promise<void> {
    return this.life.start(reactionsOf(this.life, this.reloads, this.#reports))
  }

  /**
   * Stops the server. By default the stop is graceful: connections that wait are served and those that were begun are
   * finished, within `stopTimeout`. Before that, the server goes on for `stopDelay`, if that is set. With `{ graceful: false }` the server drops all connections at once; this also ends a
   * graceful stop that is under way. Settles when `closed` does.
   */
  stop({ graceful = true }: { graceful?: boolean } = {}): Promise<void> {
    const closed = this.life.stop(graceful)
    // The server may go on for stopDelay.
    this.reloads.abortCanary('the server is stopping')
    return closed
  }

  /**
   * Replaces all kids by new ones, under the same options or under `options`. Each time a new kid is up, an old one leaves.
   * Settles when the last old kid was told to leave. Rejects with KidError if the new kids do not come up, or fail on real
   * traffic (see `mode`): then the old kids go on.
   * Rejects with UsageError if an option is wrong, or if `name` or `listen` differ. If reloads are asked for while one
   * is under way, one more follows it.
   */
  async reload(options?: PreforkerOptions, mode?: ReloadMode): Promise<void> {
    const next = options === undefined ? undefined : parseOptions(options, usableCores())
    return this.reloads.ask(next, mode)
  }

  /**
   * Completes the reload whose canary is running, without waiting for its time. Settles as that
   * reload does. Rejects with UsageError if there is no canary.
   */
  promote(): Promise<void> {
    return this.reloads.promote()
  }

  /**
   * Ends a canary. If there is none, it
   * reloads the release of the previous generation, with the options of that generation. It changes
   * no symlink, so the next `reload` deploys what that points to. Rejects with UsageError if there
   * is no previous release, or if its directory is gone or is the same; otherwise as `reload`.
   */
  rollback(): Promise<RollbackResult> {
    return this.reloads.rollback()
  }

  /**
   * Adds a kid (1) or removes one (-1). This changes the size of a fixed pool, and `maxKids` of one that grows. If a reload is
   * under way, it applies to the new kids.
   */
  resize(by: 1 | -1): void {
    this.reloads.changes.afterReloads(() => this.life.parent?.tell({ type: 'resize', by }))
  }

  /** The log of the server, a pino logger. The program may write its own lines there. */
  get log(): Logger {
    return this.announcer.logger
  }

  /** Opens `logFile` and `accessLog` again by their names, after they were renamed. */
  reopenLog(): void {
    this.announcer.log.reopen()
    for (const each of this.life.attached) each.reopen?.()
  }

  /**
   * Makes all kids leave and keeps the listeners open. New connections wait in the backlog until the next `reload`. If a
   * reload is under way, it is given up.
   */
  park(): void {
    this.reloads.abandon('the server was parked in the meantime')
    this.life.parent?.tell({ type: 'park' })
  }

  /** Somebody has typed Control-C, and the server is about to stop. @internal */
  interrupt(): void {
    // Whoever waits at a terminal has no balancer.
    this.life.delay.end()
    this.life.parent?.notify('interrupt')
  }

  /** Makes all kids leave, as `park`, and settles when the last has ended. @internal */
  async vacate(): Promise<void> {
    const { parent } = this.life
    parent?.tell({ type: 'park' })
    while (parent !== undefined && parent.state.kids.size > 0) await once(this, 'gone')
  }

  /** What the new parent of an upgrade inherits: see `handOver`. @internal */
  get toHandOver(): readonly KeyedListener[] {
    return [...this.life.left, ...this.life.attached.flatMap(({ left = [] }) => left)]
  }

  /** Leaves to the new parent what features have for it: see `Attached.leave`. Returns whether there is a feature that does. @internal */
  leave(heir: Duplex, ready: () => Promise<void>): boolean {
    const leaving = this.life.attached.map((each) => each.leave?.(heir, ready))
    return leaving.some((each) => each !== undefined)
  }

  /** What features say of one kid, for `--check`. @internal */
  adviceFor(pid: number, options: Options): string {
    return this.life.attached.map((each) => each.advise?.(pid, options) ?? '').join('')
  }

  /** What a feature does for this server; undefined if it does nothing. @internal */
  part<Part>(type: abstract new (...given: never[]) => Part): Part | undefined {
    return this.life.attached.find((each) => each instanceof type) as Part | undefined
  }

  /** All listeners, by number. @internal */
  get sockets(): readonly Listener[] {
    return this.life.listeners
  }

  /** The parent, once there is one. For the admin interface. @internal */
  get parent(): Parent | undefined {
    return this.life.parent
  }

  /** What the server is doing. @internal */
  get doing(): Doing {
    // A reload that is under way ends this.
    const isWoken = this.life.doing === 'parked' && this.reloads.changes.isAsked('reload')
    return isWoken ? 'running' : this.life.doing
  }

  /** Whether the server has begun to stop, for any reason. @internal */
  get isEnding(): boolean {
    return this.doing === 'draining' || this.doing === 'quitting'
  }

  /** Only tries the program, beside a server that may have its places. Call this before `start`. @internal */
  onlyTry(): void {
    for (const each of this.life.attached) each.onlyTry?.()
  }

  /** Leaves the listeners to a new parent that has inherited them and is up. Finishes what it has and stops. @internal */
  handOver(): Promise<void> {
    this.log.info('hands over: draining open connections')
    for (const each of this.life.attached) each.handOver?.()
    this.life.parent?.tell({ type: 'handOver' })
    this.life.sayWaiting()
    return this.closed
  }

  /** The kids, the listeners and the counters, as they are now. */
  status(): ServerStatus {
    const { parent, listeners } = this.life
    const lost = this.life.attached.reduce((sum, { dropped = 0 }) => sum + dropped, 0)
    return readStatus(parent, listeners, this.announcer.log.dropped() + lost)
  }

  /**
   * Asks the kids what their detached connections are doing (see `kid.detach`). Settles when all kids have answered, or
   * after `acceptTimeout` with the answers that have come. Each kid names at most 512 connections.
   */
  async detached(): Promise<readonly DetachedStatus[]> {
    const { parent } = this.life
    if (parent === undefined) return []
    const { acceptTimeout } = this.options
    const told = await this.#reports.ask(parent, ({ detached }) => detached > 0, acceptTimeout)
    return told.flatMap(({ detached }) => detached)
  }

  /** What a kid says of its connections; nothing if it says nothing within `patience` ms. For the admin interface. @internal */
  async connectionsOf(kid: number, patience: number): Promise<ToldConnections | undefined> {
    const { parent } = this.life
    const told =
      parent && (await this.#reports.ask(parent, ({ number }) => number === kid, patience))
    return told?.[0]
  }

  /** Stops gracefully at the end of a block that has `await using server = createPreforker(options)`. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.stop().catch(() => {})
  }
}
