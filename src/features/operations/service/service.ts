/**
 * Runs a server as a service: signals, configuration reloads, upgrades, a pid file and the service
 * manager. Used by the CLI and by programs that embed preforkd.
 */

import { fileURLToPath } from 'node:url'
import { enterReplacedDirectory } from '../../../common/directory.js'
import { firstLineOfError, KidError, UsageError } from '../../../common/errors.js'
import type { LogEvent, LogMessage } from '../../../common/log-events.js'
import { isSideBySideCheck } from '../../../core/rollout/rollout-record.js'
import type { Options, PreforkerConfig } from '../../../options/registry.js'
import type { InstanceCountNotice } from '../../../parent/server/multiple-instances.js'
import type { Preforker } from '../../../parent/server/preforker.js'
import type { ReloadMode } from '../../../parent/server/reload-mode.js'
import {
  CanaryAbortedError,
  type ReloadResult,
  type RollbackResult,
} from '../../../parent/server/reloads.js'
import type { Server } from '../../../parent/server/server.js'
import type { StartIdentity, UpgradeEnvironment } from '../../../parent/server/server-view.js'
import { isStopping } from '../../../parent/server/states.js'
import { processTitlePrefix } from '../../../protocol/kid-settings.js'
import type { FileTrust } from '../../../system/processes/file-trust.js'
import { describeRemovedNode } from '../../../system/processes/preforkd-command.js'
import { disableCoreDumps, useBatchScheduling } from '../../../system/processes/process.js'
import {
  type CommandVariables,
  listUpdatesSince,
  updateEnvironment,
  type Variables,
} from './environment-update.js'
import type { RewriteStart } from './new-parent.js'
import { reapOrphans } from './orphans.js'
import { PidFile } from './pid-file.js'
import { checkEnvOption, readFileVariables, ShadowedVariables } from './shadowed-variables.js'
import { handleSignals } from './signals.js'
import { isRestartedBySigusr2 } from './supervisor.js'
import { ServiceNotifier } from './system/notify.js'
import { type HandoverFeatures, Upgrade } from './upgrade.js'
import { writablePathsWarning } from './writable-paths.js'

/** One of preforkd's own files, which represents the whole installation. */
const installationFile = fileURLToPath(import.meta.url)

/** The argument of `createService`. */
export interface ServiceSource {
  /**
   * Returns the options. Called at startup and on each reload. If it throws, the start or that
   * reload fails.
   */
  readonly configure: () => PreforkerConfig | Promise<PreforkerConfig>
  /**
   * Returns the files that the options come from. They are watched, and a warning is logged if kids
   * could change them.
   */
  readonly files?: () => readonly string[]
  /**
   * Whether to reload when one of `files`, or a file that kids have loaded, changes; or further
   * paths to watch. The `watch` option takes precedence. For development. Default: false.
   */
  readonly watch?: boolean | string | readonly string[]
  /** Returns an option's source, such as `flag`, for `preforkd ctl options`. */
  readonly originOf?: (name: string) => string
  /**
   * The environment for the new parent of an upgrade. Default: a copy of the current `process.env`.
   */
  readonly env?: NodeJS.ProcessEnv
}

/** Reads the options, at startup and on each reload. */
export type ReadOptions = (trust: FileTrust) => Promise<Options>
/** The parts of ServiceSource that describe where the options come from. */
export interface OptionSourceInfo extends Omit<ServiceSource, 'configure' | 'watch'> {
  /** The env files among `files`. */
  readonly envFiles?: () => readonly string[]
  /** What the last reading of the options could not apply. */
  readonly warnings?: () => readonly LogMessage[]
  readonly start?: () => StartIdentity | undefined
  /** Replaces `env` for the new parent of an upgrade. */
  readonly upgradeEnv?: NodeJS.ProcessEnv | undefined
  /** Changes how the new parent of an upgrade is started. */
  readonly rewriteUpgrade?: RewriteStart
  readonly command?: CommandVariables | undefined
  /** Called when a reload with a caller's variables has succeeded. */
  readonly onEnvironmentUpdated?: (updates: Variables) => void
  /** Which later starts use these updated variables, in one clause each. */
  readonly describeLaterStarts?: (variableNames: readonly string[]) => string[]
}

/**
 * A server that behaves like the `preforkd` command: it handles signals, reloads and upgrades, and
 * keeps a pid file.
 */
