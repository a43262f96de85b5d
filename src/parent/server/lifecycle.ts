/**
 * A server's lifecycle: opens the listeners, starts the parent, and closes when all kids have
 * exited.
 */

import { statSync } from 'node:fs'
import { isMainThread } from 'node:worker_threads'
import pTimeout from 'p-timeout'
import {
  firstLineOfError,
  KidStopError,
  type PreforkdError,
  SystemError,
  UsageError,
} from '../../common/errors.js'
import { pluralize } from '../../common/format.js'
import { oldestConnections } from '../../core/listeners/overload.js'
import { isInClusterUnit } from '../../core/units/members.js'
import {
  formatListenAddress,
  hasClients,
  type SocketAddress,
} from '../../options/listen-address.js'
import type { Options } from '../../options/registry.js'
import { untestedPlatformWarning } from '../../system/native-files.js'
import { descriptorsWarning } from '../../system/processes/descriptor-limits.js'
import { FileTrust } from '../../system/processes/file-trust.js'
import { identityOf, rootKidsWarning } from '../../system/processes/identity.js'
import { findLauncher } from '../../system/processes/launcher.js'
import { closeListener, type Listener } from '../../system/sockets/listeners.js'
import { SocketPlaceholders } from '../../system/sockets/socket-placeholders.js'
import { Deferred } from '../kids/deferred.js'
import { LeftoverPipes, maxLeftoverPipes } from '../kids/leftover-pipes.js'
import { withheldVariablesWarning } from '../kids/spawn/environment.js'
import { pinRelease, type Release, readEnvironment } from '../kids/spawn/release.js'
import { checkServerCommand } from '../kids/spawn/server-command.js'
import type { Handover, KeyedListener, ServerFeatures } from '../loop/features.js'
import { Parent } from '../loop/parent.js'
import type { ParentEvents } from '../loop/parent-events.js'
import { Releases } from '../loop/releases.js'
import { waitForSlowReaders } from '../reporting/log-flush.js'
import { stopProgressLogLine } from '../reporting/log-lines.js'
import type { Reporter } from '../reporting/reporter.js'
import { ChangeQueue } from './change-queue.js'
import {
  type InstanceCountNotice,
  oneCopyNotice,
  PartialStartDetector,
} from './multiple-instances.js'
import { activatedSocketsKey, openListeners } from './open-listeners.js'
import { assertNotSelfStart } from './self-start.js'
import { type DeadKid, StartupExitTracker } from './startup-exits.js'
import {
  advanceStage,
  isStopping,
  type LifecycleStage,
  outcomeOf,
  type ServerState,
  serverStateOf,
} from './states.js'
import { withActivityLabels } from './status.js'
import { delayStop } from './stop-delay.js'

