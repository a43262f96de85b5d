/** A server as a service: signals, a configuration that is read again, upgrades, pid file, service manager; for the command and for programs that embed preforkd. */

import { fileURLToPath } from 'node:url'
import { KidError, reasonOf, UsageError } from '../../errors.js'
import { parseOptions } from '../../options/parse.js'
import { type Options, type PreforkerOptions, unchangeable } from '../../options/registry.js'
import { Preforker } from '../../parent/server/preforker.js'
import { type ReloadMode, validateReloadMode } from '../../parent/server/reload-mode.js'
import { CanaryAbortedError, type RollbackResult } from '../../parent/server/reloads.js'
import { titleOf } from '../../protocol/kid-settings.js'
import { usableCores } from '../../system/processes/control-groups.js'
import { forbidDump, yieldWhenWoken } from '../../system/processes/process.js'
import { kidsPlacesWarning } from './kids-places.js'
import { reapOrphans } from './orphans.js'
import { PidFile } from './pid-file.js'
import { handleSignals } from './signals.js'
import { endsByUsr2 } from './supervisor.js'
import { Notify } from './system/notify.js'
import { Upgrade } from './upgrade.js'

/** One of our files, which stands for all of them. */
const ourFile = fileURLToPath(import.meta.url)

/** What `createService` takes. */
export interface ServiceSource {
  /** Returns the options. Called at the start and at each reload. If it throws, the start or that reload fails. */
  readonly configure: () => PreforkerOptions | Promise<PreforkerOptions>
  /** Returns the files that the options come from. They are watched, and a warning says if kids could change them. */
  readonly files?: () => readonly string[]
  /**
   * Whether to reload when one of `files` changes, or a file that kids have loaded; or the paths of others that count too. The
   * option `watch` counts before this. For development. Default: false.
   */
  readonly watch?: boolean | string | readonly string[]
  /** Says where an option comes from, such as `flag`: shown by `preforkd ctl options`. */
  readonly originOf?: (name: string) => string
  /** The environment for the new parent of an upgrade. Default: the environment of this process at this moment. */
  readonly env?: NodeJS.ProcessEnv
}

/** Reads the options, at the start and at each reload. */
type Read = () => Promise<Options>
/** What else a service knows of its options. */
type Surroundings = Omit<ServiceSource, 'configure' | 'watch'>

/**
 * Calls `configure` and creates a service. It opens and spawns nothing until `run`. A process can have one service, because
 * the service handles the signals of the process and sets its title. Rejects with UsageError if an option is wrong, and with
 * whatever `configure` throws.
 */
export function createService(source: ServiceSource): Promise<Service> {
  const { watch } = source
  const added = watch === undefined ? {} : { watch }
  const read = async () => parseOptions({ ...added, ...(await source.configure()) }, usableCores())
  return serviceOf(read, source)
}

/** The same for options that `read` returns complete and checked. @internal */
export async function serviceOf(read: Read, source: Surroundings): Promise<Service> {
  const env = source.env ?? { ...process.env }
  return new Service(new Preforker(await read()), read, source, env)
}

/** A server that does what the command `preforkd` does: it handles signals, reloads, upgrades and keeps a pid file. */
export class Service {
  /** The server, with its events, its status and its log. */
  readonly server: Preforker
  readonly #read: Read
  readonly #source: Surroundings
  /** Undefined if there is no service manager to tell. */
  readonly #notify: Notify | undefined
  readonly #upgrade: Upgrade
  #pidFile: PidFile | undefined
  /** How many callers of `reload` have no answer yet. */
  #reloading = 0

  /** Use `createService`. */
  constructor(server: Preforker, read: Read, source: Surroundings, env: NodeJS.ProcessEnv) {
    this.server = server
    server.service = this
    this.#read = read
    this.#source = source
    const { NOTIFY_SOCKET, WATCHDOG_USEC } = process.env
    this.#notify = Notify.fromEnvironment(process.env, process.pid, (text) => server.log.warn(text))
    this.#upgrade = new Upgrade(server, this.#notify, { NOTIFY_SOCKET, WATCHDOG_USEC, ...env })
    // systemd would give up on a reload that takes minutes.
    server.on('canary', ({ durationMs }) => {
      if (durationMs > 0) this.#sayReady()
    })
  }

  /**
   * Starts the server and settles when it has stopped. The event `ready` of `server` tells when it is up. Call it once.
   * Rejects as `Preforker.start` does, and with UsageError if another server has the pid file. Then nothing is left running.
   */
  async run(): Promise<void> {
    const { server } = this
    const { pidFile, user, scheduling, name } = server.options
    process.title = `${titleOf(name)}: parent`
    if (user !== undefined) forbidDump()
    if (scheduling === 'batch') yieldWhenWoken()
    // Install the handlers before the pid file is written. Otherwise the first signal could end the process.
    const leaveSignals = handleSignals(server, this, {
      isAwaited: () => this.#upgrade.refusal !== undefined,
      endsByUsr2: server.options.upgrade !== 'on' && endsByUsr2(),
    })
    const leaveOrphans = reapOrphans(server.log)
    try {
      this.#pidFile = pidFile === undefined ? undefined : await this.#takePidFile(pidFile)
      if (server.isEnding) return
      await server.start()
      this.#warn()
      this.#sayReady()
      this.#notify?.keepTelling(() => summaryOf(server))
      await server.closed
    } finally {
      leaveOrphans()
      this.#notify?.close()
      await this.#upgrade.close()
      this.#pidFile?.remove()
      leaveSignals()
    }
  }