export class Service {
  /** The underlying server, with its events, status and log. */
  readonly server: Preforker
  readonly #server: Server
  readonly #readOptions: ReadOptions
  readonly #source: OptionSourceInfo
  /** Undefined if there is no service manager to notify. */
  readonly #notifier: ServiceNotifier | undefined
  readonly #upgrade: Upgrade
  #pidFile: PidFile | undefined
  /** The number of reloads and rollbacks that have not settled yet. */
  #pendingReloadCount = 0
  readonly #startEnv: NodeJS.ProcessEnv
  /** The variables that the next reload applies. Queued reloads are merged, and so are these. */
  readonly #pendingVariables = new Set<Variables>()
  /** The same for the next upgrade. */
  #pendingUpgrade: UpgradeEnvironment | undefined
  readonly #shadowedVariables = new ShadowedVariables()
  #warnings: readonly string[] = []

  /** Use `createService`. @internal */
  constructor(
    server: Server,
    parts: HandoverFeatures,
    read: ReadOptions,
    source: OptionSourceInfo,
    env: NodeJS.ProcessEnv,
  ) {
    this.server = server
    this.#server = server
    server.service = this
    this.#readOptions = read
    this.#source = source
    this.#startEnv = env
    const { NOTIFY_SOCKET, WATCHDOG_USEC } = process.env
    this.#notifier = ServiceNotifier.fromEnvironment(process.env, process.pid, (text) =>
      server.log.warn({ event: 'systemd.notify_unsupported' }, text),
    )
    this.#upgrade = new Upgrade(
      server,
      parts,
      this.#notifier,
      {
        NOTIFY_SOCKET,
        WATCHDOG_USEC,
        ...(source.upgradeEnv ?? env),
      },
      source.rewriteUpgrade,
    )
    // Report ready during a long canary, because systemd would time out a reload that takes
    // minutes.
    server.on('canary', ({ durationMs }) => {
      if (durationMs > 0) this.#notifyReady()
    })
  }

  /**
   * Starts the server and resolves when it has stopped. `server` emits `ready` when it is up. Call
   * this only once. Rejects like `Preforker.start`, and with UsageError if another server holds the
   * pid file. After a rejection nothing is left running.
   */
  async run(): Promise<void> {
    const server = this.#server
    const { pidFile, user, scheduling, name } = server.options
    process.title = `${processTitlePrefix(name)}: parent`
    if (user !== undefined) disableCoreDumps()
    if (scheduling === 'batch') useBatchScheduling()
    // Install the handlers before writing the pid file, or an early signal could kill the process.
    const stopsOnSigusr2 = server.options.upgrade !== 'on' && isRestartedBySigusr2()
    const removeSignalHandlers = handleSignals(server, this, stopsOnSigusr2)
    const stopReaping = reapOrphans(server.log)
    try {
      this.#pidFile = pidFile === undefined ? undefined : await this.#takePidFile(pidFile)
      if (isStopping(server.state)) return
      // Nothing is shadowed yet, but later checks compare with this one.
      this.#checkVariables(server.options)
      await server.start()
      this.#logStartupWarnings()
      this.#notifyReady()
      this.#notifier?.startStatusUpdates(() => statusSummary(server))
      await server.closed
    } finally {
      stopReaping()
      this.#notifier?.close()
      await this.#upgrade.close()
      this.#pidFile?.remove()
      removeSignalHandlers()
    }
  }

  /** Like `Preforker.stop`. If an upgrade is in progress, its new parent stops too. */
  stop({ graceful = true }: { graceful?: boolean } = {}): Promise<void> {
    this.#notifier?.notifyStopping()
    // Also stop the new parent of an upgrade in progress.
    void this.#upgrade.stopNewParent(graceful)
    return this.#server.stop({ graceful })
  }

  /**
   * Calls `configure` again and replaces all kids, like `Preforker.reload`. Rejects if the options
   * are invalid, or if the new kids do not come up or fail on real traffic. Then the old kids keep
   * serving, and the reason is logged.
   */
  reload(mode: ReloadMode = {}): Promise<ReloadResult> {
    const { reloads } = this.#server
    // At once, and even if the reload fails: most logrotate configurations send SIGHUP.
    this.#server.reopenLog()
    return this.#withReloadingStatus(async () =>
      reloads.requestReloadFrom(mode, (signal, merged) => this.#reload(signal, merged)),
    )
  }

  /**
   * Like `reload`, but first merges `variables` into the environment. If the reload fails, the old
   * values return. `PREFORKD_*` and the service manager's variables are ignored.
   */
  reloadWithEnvironment(
    variables: Readonly<Record<string, string>>,
    mode: ReloadMode = {},
  ): Promise<ReloadResult> {
    const pendingVariables = { ...variables }
    this.#pendingVariables.add(pendingVariables)
    return this.reload(mode).finally(() => {
      // A reload that was canceled in the queue must not leave them to a later one.
      this.#pendingVariables.delete(pendingVariables)
    })
  }

  /** See `Preforker.promote`. */
  promote(): Promise<void> {
    return this.#server.promote()
  }

  /** Like `Preforker.rollback`. It does not call `configure`. */
  rollback(): Promise<RollbackResult> {
    const server = this.#server
    return this.#withReloadingStatus(async () => {
      const { parent } = server
      // Ending a canary fails its reload, which undoes its update.
      const restoresRelease = parent !== undefined && !isSideBySideCheck(parent.state)
      const result = await server.rollback()
      this.#applyLogLevel()
      const names = restoresRelease ? listUpdatesSince(server.readReleaseEnvironment()) : []
      if (names.length === 0) return result
      // The updates are not discarded, because they may be rotated secrets.
      const clauses = [
        result.message,
        'the variables of a later --update-env return with the next reload or upgrade',
        ...(this.#source.describeLaterStarts?.(names) ?? []),
        'to undo that, repeat --update-env with the old values',
      ]
      return { release: result.release, message: clauses.join('; ') }
    })
  }

  /** Reports RELOADING to the service manager until `change` has settled. */
  #withReloadingStatus<T>(change: () => Promise<T>): Promise<T> {
    if (this.#server.state !== 'starting') this.#notifier?.notifyReloading()
    this.#pendingReloadCount++
    const done = change()
    const onSettled = () => {
      if (--this.#pendingReloadCount === 0) this.#notifyReady()
    }
    done.then(onSettled, onSettled)
    return done
  }

  /**
   * Starts the program again from its current files, with the same arguments. The new process
   * inherits the listeners. Once it is up, this server finishes its connections and stops. Rejects
   * if the new process does not come up; then this server keeps running, and the reason is logged.
   * An upgrade waits for a reload in progress.
   */
  upgrade(): Promise<void> {
    return this.upgradeWith(undefined, false)
  }

  /** See `ServerService.upgradeWith`. @internal */
  upgradeWith(environment: UpgradeEnvironment | undefined, isForced: boolean): Promise<void> {
    const { changeQueue } = this.#server.reloads
    // If they were merged, one caller would lose its force, or the other its check of the ports.
    if (isForced !== this.#upgrade.isNextForced) {
      const reason = `a later upgrade ${isForced ? 'with' : 'without'} --force replaced this one`
      changeQueue.rejectQueued('upgrade', new UsageError(reason))
      this.#pendingUpgrade = undefined
    }
    this.#upgrade.isNextForced = isForced
    this.#pendingUpgrade = environment ?? this.#pendingUpgrade
    if (changeQueue.isPending('reload'))
      this.#server.log.info(
        { event: 'upgrade.waiting' },
        'upgrade: waiting for the reload to finish',
      )
    const perform = () => {
      const update = this.#pendingUpgrade
      this.#pendingUpgrade = undefined
      this.#warnings = [
        ...this.#warn('release.directory_replaced', enterReplacedDirectory()),
        ...this.#warn('upgrade.node_removed', update === undefined ? describeRemovedNode() : []),
        ...this.#warn(
          'config.env_overridden',
          this.#checkVariables(this.#server.options, update?.variables, 'upgrade'),
        ),
      ]
      return this.#upgrade.run(this.configFiles(), this.#pidFile, update)
    }
    return changeQueue.enqueue('upgrade', perform, { isUrgent: isForced })
  }

  /** See `ServerService.canUpgrade`. @internal */
  canUpgrade(): boolean {
    return this.#server.options.control !== undefined && this.#upgrade.refusalReason === undefined
  }

  /** What the last reload or upgrade could not apply. @internal */
  warnings(): readonly string[] {
    return this.#warnings
  }

  /** What `--daemon` prints once the server is ready, besides its address. @internal */
  get startNotice(): InstanceCountNotice | undefined {
    return this.#server.startNotice
  }

  /** Whether the server stops because its job is done, and not on request. @internal */
  get hasFinished(): boolean {
    return this.#server.hasFinished
  }

  /** See `Preforker.resize`. */
  resize(by: 1 | -1): void {
    this.#server.resize(by)
  }

  /** See `Preforker.park`. */
  park(): void {
    this.#server.park()
  }

  /** An option's source; empty if unknown. @internal */
  originOf(name: string): string {
    return this.#source.originOf?.(name) ?? ''
  }

  /** The files that the options come from. @internal */
  configFiles(): readonly string[] {
    return this.#source.files?.() ?? []
  }

  /** Undefined unless the command has started this server. @internal */
  startIdentity(): StartIdentity | undefined {
    return this.#source.start?.()
  }

  async #takePidFile(path: string): Promise<PidFile> {
    try {
      return await PidFile.acquire(path)
    } catch (error) {
      // Write it to the log file too, like other startup failures.
      if (this.#server.reporter.log.isSeparateFromStderr) {
        this.#server.log.error({ event: 'server.start_failed' }, firstLineOfError(error))
        await this.#server.stop()
      }
      throw error
    }
  }

  async #reload(signal: AbortSignal, mode: ReloadMode): Promise<void> {
    const server = this.#server
    const updates: Variables = Object.assign({}, ...this.#pendingVariables)
    const undoUpdate = updateEnvironment(updates, this.#startEnv, this.#source.command)
    this.#pendingVariables.clear()
    try {
      // First, because the configuration may read files by relative path.
      const directoryWarnings = this.#warn('release.directory_replaced', enterReplacedDirectory())
      const options = await this.#readOptions(server.fileTrust)
      // The server may have been parked or stopped while the options were being read.
      if (signal.aborted) return undoUpdate()
      if (isStopping(server.state)) throw new UsageError('the server is stopping')
      // Log these first, because they may explain a failure.
      this.#warnings = [
        ...directoryWarnings,
        ...(this.#source.warnings?.() ?? []).flatMap(({ event, message }) =>
          this.#warn(event, [message]),
        ),
        ...this.#warn('config.env_overridden', this.#checkVariables(options, updates)),
      ]
      const reloadWarnings = await server.reloads.reloadNow(options, signal, mode)
      this.#warnings = [...this.#warnings, ...reloadWarnings]
      this.#applyLogLevel()
      if (Object.keys(updates).length > 0) this.#source.onEnvironmentUpdated?.(updates)
    } catch (error) {
      undoUpdate()
      // The server has already logged failures of kids, but it does not see configuration errors.
      const isLogged =
        error instanceof KidError || error instanceof CanaryAbortedError || isStopping(server.state)
      if (!isLogged) server.reloads.reportInvalidOptions(firstLineOfError(error))
      throw error
    }
  }

  /** Returns warnings if an edit of an env file, or one of `updates`, is overridden. */
  #checkVariables(
    options: Options,
    updates: Variables = {},
    change: 'reload' | 'upgrade' = 'reload',
  ): string[] {
    const flagFiles = this.#source.envFiles?.() ?? []
    const fileVariables = readFileVariables(options, flagFiles, this.#server.fileTrust)
    return [
      ...this.#shadowedVariables.checkForShadowing(fileVariables, {
        ...this.#startEnv,
        ...updates,
      }),
      ...checkEnvOption(options, updates),
      ...(this.#source.command?.checkUpdate(updates, change) ?? []),
    ]
  }

  /** Logs the warnings, and returns them. */
  #warn(event: LogEvent, warnings: readonly string[]): readonly string[] {
    for (const warning of warnings) this.#server.log.warn({ event }, warning)
    return warnings
  }

  #applyLogLevel(): void {
    const { log, options } = this.#server
    if (options.log === undefined) log.level = options.logLevel
  }

  /** Sends READY=1 to the service manager. */
  #notifyReady(): void {
    const server = this.#server
    // A reload may end while the first start is still being retried.
    if (server.state === 'starting') return
    if (isStopping(server.state) || this.#notifier?.notifyReady(statusSummary(server)) !== false)
      return
    server.log.warn(
      { event: 'systemd.notify_failed' },
      `could not notify the service manager: sending READY=1 failed with ${this.#notifier.lastErrno}`,
    )
  }

  /**
   * Warns if kids could replace a file that the server runs or reads, or if systemd will ignore
   * this process's notifications.
   */
  #logStartupWarnings(): void {
    const { log, options } = this.server
    const program = process.argv[1] === undefined ? [] : [process.argv[1]]
    const paths = [process.execPath, installationFile, ...program, ...this.configFiles()]
    const { trustRecord, missingPaths } = this.#server.fileTrust
    const warning = writablePathsWarning(
      options,
      [...paths, ...trustRecord.paths],
      [...missingPaths],
    )
    if (warning !== undefined) log.warn({ event: 'security.path_writable' }, warning)
    const { SYSTEMD_EXEC_PID: mainPid = process.pid } = process.env
    if (this.#notifier === undefined || Number(mainPid) === process.pid) return
    log.warn(
      { event: 'systemd.notify_ignored' },
      `systemd listens to process ${mainPid} only, which has started this one: it ignores notifications from other processes, so set NotifyAccess=all, or have ExecStart= start preforkd itself`,
    )
  }
}

/** A one-line status for the service manager. */
function statusSummary(server: Server): string {
  const { kids, counters } = server.status()
  return `${kids.length} kids, ${counters.held} connections held, ${counters.accepted} accepted`
}