/** How often to log what a stop is waiting for. */
const stopProgressIntervalMs = 5_000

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
  /** The queue of all reloads, and of a service's upgrades. */
  readonly changeQueue = new ChangeQueue(
    () => this.parent?.dispatch({ type: 'reloadQueued' }),
    () => this.parent?.dispatch({ type: 'changeEnded' }),
    () => this.parent?.dispatch({ type: 'skipPredrain' }),
  )
  readonly startupExits = new StartupExitTracker()
  readonly socketPlaceholders = new SocketPlaceholders()
  readonly leftoverPipes = new LeftoverPipes((kid) =>
    this.reporter.logger.warn(
      { event: 'kid.output_closed', kid },
      `closed an output pipe of dead kid ${kid}: more than ${maxLeftoverPipes} are held by processes that kids have left behind; set killChildren to end those`,
    ),
  )
  features: ServerFeatures = { hooks: [] }
  /** Set before the event `ready`, if there is one. It has been logged. */
  startNotice: InstanceCountNotice | undefined
  /** False if the server stops by itself, which is no reason to hurry an old parent's clients. */
  isStopRequested = false
  readonly #partialStartDetector = new PartialStartDetector()
  readonly #initialOptions: Options
  readonly #fileTrust: FileTrust
  #stage: LifecycleStage = 'new'
  /** Whether `start` has resolved, even if a stop had begun by then. */
  #hasStarted = false
  /** Whether SIGINT has begun the stop, perhaps before there was a parent. */
  #isInterrupted = false
  /** Set by fatal errors. */
  #skipsStopDelay = false
  #cancelStopDelay = (): void => {}
  #openedListeners: readonly KeyedListener[] = []
  #upKidCount = 0
  /** `readyTimeout` has passed, so the server counts as started as soon as one kid is up. */
  #hasReadyTimeoutPassed = false
  /** The error that made the server stop, if no stop was requested. */
  #failure: PreforkdError | undefined
  /**
   * Processes that survived SIGKILL, by description. Each function returns whether it is still
   * alive.
   */
  readonly unkillableProcesses = new Map<string, () => boolean>()
  #stopProgressTimer: NodeJS.Timeout | undefined

  constructor(options: Options, reporter: Reporter, fileTrust = new FileTrust()) {
    this.#fileTrust = fileTrust
    this.#initialOptions = options
    this.reporter = reporter
  }

  /** The options in effect. */
  get options(): Options {
    return this.parent?.options ?? this.#initialOptions
  }

  /** What the server is doing: see states.ts. */
  get state(): ServerState {
    const { phase, rollout, shutdown } = this.parent?.state ?? {}
    // The core stops by itself if none of the first kids can start. The wait for their output
    // follows, and a quick stop can still end it.
    const isGivingUp = shutdown?.gaveUp === true && phase !== 'stopped'
    return serverStateOf(isGivingUp ? advanceStage(this.#stage, 'quitting') : this.#stage, {
      change: this.changeQueue.currentKind,
      hasCanary: rollout?.canary !== undefined,
      isParked: phase === 'parked' && !this.changeQueue.isPending('reload'),
    })
  }

  /** The open listeners, each with the address that it was opened for. */
  get openListeners(): readonly KeyedListener[] {
    const { listeners = [], state } = this.parent ?? {}
    // Apps may have opened further listeners, which have no configured address.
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
  get activatedListenerCount(): number {
    return this.#openedListeners.filter(isSocketActivated).length
  }

  /**
   * Validates the options against this machine and the features, and logs warnings.
   * @throws UsageError
   */
  checkOptions(options: Options): void {
    identityOf(options)
    const warnings = this.features.hooks.flatMap((each) => each.checkOptions?.(options) ?? [])
    for (const { event, message } of warnings) this.reporter.logger.warn({ event }, message)
  }

  /**
   * Creates the release for a new generation.
   * @throws UsageError
   */
  createRelease(options: Options): Release {
    const release = pinRelease(options, readEnvironment(options, this.#fileTrust))
    this.#fileTrust.addUntrustedKidUser(options)
    return release
  }

  /** Runs the features' `prepareChange` hooks before a reload or an upgrade. */
  prepareChange(change: 'reload' | 'upgrade', options = this.options): Promise<void>[] {
    return this.features.hooks.flatMap((each) => each.prepareChange?.(change, options) ?? [])
  }

  /** Notifies the features that a reload has finished or was abandoned. */
  notifyReloadEnded(isUp: boolean): void {
    for (const feature of this.features.hooks) feature.onReloadEnded?.(isUp)
  }

  /** Implements `Preforker.start`. The parent reports to `on`. */
  async start(on: ParentEvents): Promise<void> {
    if (this.#stage !== 'new')
      throw new UsageError('a preforker can be started only once: create a new one')
    if (!isMainThread) {
      throw new UsageError(
        "preforkd must run in the main thread: when a worker thread exits, the kernel kills the kids that it spawned; in Vitest, set pool: 'forks'",
      )
    }
    this.#advanceStage('starting')
    const handover = this.features.takeHandover?.()
    try {
      assertNotSelfStart(this.options.serves)
      findLauncher()
      this.checkOptions(this.options)
      this.#openedListeners = await openListeners(
        this.options,
        handover,
        this.features.socketActivation,
      )
      for (const feature of this.features.hooks) await feature.open?.(handover)
      // The remaining inherited listeners were opened by apps.
      if (this.options.listen.length === 0 && handover !== undefined) {
        this.#openedListeners = handover
          .claimAllListeners()
          .sort((a, b) => Number(isSocketActivated(b)) - Number(isSocketActivated(a)))
      }
      await this.#startParent(on, handover)
      await this.features.apps?.ports.waitBeforeTakeover()
    } catch (error) {
      handover?.discard(firstLineOfError(error))
      if (this.reporter.log.isSeparateFromStderr)
        this.reporter.logger.error({ event: 'server.start_failed' }, firstLineOfError(error))
      await this.#close(error as Error)
      throw error
    }
    if (this.state === 'stopped') {
      if (this.#failure !== undefined) handover?.discard(this.#failure.message)
      return
    }
    this.#hasStarted = true
    this.#advanceStage('serving')
    if (isStopping(this.state)) {
      // A stop began during the start. The kids only serve the backlog, so do not report readiness.
      handover?.discard(this.#failure?.message ?? 'the new parent was told to stop')
      return
    }
    handover?.confirmTakeover()
    this.parent?.shutUnservedListeners()
    this.#logReady()
    for (const feature of this.features.hooks) feature.onReady?.()
    this.reporter.emit('ready')
  }

  /** Implements `Preforker.stop`. */
  stop(graceful: boolean): Promise<void> {
    const { parent, state } = this
    const isDelayable = graceful && !this.#skipsStopDelay
    if (isDelayable && outcomeOf('stop', state) === 'ignore') return this.closed.promise
    if (state === 'new') void this.#close()
    else if (parent === undefined) this.#advanceStage(graceful ? 'draining' : 'quitting')
    else if (isDelayable && this.#stage === 'serving' && parent.state.phase === 'running') {
      this.#advanceStage('stopDelay')
      const stopNow = () => this.#stopParent(parent, true)
      this.#cancelStopDelay = delayStop(parent, this.reporter.logger, stopNow)
    } else this.#stopParent(parent, graceful)
    return this.closed.promise
  }

  /** Handles SIGINT, just before the server is stopped. */
  onInterrupt(): void {
    this.#isInterrupted = true
    this.parent?.dispatch({ type: 'interrupt' })
  }

  /** Leaves the listeners to a new parent that is up, then drains the kids and stops. */
  handOverListeners(): Promise<void> {
    this.reporter.logger.info(
      { event: 'upgrade.old_parent_draining' },
      'hands over: draining open connections',
    )
    this.#advanceStage('draining')
    this.parent?.dispatch({ type: 'handOver' })
    this.#logStopProgress()
    return this.closed.promise
  }

  /**
   * Logs a fatal error and stops the server; `closed` rejects with the error. Only the first call
   * has an effect.
   */
  stopWithError(reason: PreforkdError): void {
    if (this.#failure !== undefined) return
    this.#failure = reason
    this.reporter.logger.error({ event: 'server.failed' }, reason.message)
    // Defer the stop until the current step has finished, but not past a turn, which may spawn.
    queueMicrotask(() => {
      this.#skipsStopDelay = true
      this.stop(true)
    })
  }

  /** Counts a kid that has come up, and settles `ready` once there are enough. */
  onKidUp(kid: number): void {
    if (this.parent !== undefined) this.#partialStartDetector.onKidUp(this.parent.state)
    const record = this.parent?.state.kids.get(kid)
    // A unit is the whole pool, and comes up as a whole, workers first.
    const isComplete = record !== undefined && isInClusterUnit(record)
    if (record?.unit === undefined || this.#upKidCount === 0) this.#upKidCount++
    if (this.#stage === 'stopDelay') this.parent?.sendCommand('closing', kid)
    if (isComplete || this.#hasReadyTimeoutPassed || this.#upKidCount >= this.options.startKids)
      this.ready.settle()
  }

  /** Stops waiting for the other initial kids if they keep dying. */
  onEarlyDeath(dead: DeadKid): void {
    const message =
      this.parent && this.#partialStartDetector.onEarlyDeath(dead, this.options, this.parent.state)
    if (message !== undefined) {
      this.reporter.logger.error({ event: 'app.copies_failing' }, message)
      this.startNotice ??= { text: message, isFailure: true }
    }
    if (this.#partialStartDetector.isFailurePersistent) this.ready.settle()
  }

  /** Finishes the stop after all kids have exited and the parent's loop has ended. */
  async onStopped(): Promise<void> {
    clearInterval(this.#stopProgressTimer)
    this.socketPlaceholders.close()
    this.#advanceStage('draining')
    const parent = this.parent
    // Wait for the remaining output of dead kids.
    await parent?.actions.outputFlushed
    this.leftoverPipes.closeAll()
    await this.features.oldParent?.waitForExit()
    await this.#waitForLogReaders()
    const noneStarted = parent?.state.pool.hasEverBeenUp === false && parent.state.shutdown.gaveUp
    // A failure that a kid reported by its exit code takes precedence, even if the others died too.
    if (noneStarted && this.#failure === undefined) {
      const { log, logger } = this.reporter
      const isOutputShown =
        !log.isSeparateFromStderr && this.options.log === undefined && logger.isLevelEnabled('info')
      const startError = this.features.apps?.listenError
      this.ready.settle(
        startError ?? this.startupExits.createStartError(this.options, isOutputShown),
      )
      return
    }
    this.ready.settle()
    await this.#close(this.#failure ?? this.#unkillableProcessesError())
  }

  /** This precedes the state `stopped`, in which signals and commands have no effect. */
  #waitForLogReaders(): Promise<void> {
    const writers = [this.reporter.log, this.features.accessLog].flatMap(
      (log) => log?.writers ?? [],
    )
    const shutdown = this.parent?.state.shutdown
    // A failed start ends like a quick stop, but it may be a job that has printed a lot and thrown.
    const deadline =
      shutdown === undefined || shutdown.gaveUp
        ? performance.now() + this.options.stopTimeout
        : shutdown.stopBy
    return waitForSlowReaders(writers, deadline, () => this.#stage === 'quitting')
  }

  /** The error for a stop that leaves processes behind, if it does. */
  #unkillableProcessesError(): SystemError | undefined {
    const survivorNames = [...this.unkillableProcesses]
      .filter(([, isAlive]) => isAlive())
      .map(([name]) => name)
    if (survivorNames.length === 0) return undefined
    const error = new SystemError(`killing ${survivorNames.join(', ')}`, 'ETIMEDOUT', 'still alive')
    this.reporter.logger.error({ event: 'server.stop_incomplete' }, error.message)
    return error
  }

  async #startParent(on: ParentEvents, handover: Handover | undefined): Promise<void> {
    checkServerCommand(this.options, this.listeners)
    // Before the first kid starts, because it may fail for want of one of these.
    const withheld = withheldVariablesWarning(this.options)
    if (withheld !== undefined)
      this.reporter.logger.warn({ event: 'config.env_withheld' }, withheld)
    const release = this.createRelease(this.options)
    const releases = new Releases(release, (event, message) =>
      this.reporter.logger.info({ event }, message),
    )
    const parent = new Parent(releases, this.listeners, on, this.features, handover?.firstKid)
    this.parent = parent
    for (const feature of this.features.hooks) feature.beforeFirstSpawn?.()
    parent.start()
    if (this.#isInterrupted) parent.dispatch({ type: 'interrupt' })
    if (this.options.startKids === 0) this.ready.settle()
    // No run is part of the start, so no exit needs to be held back for its error.
    if (this.options.schedule !== undefined) this.startupExits.onKidUp()
    if (this.#stage !== 'starting') this.#stopParent(parent, this.#stage === 'draining')
    await pTimeout(this.ready.promise, {
      // An app has no readyTimeout by default, but in an upgrade the old parent may impose one.
      milliseconds: (handover === undefined ? parent.state.settings : this.options).readyTimeout,
      // If some kids are up, the server has started. If none is, wait for the parent to report why.
      fallback: () => {
        this.#hasReadyTimeoutPassed = true
        return this.#upKidCount > 0 ? undefined : this.ready.promise
      },
    })
  }

  #logReady(): void {
    const { options } = this
    const log = this.reporter.logger
    const kids = this.#upKidCount
    const addresses = this.openListeners.map(({ listener }) =>
      formatListenAddress(listener.address),
    )
    const isLoopbackOnly =
      addresses.length > 0 && addresses.every((address) => loopbackPattern.test(address))
    const loopbackNote = isLoopbackOnly ? ', localhost only' : ''
    const addressesSuffix = hasClients(options) ? ` on ${addresses.join(', ')}` : ' without clients'
    log.info(
      { event: 'server.ready', addresses, kids },
      `ready: ${pluralize(kids, 'kid')}${addressesSuffix}, pid ${process.pid}${loopbackNote}`,
    )
    // An address in `listen` is the user's choice, as for a proxy in the same pod.
    if (isLoopbackOnly && options.container === 'on' && options.listen.length === 0) {
      log.warn(
        { event: 'listener.loopback_only' },
        `the app is unreachable from outside the container: it listens only on ${addresses.join(', ')}; pass the host 0.0.0.0 to its listen()`,
      )
    }
    const warnings = [
      ['security.running_as_root', rootKidsWarning(options)],
      ['host.fd_limit_low', descriptorsWarning(options)],
      ['host.untested', untestedPlatformWarning()],
    ] as const
    for (const [event, warning] of warnings) if (warning !== undefined) log.warn({ event }, warning)
    for (const { address } of this.listeners) {
      const hint = socketPermissionHint(address)
      if (hint !== undefined) log.info({ event: 'listener.owner_only' }, hint)
    }
    if (!options.isSingleByDefault) return
    log.info({ event: 'app.one_copy' }, oneCopyNotice)
    this.startNotice = { text: oneCopyNotice, isFailure: false }
  }

  #stopParent(parent: Parent, graceful: boolean): void {
    this.#advanceStage(graceful ? 'draining' : 'quitting')
    if (parent.state.phase === 'running') {
      const log = this.reporter.logger
      if (graceful) {
        log.info(
          { event: 'server.stopping_gracefully' },
          'stops gracefully: draining open connections',
        )
      } else log.info({ event: 'server.stopping_immediately' }, 'stops at once')
    }
    // After a handover the listeners are closed, and their files belong to the new parent.
    for (const { listener } of this.openListeners) this.socketPlaceholders.removeFileOf(listener)
    if ([...parent.state.kids.values()].some(({ stage }) => stage === 'pending'))
      this.socketPlaceholders.create()
    if (this.isStopRequested) this.features.oldParent?.requestStop(graceful)
    parent.stop(graceful, this.#failure instanceof KidStopError)
    this.#logStopProgress()
  }

  /** Starts logging every 5 s what the stop is waiting for. */
  #logStopProgress(): void {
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

  #advanceStage(next: LifecycleStage): void {
    this.#stage = advanceStage(this.#stage, next)
    if (this.#stage !== 'stopDelay') this.#cancelStopDelay()
  }

  async #close(error?: Error): Promise<void> {
    // If there is a parent, it has already closed the listeners.
    if (this.parent === undefined) for (const listener of this.listeners) closeListener(listener)
    this.#advanceStage('stopped')
    if (error === undefined || this.#hasStarted) {
      this.reporter.logger.info({ event: 'server.stopped' }, 'stopped')
      this.reporter.emit('stop')
    }
    // The log closes last, because features may still write to it.
    await Promise.all(this.features.hooks.map((each) => each.close?.()))
    await this.reporter.log.close()
    this.closed.settle(error)
  }
}

/** Whether a listener comes from socket activation. */
function isSocketActivated({ key }: KeyedListener): boolean {
  return key === activatedSocketsKey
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
  const stats = statSync(address.path, { bigint: true, throwIfNoEntry: false })
  const isOpen = ((stats?.mode ?? 0o777n) & 0o022n) !== 0n
  return isOpen
    ? undefined
    : `only the user of this server can connect to ${formatListenAddress(address)}: for a proxy that runs as another user, add ?mode=0666, or ?mode=0660&group=GROUP`
}
