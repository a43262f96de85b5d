/** Preforker, the public API for starting, reloading, stopping and inspecting a server. */

import { EventEmitter, once } from 'node:events'
import type { Duplex } from 'node:stream'
import type { Logger } from 'pino'
import { formatListenAddress, type SocketAddress } from '../../options/listen-address.js'
import { parseOptions } from '../../options/parse.js'
import type { Options, PreforkerOptions } from '../../options/registry.js'
import { usableCpus } from '../../system/processes/cgroups.js'
import type { Listener } from '../../system/sockets/listeners.js'
import type { Attached, KeyedListener } from '../loop/attached.js'
import type { Parent } from '../loop/parent.js'
import type { PreforkerEvents } from '../reporting/events.js'
import { Reporter } from '../reporting/reporter.js'
import {
  type ConnectionReport,
  ConnectionReports,
  type DetachedStatus,
} from './connection-reports.js'
import { type RunState, ServerLifecycle } from './lifecycle.js'
import { createParentEvents } from './reactions.js'
import type { ReloadMode } from './reload-mode.js'
import { Reloads, type RollbackResult } from './reloads.js'
import { readStatus, type ServerStatus } from './status.js'
import { assertNotKidWritable } from './writable-paths.js'

/** The operations that a service (`preforkd/service`) provides for its server. */
export interface ServerService {
  reload(mode?: ReloadMode): Promise<void>
  rollback(): Promise<RollbackResult>
  stop(options: { graceful: boolean }): Promise<void>
  upgrade(): Promise<void>
  /** The source of an option, such as a flag or a file; empty if unknown. */
  originOf(name: string): string
  /** The configuration files that the options come from. */
  files(): readonly string[]
}

/** Creates a feature's hooks for a new server; undefined if the feature is not used. */
export type Attach = (server: Preforker) => Attached | undefined

const featureAttachers: Attach[] = []

/**
 * Registers a function that is called for each new server before it starts. Features call this when
 * they are loaded.
 */
export function attachToServers(attach: Attach): void {
  featureAttachers.push(attach)
}

/**
 * A server: a parent with its listeners and kids. It emits the events of `PreforkerEvents`. It
 * installs no signal handlers; that is left to the embedding program or to `preforkd/service`.
 */
export class Preforker extends EventEmitter<PreforkerEvents> {
  /**
   * Settles when the server has stopped for any reason and all kids have exited. Rejects if the
   * server could not start, or had to leave behind a kid that cannot be killed.
   */
  readonly closed: Promise<void>
  /** The service that runs this server, if there is one. @internal */
  service: ServerService | undefined
  /**
   * Warnings about options that the latest reload could not apply, for the caller of that reload.
   * @internal
   */
  unapplied: { readonly generation: number; readonly warnings: readonly string[] } | undefined
  /** The reload controller, for a service. @internal */
  readonly reloads: Reloads
  /** The server's lifecycle, for features. @internal */
  readonly lifecycle: ServerLifecycle
  /** Writes log lines and emits events, for features. @internal */
  readonly reporter: Reporter
  readonly #connectionReports = new ConnectionReports()

  /** Use `createPreforker` instead of this constructor. */
  constructor(options: Options) {
    super()
    // Check this before any file is written.
    assertNotKidWritable(options)
    this.reporter = new Reporter(this, options)
    this.lifecycle = new ServerLifecycle(options, this.reporter)
    this.reloads = new Reloads(this.lifecycle)
    this.closed = this.lifecycle.closed.promise
    try {
      for (const attach of featureAttachers) {
        const part = attach(this)
        if (part !== undefined) this.lifecycle.attached.push(part)
      }
    } catch (error) {
      void this.lifecycle.closeFeaturesAndLog()
      throw error
    }
  }

  /** The options in effect, with all defaults filled in. The object is frozen. */
  get options(): Options {
    return this.lifecycle.options
  }

  /** The address of the first listener. Undefined before `start`. */
  get address(): SocketAddress | undefined {
    return this.addresses[0]
  }

  /**
   * The addresses of all listeners, in the order of the `listen` option. Port 0 is replaced by the
   * actual port.
   */
  get addresses(): SocketAddress[] {
    return this.lifecycle.listeners.map(({ address }) => address)
  }

