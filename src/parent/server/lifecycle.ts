/**
 * A server's lifecycle: opens the listeners, starts the parent, and closes when all kids have
 * exited.
 */

import { statSync } from 'node:fs'
import { isMainThread } from 'node:worker_threads'
import pTimeout from 'p-timeout'
import { type PreforkdError, reasonOf, SystemError, UsageError } from '../../common/errors.js'
import { oldestConnections } from '../../core/listeners/overload.js'
import { isInUnit } from '../../core/units/members.js'
import {
  formatListenAddress,
  hasClients,
  type SocketAddress,
} from '../../options/listen-address.js'
import type { Options } from '../../options/registry.js'
import { untestedWarning } from '../../system/native-files.js'
import { descriptorsWarning } from '../../system/processes/descriptor-limits.js'
import { identityOf, identityWarning } from '../../system/processes/identity.js'
import { findLauncher } from '../../system/processes/launcher.js'
import { closeListener, type Listener } from '../../system/sockets/listeners.js'
import { Deferred } from '../kids/deferred.js'
import { checkServerCommand } from '../kids/spawn/server-command.js'
import type { Attached, Handover, KeyedListener } from '../loop/attached.js'
import { Parent } from '../loop/parent.js'
import type { ParentEvents } from '../loop/parent-events.js'
import { Releases } from '../loop/releases.js'
import { stopProgressLogLine } from '../reporting/log-lines.js'
import type { Reporter } from '../reporting/reporter.js'
import { EarlyDeaths } from './early-deaths.js'
import { activatedKey, openListeners } from './open-listeners.js'
import { withActivityLabels } from './status.js'
import { StopDelay } from './stop-delay.js'

/** How often to log what a stop is waiting for. */
const stopProgressIntervalMs = 5_000

/** The server's state, as users see it. */
export type RunState =
  | 'starting'
  | 'running'
  | 'parked' // no kids, but the listeners stay open
  | 'draining' // a graceful stop, or a handover to a new parent
  | 'quitting' // a quick stop

export class ServerLifecycle {
  /**
   * Settles when the server has stopped for any reason and all kids have exited. Rejects if it
   * could not start.
   */
  readonly closed = new Deferred()
  /** Settles when the first kids are up, or when it is clear that no more will come up. */
  readonly ready = new Deferred()
  /** The parent, from when it starts spawning kids. It stays set after the stop. */
  parent: Parent | undefined
  readonly reporter: Reporter
  readonly stopDelay: StopDelay
  readonly deaths = new EarlyDeaths()
  /** The hooks of this server's features. */
  readonly attached: Attached[] = []
  readonly #initialOptions: Options
  /**
   * Includes a stop that was requested before the parent existed. After that, the parent's phase
   * applies.
   */
  #phase: 'new' | 'starting' | 'draining' | 'quitting' | 'started' | 'stopped' = 'new'
  #openedListeners: readonly KeyedListener[] = []
  #upKids = 0
  /** `readyTimeout` has passed, so the server counts as started as soon as one kid is up. */
  #isOverdue = false
  /** The error that made the server stop, if no stop was requested. */
  #failure: PreforkdError | undefined
  /**
   * Processes that survived SIGKILL, by description. Each function returns whether it is still
   * alive.
   */
  readonly survivors = new Map<string, () => boolean>()
  #stopProgressTimer: NodeJS.Timeout | undefined

  constructor(options: Options, reporter: Reporter) {
    this.#initialOptions = options
    this.reporter = reporter
    this.stopDelay = new StopDelay(reporter)
  }

  /** The options in effect. */
  get options(): Options {
    return this.parent?.options ?? this.#initialOptions
  }

