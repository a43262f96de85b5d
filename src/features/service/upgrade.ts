/**
 * Replaces this parent with a new one on SIGUSR2. The new parent starts from the current files on
 * disk and inherits the listeners.
 */

import { existsSync } from 'node:fs'
import { reasonOf, UsageError } from '../../errors.js'
import { isRestorable } from '../../parent/loop/releases.js'
import type { Preforker } from '../../parent/server/preforker.js'
import { Heir } from './heir.js'
import type { PidFile } from './pid-file.js'
import { lookAt, whoAwaits } from './supervisor.js'
import type { Notify } from './system/notify.js'

/** Added to `readyTimeout` for a new parent, because Node.js must start first. */
const startOfHeir = 5_000

/** Added to `stopTimeout` for a new parent, because it kills its kids before it exits. */
const endOfHeir = 5_000

/**
 * Kid numbers reserved for this parent until the new one is up, so that numbers stay unique, also
 * in the log.
 */
const kidsMeanwhile = 100

/**
 * Waiting connections need no handover: the backlog belongs to the kernel's socket, which both
 * parents share.
 */
export class Upgrade {
  readonly #server: Preforker
  readonly #notify: Notify | undefined
  readonly #env: NodeJS.ProcessEnv
  /** The pid of the process that started this one; undefined if that was an upgrade. */
  readonly #startedBy = process.env.PREFORKD_BEQUEST === undefined ? process.ppid : undefined
  /** A new parent that is not up yet. */
  #heir: Heir | undefined
  /** Whether our kids have drained, because the new parent's kids cannot run alongside them. */
  #hasVacated = false

  /** `env` is this parent's original environment. */
  constructor(server: Preforker, notify: Notify | undefined, env: NodeJS.ProcessEnv) {
    this.#server = server
    this.#notify = notify
    this.#env = env
  }

  /** Why this process must not be upgraded; undefined if it may be. */
  get refusal(): string | undefined {
    const { pid, ppid } = process
    const { upgrade } = this.#server.options
    if (pid === 1) {
      return 'no upgrade as process 1: its exit would stop the container; replace the container instead'
    }
    if (upgrade === 'on') return undefined
    if (upgrade === 'off') return 'no upgrade: the option upgrade is off'
    // If the ppid has changed, this process was adopted by one that does not supervise it.
    const startedBy = ppid === this.#startedBy ? ppid : undefined
    const why = whoAwaits({ pid, startedBy, env: this.#env, lookAt })
    return why && `no upgrade: ${why}`
  }

  /**
   * Starts a new parent and resolves when it is up and this one has begun to drain. Rejects if the
   * new parent does not come up; then this one keeps running, and the reason is logged. `files` are
   * the files that the options come from.
   */
  async run(files: readonly string[], pidFile: PidFile | undefined): Promise<void> {
    const server = this.#server
    // The server may have stopped while the upgrade waited for a reload.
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

  /** Starts kids again after a failed upgrade. If they do not come up, the reason is logged. */
  #restartKids(): Promise<void> {
    const server = this.#server
    const { parent, reloads } = server
    const release = parent?.releases.of(parent.state.generations.current)
    // Restore the current release if possible, because a reload would follow the symlink to the one
    // that just failed.
    if (release === undefined || !isRestorable(release) || reloads.changes.isAsked('reload')) {
      return server.reload()
    }
    return reloads.changes.ask('rollback', (signal) => reloads.restore(release, signal))
  }

  async #handOver(files: readonly string[], pidFile: PidFile | undefined): Promise<void> {
    const server = this.#server
    // The new parent would search for a configuration file again, and might start without one.
    const gone = files.find((file) => !existsSync(file))
    if (gone !== undefined) throw new UsageError(`${gone} was removed after the server started`)
    server.log.info('upgrade: starting a new parent')
    await Promise.all(server.life.prepare('upgrade'))
    pidFile?.handOver()
    const { nextKid = 1 } = server.parent?.state.numbers ?? {}
    // These two variables name this process. Without them the new parent takes over the watchdog,
    // as it should. The service manager learns the new pid before the first ping.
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

  /**
   * Called when the new parent is about to start its kids. If `isInPlace`, ours must exit first.
   */
  async #vacate(isInPlace: boolean): Promise<void> {
    const server = this.#server
    if (!isInPlace || server.isEnding) return
    this.#hasVacated = true
    server.log.info(
      'upgrade: draining the old kids before the new ones start, because reloadStep is 0',
    )
    await server.vacate()
  }

  /**
   * Stops a new parent that is not up yet, gracefully or immediately. Resolves when it has exited.
   */
  async end(graceful: boolean): Promise<void> {
    await this.#heir?.end(graceful ? this.#server.options.stopTimeout + endOfHeir : 0)
  }

  /**
   * Called when the server has stopped. Resolves when any new parent that is not up yet has exited.
   */
  async close(): Promise<void> {
    await this.#heir?.leave()
  }
}
