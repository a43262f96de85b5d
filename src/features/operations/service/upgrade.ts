/**
 * Replaces this parent with a new one on SIGUSR2. The new parent starts from the current files on
 * disk and inherits the listeners.
 */

import { existsSync } from 'node:fs'
import { dirname } from 'node:path'
import type { Duplex } from 'node:stream'
import { firstLineOfError, UsageError } from '../../../common/errors.js'
import { countServingWorkers } from '../../../core/units/members.js'
import { hasClients } from '../../../options/listen-address.js'
import type { AppSupport, KeyedListener } from '../../../parent/loop/features.js'
import type { Server } from '../../../parent/server/server.js'
import type { UpgradeEnvironment } from '../../../parent/server/server-view.js'
import { slowStartMs } from '../../../parent/server/startup-exits.js'
import { isRunning, isStopping, outcomeOf } from '../../../parent/server/states.js'
import { formatPorts, hasClientLimits, type Port } from '../../../protocol/kid-settings.js'
import {
  resolveCommandForNode,
  resolvePreforkdCommand,
} from '../../../system/processes/preforkd-command.js'
import { readTimeScale } from '../../../system/time-scale.js'
import { requestedVariables, updatableVariables } from './environment-update.js'
import { sendLostLineCounts } from './lost-log-lines.js'
import { NewParent, type RewriteStart } from './new-parent.js'
import type { PidFile } from './pid-file.js'
import { describeSupervisorConflict, readProcess } from './supervisor.js'
import type { ClientLimitsHandover } from './system/handover-format.js'
import { isUpgrade } from './system/handover-variable.js'
import type { ServiceNotifier } from './system/notify.js'

/** Added to `readyTimeout` for a new parent, because Node.js must start first. */
const startMarginMs = 5_000

/** Added to `stopTimeout` for a new parent, because it kills its kids before it exits. */
const stopMarginMs = 5_000

/**
 * Kid numbers reserved for this parent until the new one is up, so that numbers stay unique, also
 * in the log.
 */
const reservedKidNumbers = 100

/** How often a slow upgrade checks whether another change waits behind it. */
const queuePollIntervalMs = 200

/** The features that have something to hand over. */
export interface HandoverFeatures {
  readonly admin:
    | {
        readonly handoverListeners: readonly KeyedListener[]
        stopAcceptingForHandover(): void
        onUpgradeStarted(): void
        onUpgradeFailed(reason: string): void
      }
    | undefined
  readonly messages: {
    /** Calls `ready` when the new parent is about to start its kids. Never rejects. */
    sendToNewParent(socket: Duplex, ready: () => Promise<void>): Promise<void>
  }
  readonly schedule: { readonly handoverState: object | undefined }
  readonly clientLimits?: ClientLimitsHandover
  readonly apps?: AppSupport
}

/**
 * Waiting connections need no handover: the backlog belongs to the kernel's socket, which both
 * parents share.
 */
export class Upgrade {
  /** Whether the next upgrade may drop ports, and drains one copy without a wait. */
  isNextForced = false
  readonly #server: Server
  readonly #features: HandoverFeatures
  readonly #notifier: ServiceNotifier | undefined
  readonly #env: NodeJS.ProcessEnv
  readonly #rewriteStart: RewriteStart | undefined
  /** The pid of the process that started this one; undefined if that was an upgrade. */
  readonly #starterPid = isUpgrade(process.env) ? undefined : process.ppid
  /** A new parent that is not up yet. */
  #newParent: NewParent | undefined
  /** Whether our kids have drained, because the new parent's kids cannot run alongside them. */
  #hasDrainedKids = false
  /** Whether the new parent is still waiting for their exit. */
  #isAwaitingOurKids = false

  /** `env` is this parent's original environment. */
  constructor(
    server: Server,
    features: HandoverFeatures,
    notify: ServiceNotifier | undefined,
    env: NodeJS.ProcessEnv,
    rewriteStart?: RewriteStart,
  ) {
    this.#server = server
    this.#features = features
    this.#notifier = notify
    this.#env = env
    this.#rewriteStart = rewriteStart
  }