  /**
   * The first listener as a URL: `http://127.0.0.1:8000` for HTTP, otherwise `tcp://...`,
   * `scgi://...` or `unix:/path`. With TLS it is `https://...` or `tls://...`. For a wildcard
   * address, the host is `localhost`. Empty before `start`.
   */
  get url(): string {
    const { address, options } = this
    if (address === undefined) return ''
    if (address.kind === 'unix') return formatListenAddress(address)
    const isWildcard = address.host === '::' || address.host === '0.0.0.0'
    const hostAndPort = isWildcard ? `localhost:${address.port}` : formatListenAddress(address)
    const protocol = options.serves.kind === 'handler' ? options.serves.protocol : 'tcp'
    if (address.tls) return `${protocol === 'http' ? 'https' : 'tls'}://${hostAndPort}`
    return `${protocol}://${hostAndPort}`
  }

  /**
   * Opens the listeners and spawns the first kids. Resolves when all of them are up, or after
   * `readyTimeout` if at least one is. Rejects with ListenError, with SystemError, or with KidError
   * if no kid came up; no process or file is then left behind.
   */
  start(): Promise<void> {
    return this.lifecycle.start(
      createParentEvents(this.lifecycle, this.reloads, this.#connectionReports),
    )
  }

  /**
   * Stops the server. By default the stop is graceful: after `stopDelay`, if that is set, waiting
   * connections are served and active ones are finished, within `stopTimeout`. With `{ graceful:
   * false }` all connections are dropped immediately, which also cuts short a graceful stop in
   * progress. Settles like `closed`.
   */
  stop({ graceful = true }: { graceful?: boolean } = {}): Promise<void> {
    const closed = this.lifecycle.stop(graceful)
    // End the canary now, because the server may keep running for stopDelay.
    this.reloads.abortCanary('the server is stopping')
    return closed
  }

  /**
   * Replaces all kids, with the same options or with `options`. Each new kid that comes up lets an
   * old one drain. Resolves when the last old kid has started draining.
   *
   * Rejects with KidError if the new kids do not come up or fail on real traffic (see `mode`); the
   * old kids then keep serving. Rejects with UsageError if an option is invalid, or if `name` or
   * `listen` has changed. Reloads that are requested during a reload are coalesced into one more.
   */
  async reload(options?: PreforkerOptions, mode?: ReloadMode): Promise<void> {
    const nextOptions = options === undefined ? undefined : parseOptions(options, usableCpus())
    return this.reloads.request(nextOptions, mode)
  }

  /**
   * Promotes the running canary, so that its reload continues without waiting for the full
   * duration. Settles like that reload. Rejects with UsageError if there is no canary.
   */
  promote(): Promise<void> {
    return this.reloads.promote()
  }

  /**
   * Ends the running canary or, if there is none, reloads the previous generation's release with
   * its options. It does not change the symlink, so the next `reload` deploys the symlink's target.
   * Rejects with UsageError if there is no previous release, or if its directory is deleted or the
   * same as the current one. Otherwise it settles like `reload`.
   */
  rollback(): Promise<RollbackResult> {
    return this.reloads.rollback()
  }

  /**
   * Adds (1) or removes (-1) a kid. This changes the size of a fixed pool, or `maxKids` of an
   * elastic one. During a reload, it applies to the new kids.
   */
  resize(by: 1 | -1): void {
    this.reloads.changes.afterReloads(() => this.lifecycle.parent?.dispatch({ type: 'resize', by }))
  }

  /** The server's pino logger. The embedding program may use it too. */
  get log(): Logger {
    return this.reporter.logger
  }

  /** Reopens `logFile` and `accessLog` by path, after a log rotation. */
  reopenLog(): void {
    this.reporter.log.reopen()
    for (const feature of this.lifecycle.attached) feature.reopen?.()
  }

  /**
   * Drains all kids, but keeps the listeners open. New connections wait in the backlog until the
   * next `reload`. A reload in progress is abandoned.
   */
  park(): void {
    this.reloads.abandon('the server was parked in the meantime')
    this.lifecycle.parent?.dispatch({ type: 'park' })
  }

  /** Handles Ctrl-C, just before the server is stopped. @internal */
  interrupt(): void {
    // Skip stopDelay: a server in a terminal has no load balancer to wait for.
    this.lifecycle.stopDelay.end()
    this.lifecycle.parent?.notify('interrupt')
  }

  /** Like `park`, but settles when the last kid has exited. @internal */
  async parkAndWait(): Promise<void> {
    const { parent } = this.lifecycle
    parent?.dispatch({ type: 'park' })
    while (parent !== undefined && parent.state.kids.size > 0) await once(this, 'gone')
  }

  /** The listeners that the new parent inherits in an upgrade: see `handOver`. @internal */
  get handoverListeners(): readonly KeyedListener[] {
    return [
      ...this.lifecycle.openListeners,
      ...this.lifecycle.attached.flatMap(({ handoverListeners = [] }) => handoverListeners),
    ]
  }

  /**
   * Sends the features' state to the new parent: see `Attached.sendToNewParent`. Returns whether
   * any feature has some. @internal
   */
  sendToNewParent(newParent: Duplex, ready: () => Promise<void>): boolean {
    const transfers = this.lifecycle.attached.map((each) =>
      each.sendToNewParent?.(newParent, ready),
    )
    return transfers.some((each) => each !== undefined)
  }

  /** The features' advice about one kid, for `--check`. @internal */
  adviceFor(pid: number, options: Options): string {
    return this.lifecycle.attached.map((each) => each.advise?.(pid, options) ?? '').join('')
  }

  /** Finds a feature's hooks by class; undefined if the feature is not attached. @internal */
  part<Part>(type: abstract new (...args: never[]) => Part): Part | undefined {
    return this.lifecycle.attached.find((each) => each instanceof type) as Part | undefined
  }

  /** All listeners, by number. @internal */
  get sockets(): readonly Listener[] {
    return this.lifecycle.listeners
  }

  /** The parent, once it exists. For the admin interface. @internal */
  get parent(): Parent | undefined {
    return this.lifecycle.parent
  }

  /** The server's state, as users see it. @internal */
  get runState(): RunState {
    // A pending reload unparks the server.
    const isResuming =
      this.lifecycle.runState === 'parked' && this.reloads.changes.isPending('reload')
    return isResuming ? 'running' : this.lifecycle.runState
  }

  /** Whether the server has begun to stop, for any reason. @internal */
  get isStopping(): boolean {
    return this.runState === 'draining' || this.runState === 'quitting'
  }

  /**
   * Enables trial mode, in which a running server may be using the same addresses and files. Call
   * this before `start`. @internal
   */
  enableTrialMode(): void {
    for (const feature of this.lifecycle.attached) feature.enableTrialMode?.()
  }

  /**
   * Leaves the listeners to a new parent that is up, then finishes the open connections and stops.
   * @internal
   */
  handOver(): Promise<void> {
    this.log.info('hands over: draining open connections')
    for (const feature of this.lifecycle.attached) feature.handOver?.()
    this.lifecycle.parent?.dispatch({ type: 'handOver' })
    this.lifecycle.logStopProgress()
    return this.closed
  }

  /** A snapshot of the kids, the listeners and the counters. */
  status(): ServerStatus {
    const { parent, listeners } = this.lifecycle
    const droppedCount = this.lifecycle.attached.reduce((sum, { dropped = 0 }) => sum + dropped, 0)
    return readStatus(parent, listeners, this.reporter.log.dropped() + droppedCount)
  }

  /**
   * Lists the kids' detached connections (see `kid.detach`). Resolves when all kids have answered,
   * or after `acceptTimeout` with the answers so far. Each kid lists at most 512 connections.
   */
  async detached(): Promise<readonly DetachedStatus[]> {
    const { parent } = this.lifecycle
    if (parent === undefined) return []
    const { acceptTimeout } = this.options
    const reports = await this.#connectionReports.collect(
      parent,
      ({ detached }) => detached > 0,
      acceptTimeout,
    )
    return reports.flatMap(({ detached }) => detached)
  }

  /**
   * A kid's report on its connections; empty if it does not answer within `timeoutMs`. For the
   * admin interface. @internal
   */
  async connectionsOf(kid: number, timeoutMs: number): Promise<ConnectionReport | undefined> {
    const { parent } = this.lifecycle
    const reports =
      parent &&
      (await this.#connectionReports.collect(parent, ({ number }) => number === kid, timeoutMs))
    return reports?.[0]
  }

  /**
   * Stops gracefully at the end of a block with `await using server = createPreforker(options)`.
   */
  [Symbol.asyncDispose](): Promise<void> {
    return this.stop().catch(() => {})
  }
}