  /** As `Preforker.stop`. If an upgrade is under way, its new parent stops too. */
  stop({ graceful = true }: { graceful?: boolean } = {}): Promise<void> {
    this.#notify?.stopping()
    // A stop also means the new parent of an upgrade.
    void this.#upgrade.end(graceful)
    return this.server.stop({ graceful })
  }

  /**
   * Calls `configure` again and replaces all kids, as `Preforker.reload` does. Rejects if the options are wrong or the new
   * kids do not come up or fail on real traffic. Then the old kids go on, and the log says why.
   */
  reload(mode: ReloadMode = {}): Promise<void> {
    const { changes } = this.server.reloads
    return this.#whileReloading(async () => {
      validateReloadMode(mode)
      await changes.ask('reload', (signal) => this.#reload(signal, mode))
    })
  }

  /** As `Preforker.promote`. */
  promote(): Promise<void> {
    return this.server.promote()
  }

  /** As `Preforker.rollback`. It does not call `configure`. */
  rollback(): Promise<RollbackResult> {
    const { server } = this
    return this.#whileReloading(async () => {
      const before = server.options
      const result = await server.rollback()
      this.#adopt(before, server.options)
      return result
    })
  }

  /** Tells the service manager that the server reloads, until `change` has settled. */
  #whileReloading<T>(change: () => Promise<T>): Promise<T> {
    this.#notify?.reloading()
    this.#reloading++
    const done = change()
    const answer = () => {
      if (--this.#reloading === 0) this.#sayReady()
    }
    done.then(answer, answer)
    return done
  }

  /**
   * Starts the program again, as it is on disk now, with the same arguments. The new process inherits the listeners. When it
   * is up, this server finishes its connections and stops. Rejects if the new process does not come up. Then this server goes
   * on, and the log says why. If a reload is under way, the upgrade waits for its end.
   */
  upgrade(): Promise<void> {
    const { changes } = this.server.reloads
    if (changes.isAsked('reload')) this.server.log.info('upgrade: waiting for the reload to finish')
    return changes.ask('upgrade', () => this.#upgrade.run(this.files(), this.#pidFile))
  }

  /** As `Preforker.resize`. */
  resize(by: 1 | -1): void {
    this.server.resize(by)
  }

  /** As `Preforker.park`. */
  park(): void {
    this.server.park()
  }

  /** Where an option comes from, if the source tells. @internal */
  originOf(name: string): string {
    return this.#source.originOf?.(name) ?? ''
  }

  /** The files that the options come from. @internal */
  files(): readonly string[] {
    return this.#source.files?.() ?? []
  }

  async #takePidFile(path: string): Promise<PidFile> {
    try {
      return await PidFile.take(path)
    } catch (error) {
      // As for other failures at the start.
      if (this.server.announcer.log.isElsewhere) {
        this.server.log.error(reasonOf(error))
        await this.server.stop()
      }
      throw error
    }
  }

  async #reload(signal: AbortSignal, mode: ReloadMode): Promise<void> {
    const { server } = this
    const before = server.options
    try {
      const options = await this.#read()
      // Reading the options takes a moment. The server may have been parked or told to stop meanwhile.
      if (signal.aborted) return
      if (server.isEnding) throw new UsageError('the server is stopping')
      await server.reloads.make(options, signal, mode)
      this.#adopt(before, server.options)
    } catch (error) {
      // If kids did not come up, the server has already logged it. But it does not know errors of the configuration.
      const isSaid =
        error instanceof KidError || error instanceof CanaryAbortedError || server.isEnding
      if (!isSaid) server.reloads.refuse(reasonOf(error))
      throw error
    }
  }

  /** Applies the new options that concern this process. */
  #adopt(before: Options, after: Options): void {
    const { log } = this.server
    const changed = unchangeable('restart', before, after).map(({ name }) => name)
    if (changed.length > 0) {
      log.warn(`a reload does not change ${changed.join(', ')}: that requires a restart`)
    }
    if (after.log === undefined) log.level = after.logLevel
  }

  /** Tells the service manager that the server is ready. */
  #sayReady(): void {
    const { server } = this
    if (server.isEnding || this.#notify?.ready(summaryOf(server)) !== false) return
    server.log.warn(`the service manager was not told: ${this.#notify.lastFailure}`)
  }

  /** Warns if kids could replace a file that the server runs or reads, and if the service manager will not hear the server. */
  #warn(): void {
    const { log, options } = this.server
    const program = process.argv[1] === undefined ? [] : [process.argv[1]]
    const paths = [process.execPath, ourFile, ...program, ...this.files()]
    const warning = kidsPlacesWarning(options, paths)
    if (warning !== undefined) log.warn(warning)
    const { SYSTEMD_EXEC_PID: mainPid = process.pid } = process.env
    if (this.#notify === undefined || Number(mainPid) === process.pid) return
    log.warn(
      `systemd listens to process ${mainPid} only, which has started this one: set NotifyAccess=all, or have ExecStart= start preforkd itself`,
    )
  }
}

/** The state of a server in one line. */
function summaryOf(server: Preforker): string {
  const { kids, counters } = server.status()
  return `${kids.length} kids, ${counters.held} connections held, ${counters.accepted} accepted`
}