  /** Why this process must not be upgraded; undefined if it may be. */
  get refusalReason(): string | undefined {
    const { pid, ppid } = process
    const { upgrade } = this.#server.options
    if (pid === 1) {
      return 'no upgrade as process 1: its exit would stop the container; replace the container instead'
    }
    if (upgrade === 'on') return undefined
    if (upgrade === 'off') return 'no upgrade: the option upgrade is off'
    // If the ppid has changed, this process was adopted by one that does not supervise it.
    const starterPid = ppid === this.#starterPid ? ppid : undefined
    const conflict = describeSupervisorConflict({ pid, starterPid, env: this.#env, readProcess })
    return conflict && `no upgrade: ${conflict}`
  }

  /**
   * Starts a new parent and resolves when it is up and this one has begun to drain. Rejects if the
   * new parent does not come up; then this one keeps running, and the reason is logged. `files` are
   * the files that the options come from. `update` is for the new parent only.
   */
  async run(
    files: readonly string[],
    pidFile: PidFile | undefined,
    update?: UpgradeEnvironment,
  ): Promise<void> {
    const server = this.#server
    const isForced = this.isNextForced
    this.isNextForced = false
    // The server may have stopped while the upgrade waited for a reload.
    if (outcomeOf('upgrade', server.state) === 'refuse')
      throw new UsageError('the server is stopping')
    const { refusalReason } = this
    if (refusalReason !== undefined) {
      server.log.error({ event: 'upgrade.refused' }, refusalReason)
      this.#features.admin?.onUpgradeFailed(refusalReason)
      throw new UsageError(refusalReason)
    }
    this.#features.admin?.onUpgradeStarted()
    server.parent?.dispatch({ type: 'upgrading', on: true })
    try {
      await this.#handOverToNewParent(files, pidFile, update, isForced)
    } catch (error) {
      pidFile?.restoreAfterFailedUpgrade()
      const suffix = isStopping(server.state) ? '' : '; this parent keeps serving'
      server.log.error(
        { event: 'upgrade.failed' },
        `upgrade failed: ${firstLineOfError(error)}${suffix}`,
      )
      this.#features.admin?.onUpgradeFailed(firstLineOfError(error))
      // A queued reload or rollback starts kids itself, unless it is refused.
      if (this.#hasDrainedKids) {
        this.#hasDrainedKids = false
        server.reloads.changeQueue.runAfterQueuedReloads(() => this.#restartDrainedKids())
      }
      throw error
    } finally {
      server.parent?.dispatch({ type: 'upgrading', on: false })
      this.#newParent = undefined
      this.#isAwaitingOurKids = false
    }
  }

  #restartDrainedKids(): void {
    const { reloads, parent, state } = this.#server
    if (parent?.state.phase !== 'parked' || isStopping(state)) return
    // Leave the restart to an upgrade that follows: queued behind it, it would displace it.
    if (reloads.changeQueue.isUpgradeNext) this.#hasDrainedKids = true
    else void reloads.restartKids().catch(() => {})
  }

  async #handOverToNewParent(
    files: readonly string[],
    pidFile: PidFile | undefined,
    update: UpgradeEnvironment | undefined,
    isForced: boolean,
  ): Promise<void> {
    const server = this.#server
    // The new parent would search for a configuration file again, and might start without one.
    const missingFile = files.find((file) => !existsSync(file))
    if (missingFile !== undefined)
      throw new UsageError(`${missingFile} was removed after the server started`)
    const command =
      update === undefined ? resolvePreforkdCommand() : resolveCommandForNode(update.node)
    // The script itself may have been given without its extension.
    if (!existsSync(dirname(command.scriptPath))) {
      const hint = update ? '' : '; if it belonged to a removed Node.js, add --update-env'
      throw new UsageError(`${command.scriptPath} was removed after the server started${hint}`)
    }
    server.log.info({ event: 'upgrade.started' }, 'upgrade: starting a new parent')
    await server.prepareUpgrade()
    if (isStopping(server.state)) throw new Error('this server was stopped in the meantime')
    pidFile?.renameForUpgrade()
    const { nextKid = 1 } = server.parent?.state.numbers ?? {}
    // These two variables name this process. Without them the new parent takes over the watchdog,
    // as it should. The service manager learns the new pid before the first ping.
    const env = {
      ...this.#env,
      ...requestedVariables(),
      ...updatableVariables(update?.variables ?? {}),
      WATCHDOG_PID: undefined,
      SYSTEMD_EXEC_PID: undefined,
    }
    const { reloadStep, leaveTimeout } = server.options
    const isInPlace = reloadStep === 0 && isRunning(server.state)
    // If our workers exit first, waiting for as many new ones would only hold up the clients.
    const workers = isInPlace ? 0 : this.#countWorkers()
    const firstKid = nextKid + reservedKidNumbers
    const { admin, messages, schedule, clientLimits, apps } = this.#features
    const ports = apps?.ports.beforeChange(isForced) ?? []
    const listeners = [...server.openListeners, ...(admin?.handoverListeners ?? [])]
    const state = {
      firstKid,
      workers,
      fileTrust: server.fileTrust.trustRecord,
      schedule: schedule.handoverState,
      clientLimits: hasClientLimits(server.options) ? clientLimits : undefined,
      oldKids: { ports, areServing: !isInPlace && isRunning(server.state) },
    }
    const newParent = new NewParent(command, listeners, env, state, this.#rewriteStart)
    this.#newParent = newParent
    const { readyTimeout } = server.parent?.state.settings ?? server.options
    void messages.sendToNewParent(newParent.socket, async () => {
      if (!isInPlace || isStopping(server.state)) return
      if (isForced) server.parent?.dispatch({ type: 'skipPredrain' })
      await this.#drainKids()
    })
    // One copy has `leaveTimeout` for its wait, and again for its drain.
    const exitTimeoutMs = isInPlace ? 2 * leaveTimeout : 0
    await this.#waitUntilUp(newParent, readyTimeout + startMarginMs + exitTimeoutMs, ports)
    if (isStopping(server.state)) {
      await this.stopNewParent(true)
      throw new Error('this server was stopped in the meantime')
    }
    server.log.info(
      { event: 'upgrade.completed', heir: newParent.pid },
      `upgrade: the new parent is up, pid ${newParent.pid}`,
    )
    this.#notifier?.notifyMainPid(newParent.pid)
    admin?.stopAcceptingForHandover()
    sendLostLineCounts(server, (line) => newParent.send(line))
    newParent.onStopRequest((graceful) => void server.stop({ graceful }).catch(() => {}))
    const disconnect = () => newParent.disconnect()
    server.handOverListeners().then(disconnect, disconnect)
  }

  /** As in a reload, a later change ends a slow start that no timeout would end. */
  async #waitUntilUp(
    newParent: NewParent,
    timeoutMs: number,
    ports: readonly Port[],
  ): Promise<void> {
    const { changeQueue } = this.#server.reloads
    const displaceableAfterMs = Number.isFinite(timeoutMs) ? Infinity : slowStartMs
    let startedAt = performance.now()
    let isDisplaced = false
    const warn = () => this.#warnAboutSlowStart(ports)
    const warningTimer = setTimeout(warn, slowStartMs * readTimeScale()).unref()
    const queuePoll = setInterval(() => {
      // The app's start begins only when our kids have exited.
      if (this.#isAwaitingOurKids) {
        startedAt = performance.now()
        warningTimer.refresh()
      }
      const isDisplaceable = performance.now() - startedAt > displaceableAfterMs
      isDisplaced ||= changeQueue.hasQueuedChange && isDisplaceable
      if (isDisplaced) void this.stopNewParent(true)
    }, queuePollIntervalMs).unref()
    try {
      await newParent.waitUntilUp(timeoutMs)
    } catch (error) {
      // A stop ends the new parent too, and the caller reports that stop.
      if (!isDisplaced && !isStopping(this.#server.state)) throw error
    } finally {
      clearInterval(queuePoll)
      clearTimeout(warningTimer)
    }
    if (!isDisplaced) return
    // It may have come up just before the signal reached it.
    await this.stopNewParent(true)
    throw new Error('the new parent was still starting when another change displaced it')
  }

  /** The new parent logs the details, but the command that waits is connected to this one. */
  #warnAboutSlowStart(ports: readonly Port[]): void {
    const { options, log, reporter } = this.#server
    const awaitsListen = options.serves.kind === 'app' && hasClients(options)
    const portsHint =
      ports.length > 0 ? ` on ${formatPorts(ports)}; to drop a port on purpose, use --force` : ''
    const hint = awaitsListen ? `, because it waits for the app to listen${portsHint}` : ''
    const message = `upgrade: the new parent is not up yet${hint}`
    log.warn({ event: 'upgrade.start_slow' }, message)
    reporter.emit('slowStart', { kid: undefined, message })
  }

  /** How many workers of our unit listen; 0 if the app does not fork. */
  #countWorkers(): number {
    const state = this.#server.parent?.state
    if (state === undefined) return 0
    const upKids = [...state.kids.values()].filter(({ stage }) => stage === 'up')
    return countServingWorkers(state, upKids)
  }

  /** Called when the new parent is about to start kids that cannot run alongside ours. */
  async #drainKids(): Promise<void> {
    const server = this.#server
    this.#hasDrainedKids = true
    server.log.info(
      { event: 'upgrade.draining_old_kids' },
      'upgrade: the old kids must exit before the new ones start, so that they never overlap',
    )
    this.#isAwaitingOurKids = true
    await server.parkAndWait()
    this.#isAwaitingOurKids = false
  }

  /**
   * Stops a new parent that is not up yet, gracefully or immediately. Resolves when it has exited.
   */
  async stopNewParent(graceful: boolean): Promise<void> {
    await this.#newParent?.stop(graceful ? this.#server.options.stopTimeout + stopMarginMs : 0)
  }

  /**
   * Called when the server has stopped. Resolves when any new parent that is not up yet has exited.
   */
  async close(): Promise<void> {
    await this.#newParent?.ensureExited()
  }
}
