/** Replaces this parent by a new one, on USR2. The new parent is started from the files on disk now and inherits the listeners. */

import { existsSync } from 'node:fs'
import { reasonOf, UsageError } from '../../errors.js'
import { isRestorable } from '../../parent/loop/releases.js'
import type { Preforker } from '../../parent/server/preforker.js'
import { Heir } from './heir.js'
import type { PidFile } from './pid-file.js'
import { lookAt, whoAwaits } from './supervisor.js'
import type { Notify } from './system/notify.js'

/** How long, in milliseconds, a new parent may take beyond readyTimeout, because Node.js must start first. */
const startOfHeir = 5_000

/** How long, in milliseconds, a new parent may take to end beyond stopTimeout, because it kills its kids first. */
const endOfHeir = 5_000

/** How many kids this parent may still start until the new one is up. Their numbers must differ, also in the log. */
const kidsMeanwhile = 100

/** Connections that wait need no hand-over: their queue belongs to the socket in the kernel, which both parents have. */
export class Upgrade {
  readonly #server: Preforker
  readonly #notify: Notify | undefined
  readonly #env: NodeJS.ProcessEnv
  /** The process that has started this one; none if that was an upgrade. */
  readonly #startedBy = process.env.PREFORKD_BEQUEST === undefined ? process.ppid : undefined
  /** A new parent that is not up yet. */
  #heir: Heir | undefined
  /** Our kids have left, because those of the new parent cannot run beside them. */
  #hasVacated = false

  /** `env` is the environment that this parent was started with. */
  constructor(server: Preforker, notify: Notify | undefined, env: NodeJS.ProcessEnv) {
    this.#server = server
    this.#notify = notify
    this.#env = env
  }

  /** Why this process must not be replaced by another one; undefined if it may be. */
  get refusal(): string | undefined {
    const { pid, ppid } = process
    const { upgrade } = this.#server.options
    if (pid === 1) {
      return 'no upgrade as process 1: its exit would stop the container; replace the container instead'
    }
    if (upgrade === 'on') return undefined
    if (upgrade === 'off') return 'no upgrade: the option upgrade is off'
    // An orphan has been adopted by a process that does not know it.
    const startedBy = ppid === this.#startedBy ? ppid : undefined
    const why = whoAwaits({ pid, startedBy, env: this.#env, lookAt })
    return why && `no upgrade: ${why}`
  }

  /**
   * Starts a new parent and settles when it is up. Then this one has begun to finish its connections. Rejects if the new one
   * does not come up. Then this one goes on, and the log says why. The options come from `files`.
   */
  async run(files: readonly string[], pidFile: PidFile | undefined): Promise<void> {
    const server = this.#server
    // The upgrade may have waited for a reload.
    if (server.isEnding) throw new UsageError('the server is stopping')
    const { refusal } = this
    if (refusal !== undefined) {
      server.log.error(refusal)
      throw new UsageError(refusal)
    }
    try {
      await this.#handOver(files, pidFile)
    } catch (error) {
      pidFile?.takeBack()
      const then = server.isEnding ? '' : '; this parent keeps serving'
      server.log.error(`upgrade failed: ${reasonOf(error)}${then}`)
      if (this.#hasVacated && !server.isEnding) void this.#restartKids().catch(() => {})
      throw error
    } finally {
      this.#heir = undefined
      this.#hasVacated = false
    }
  }

  /** Starts kids again after a failed upgrade. If they do not come up, the log says why. */
  #restartKids(): Promise<void> {
    const server = this.#server
    const { parent, reloads } = server
    const release = parent?.releases.of(parent.state.generations.current)
    // A reload would follow the symlink to the release that has just failed.
    if (release === undefined || !isRestorable(release) || reloads.changes.isAsked('reload')) {
      return server.reload()
    }
    return reloads.changes.ask('rollback', (signal) => reloads.restore(release, signal))
  }

  async #handOver(files: readonly string[], pidFile: PidFile | undefined): Promise<void> {
    const server = this.#server
    // The new parent would look for a configuration file anew, and perhaps find none and start without.
    const gone = files.find((file) => !existsSync(file))
    if (gone !== undefined) throw new UsageError(`${gone} was removed after the server started`)
    server.log.info('upgrade: starting a new parent')
    await Promise.all(server.life.prepare('upgrade'))
    pidFile?.handOver()
    const { nextKid = 1 } = server.parent?.state.numbers ?? {}
    // These two mean this process. Without them, the new parent takes over the watchdog, as it should. The service manager
    // hears of it before it speaks.
    const env = { ...this.#env, WATCHDOG_PID: undefined, SYSTEMD_EXEC_PID: undefined }
    const heir = new Heir(server.toHandOver, env, nextKid + kidsMeanwhile)
    this.#heir = heir
    const { readyTimeout } = server.parent?.state.settings ?? server.options
    const { reloadStep, leaveTimeout } = server.options
    const isInPlace = reloadStep === 0 && server.doing === 'running'
    const vacated = () => this.#vacate(isInPlace)
    if (!server.leave(heir.socket, vacated)) await vacated()
    await heir.up(readyTimeout + startOfHeir + (isInPlace ? leaveTimeout : 0))
    if (server.isEnding) {
      await this.end(true)
      throw new Error('this server was stopped in the meantime')
    }
    server.log.info({ heir: heir.pid }, `upgrade: the new parent is up, pid ${heir.pid}`)
    this.#notify?.mainPid(heir.pid)
    void server.handOver().catch(() => {})
  }

  /** The new parent is about to start its kids. If `isInPlace`, none of them may run beside ours. */
  async #vacate(isInPlace: boolean): Promise<void> {
    const server = this.#server
    if (!isInPlace || server.isEnding) return
    this.#hasVacated = true
    server.log.info(
      'upgrade: draining the old kids before the new ones start, because reloadStep is 0',
    )
    await server.vacate()
  }

  /** Ends a new parent that is not up yet, gracefully or at once. Settles when it has ended. */
  async end(graceful: boolean): Promise<void> {
    await this.#heir?.end(graceful ? this.#server.options.stopTimeout + endOfHeir : 0)
  }

  /** The server has stopped. Settles when no new parent is left that is not up. */
  async close(): Promise<void> {
    await this.#heir?.leave()
  }
}