  /** The server's state, as users see it. */
  get runState(): RunState {
    const { phase = this.#phase, ending } = this.parent?.state ?? {}
    if (this.#phase === 'stopped' || phase === 'quitting' || ending?.isQuick) return 'quitting'
    if (phase === 'new' || phase === 'starting') return 'starting'
    if (this.stopDelay.isActive || (phase !== 'running' && phase !== 'parked')) return 'draining'
    return this.#phase === 'started' ? phase : 'starting'
  }

  /** The open listeners, each with the address that it was opened for. */
  get openListeners(): readonly KeyedListener[] {
    const { listeners = [], state } = this.parent ?? {}
    // Programs may have opened further listeners, which have no configured address.
    return listeners.flatMap((listener, number) => {
      const key = this.#openedListeners[number]?.key ?? formatListenAddress(listener.address)
      return state?.listeners[number]?.open === false ? [] : [{ key, listener }]
    })
  }

  /** All listeners, by number. */
  get listeners(): readonly Listener[] {
    return this.parent?.listeners ?? this.#openedListeners.map(({ listener }) => listener)
  }

  /** How many listeners, counted from the first, come from socket activation. */
  get activatedCount(): number {
    return this.#openedListeners.filter(isActivated).length
  }

  /**
   * Validates the options against this machine and the features, and logs warnings. @throws
   * UsageError
   */
  check(options: Options): void {
    identityOf(options)
    for (const warning of this.attached.flatMap((each) => each.check?.(options) ?? [])) {
      this.reporter.logger.warn(warning)
    }
  }

  /** Runs the features' `prepare` hooks before a reload or an upgrade. */
  prepare(change: 'reload' | 'upgrade', options = this.options): Promise<void>[] {
    return this.attached.flatMap((each) => each.prepare?.(change, options) ?? [])
  }

  /** Notifies the features that a reload has finished or was abandoned. */
  notifyReloadEnded(isUp: boolean): void {
    for (const feature of this.attached) feature.reloaded?.(isUp)
  }

  /** Implements `Preforker.start`. The parent reports to `on`. */
  async start(on: ParentEvents): Promise<void> {
    if (this.#phase !== 'new')
      throw new UsageError('a preforker can be started only once: create a new one')
    if (!isMainThread) {
      throw new UsageError(
        'preforkd must run in the main thread: when a worker thread exits, the kernel kills the kids that it spawned',
      )
    }
    this.#phase = 'starting'
    const hasStopped = () => this.#phase === 'stopped'
    const handovers = this.attached.map((each) => each.inherit?.())
    const handover = handovers.find((each) => each !== undefined)
    try {
      findLauncher()
      this.check(this.options)
      this.#openedListeners = await openListeners(
        this.options,
        handover,
        this.attached.find(({ adopt }) => adopt),
      )
      for (const feature of this.attached) await feature.open?.(handover)
      // The remaining inherited listeners were opened by programs.
      if (this.options.listen.length === 0 && handover !== undefined) {
        this.#openedListeners = handover
          .claimAll()
          .sort((a, b) => Number(isActivated(b)) - Number(isActivated(a)))
      }
      await this.#startParent(on, handover)
    } catch (error) {
      handover?.discard(reasonOf(error))
      if (this.reporter.log.isSeparateFromStderr) this.reporter.logger.error(reasonOf(error))
      await this.#close(error as Error)
      throw error
    }
    if (hasStopped()) return
    this.#phase = 'started'
    if (this.runState === 'draining' || this.runState === 'quitting') {
      // A stop began during the start. The kids only serve the backlog, so do not report readiness.
      handover?.discard('the new parent was told to stop')
      return
    }
    handover?.answer()
    this.parent?.shutUnservedListeners()
    this.#logReady()
    for (const feature of this.attached) feature.ready?.()
    this.reporter.emit('ready')
  }

  /** Implements `Preforker.stop`. */
  stop(graceful: boolean): Promise<void> {
    const parent = this.parent
    if (parent !== undefined) {
      const stop = () => this.#stopParent(parent, graceful)
      if (graceful && this.#phase === 'started') this.stopDelay.begin(parent, stop)
      else stop()
    } else if (this.#phase === 'new') {
      void this.#close()
    } else if (this.runState !== 'quitting') {
      this.#phase = graceful ? 'draining' : 'quitting'
    }
    return this.closed.promise
  }

  /**
   * Logs a fatal error and stops the server; `closed` rejects with the error. Only the first call
   * has an effect.
   */
  fail(reason: PreforkdError): void {
    if (this.#failure !== undefined) return
    this.#failure = reason
    this.reporter.logger.error(reason.message)
    // Defer the stop until the current step has finished.
    setImmediate(() => {
      this.stopDelay.end()
      this.stop(true)
    })
  }

  /** Counts a kid that has come up, and settles `ready` once there are enough. */
  onUp(kid: number): void {
    const record = this.parent?.state.kids.get(kid)
    // A unit is the whole pool, and comes up as a whole, workers first.
    const isComplete = record !== undefined && isInUnit(record)
    if (record?.unit === undefined || this.#upKids === 0) this.#upKids++
    if (this.stopDelay.isActive) this.parent?.notify('closing', kid)
    if (isComplete || this.#isOverdue || this.#upKids >= this.options.startKids) this.ready.settle()
  }

  /** Finishes the stop after all kids have exited and the parent's loop has ended. */
  async onStopped(): Promise<void> {
    clearInterval(this.#stopProgressTimer)
    this.stopDelay.end()
    const parent = this.parent
    // Wait for the remaining output of dead kids.
    await parent?.actions.outputFlushed
    const noneStarted = parent?.state.pool.everUp === false && parent.state.ending.gaveUp
    // A failure that a kid reported by its exit code takes precedence, even if the others died too.
    if (noneStarted && this.#failure === undefined) {
      const { log, logger } = this.reporter
      const isOutputShown =
        !log.isSeparateFromStderr && this.options.log === undefined && logger.isLevelEnabled('info')
      const startError = this.attached
        .map((each) => each.startError)
        .find((each) => each !== undefined)
      this.ready.settle(startError ?? this.deaths.createStartError(this.options, isOutputShown))
      return
    }
    this.ready.settle()
    await this.#close(this.#failure ?? this.#survivorsError())
  }

  /** The error for a stop that leaves processes behind, if it does. */
  #survivorsError(): SystemError | undefined {
    const survivorNames = [...this.survivors]
      .filter(([, isAlive]) => isAlive())
      .map(([name]) => name)
    if (survivorNames.length === 0) return undefined
    const error = new SystemError(`killing ${survivorNames.join(', ')}`, 'ETIMEDOUT', 'still alive')
    this.reporter.logger.error(error.message)
    return error
  }

  async #startParent(on: ParentEvents, handover: Handover | undefined): Promise<void> {
    checkServerCommand(this.options, this.listeners)
    const releases = new Releases(this.options, (message) => this.reporter.logger.info(message))
    const parent = new Parent(releases, this.listeners, on, this.attached, handover?.firstKid)
    this.parent = parent
    for (const feature of this.attached) feature.begin?.()
    parent.start()
    if (this.options.startKids === 0) this.ready.settle()
    if (this.#phase !== 'starting') this.#stopParent(parent, this.#phase === 'draining')
    await pTimeout(this.ready.promise, {
      // An app has no readyTimeout by default, but in an upgrade the old parent may impose one.
      milliseconds: (handover === undefined ? parent.state.settings : this.options).readyTimeout,
      // If some kids are up, the server has started. If none is, wait for the parent to report why.
      fallback: () => {
        this.#isOverdue = true
        return this.#upKids > 0 ? undefined : this.ready.promise
      },
    })
  }

  #logReady(): void {
    const { options } = this
    const log = this.reporter.logger
    const kids = this.#upKids
    const addresses = this.openListeners.map(({ listener }) =>
      formatListenAddress(listener.address),
    )
    const isLoopbackOnly =
      addresses.length > 0 && addresses.every((address) => loopbackPattern.test(address))
    const loopbackNote = isLoopbackOnly ? ', localhost only' : ''
    const addressesSuffix = hasClients(options) ? ` on ${addresses.join(', ')}` : ' without clients'
    log.info(
      { addresses, kids },
      `ready: ${kids} ${kids === 1 ? 'kid' : 'kids'}${addressesSuffix}, pid ${process.pid}${loopbackNote}`,
    )
    const warnings = [identityWarning(options), descriptorsWarning(options), untestedWarning()]
    for (const warning of warnings) if (warning !== undefined) log.warn(warning)
    for (const { address } of this.listeners) {
      const hint = socketPermissionHint(address)
      if (hint !== undefined) log.info(hint)
    }
  }

  #stopParent(parent: Parent, graceful: boolean): void {
    this.stopDelay.end()
    if (parent.state.phase === 'running') {
      const message = graceful ? 'stops gracefully: draining open connections' : 'stops at once'
      this.reporter.logger.info(message)
    }
    parent.notify('hurry')
    parent.stop(graceful)
    this.logStopProgress()
  }

  /** Starts logging every 5 s what the stop is waiting for. */
  logStopProgress(): void {
    this.#stopProgressTimer ??= setInterval(() => {
      const state = this.parent?.state
      if (state === undefined || state.kids.size === 0) return
      const oldestConnectionList = withActivityLabels(
        this.parent,
        oldestConnections(state, performance.now()),
      )
      this.reporter.write(stopProgressLogLine(state.kids.size, oldestConnectionList))
    }, stopProgressIntervalMs).unref()
  }

  /** Closes the features' resources first and the log last, because features may still log. */
  async closeFeaturesAndLog(): Promise<void> {
    await Promise.all(this.attached.map((each) => each.close?.()))
    await this.reporter.log.close()
  }

  async #close(error?: Error): Promise<void> {
    // If there is a parent, it has already closed the listeners.
    if (this.parent === undefined) for (const listener of this.listeners) closeListener(listener)
    const hadStarted = this.#phase === 'started'
    this.#phase = 'stopped'
    if (error === undefined || hadStarted) {
      this.reporter.logger.info('stopped')
      this.reporter.emit('stop')
    }
    await this.closeFeaturesAndLog()
    this.closed.settle(error)
  }
}

/** Whether a listener comes from socket activation. */
function isActivated({ key }: KeyedListener): boolean {
  return key === activatedKey
}

/** Matches a loopback TCP address. */
const loopbackPattern = /^(127\.|\[::1\]:|localhost:)/

/**
 * A hint if other users, such as a reverse proxy, cannot connect to a Unix socket for lack of write
 * permission.
 */
function socketPermissionHint(address: SocketAddress): string | undefined {
  if (address.kind !== 'unix' || address.path.startsWith('\0')) return undefined
  const { mode, user, group } = address
  if (mode !== undefined || user !== undefined || group !== undefined) return undefined
  const isOpen = ((statSync(address.path, { throwIfNoEntry: false })?.mode ?? 0o777) & 0o022) !== 0
  return isOpen
    ? undefined
    : `only the user of this server can connect to ${formatListenAddress(address)}: for a proxy that runs as another user, add ?mode=0666, or ?mode=0660&group=GROUP`
}
