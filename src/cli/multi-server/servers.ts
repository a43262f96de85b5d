/**
 * Runs several servers, one process each, until all have exited. Opens no client sockets and loads
 * no handlers.
 */

import { EventEmitter } from 'node:events'
import { exitCodes, firstLineOfError } from '../../common/errors.js'
import { openLog } from '../../features/monitoring/logs/in-parent.js'
import { logUncaughtHookErrors } from '../../features/operations/service/hooks.js'
import { reapOrphans } from '../../features/operations/service/orphans.js'
import { isTerminalHangup } from '../../features/operations/service/signal-actions.js'
import { takeBufferedSignals } from '../../features/operations/service/signals.js'
import { isRestartedBySigusr2 } from '../../features/operations/service/supervisor.js'
import { ServiceNotifier } from '../../features/operations/service/system/notify.js'
import { TerminalWatcher } from '../../features/operations/service/terminal.js'
import type { Log, LogOptions } from '../../parent/reporting/log.js'
import { withPathLock } from '../../system/sockets/socket-file.js'
import { waitForStoppingServers, withoutRunningServers } from './already-running.js'
import { openListControl } from './list-control.js'
import { type ListSource, ServerList } from './server-list.js'
import type { ServerProcess } from './server-process.js'

/** Signals that stop all servers. */
const stopSignals = ['SIGTERM', 'SIGINT', 'SIGQUIT'] as const
/** Signals that are only forwarded to each server. */
const forwardedSignals = ['SIGUSR1', 'SIGUSR2', 'SIGTTIN', 'SIGTTOU', 'SIGWINCH'] as const

export type StartedServer = Pick<ServerProcess, 'name' | 'state' | 'lastExitCode'>

/** How to run a list. */
export interface ListRunOptions extends ListSource {
  /** Starts only this server. The others count as stopped. */
  readonly onlyServerName?: string | undefined
  /** Further options for the supervisor's own log. */
  readonly logOptions?: Partial<LogOptions> | undefined
  /** Called once, when each server has come up or failed. Not called if none is started. */
  readonly onStarted?: ((servers: readonly StartedServer[]) => void) | undefined
  /** Called once, if the first server comes up only after `onStarted`. */
  readonly onLateStart?: (() => void) | undefined
}

/**
 * Runs the servers of a list, except those that are running already. Resolves when no server is
 * left, to 0 if all were stopped, or else to the exit code of the first failed server.
 */
export async function runServers(run: ListRunOptions): Promise<number> {
  const wantedNames = run.onlyServerName === undefined ? run.serverNames : [run.onlyServerName]
  await waitForStoppingServers(run, wantedNames)
  // The lock orders two simultaneous starts, so that the second finds the socket of the first.
  const started = await withPathLock(run.file, async () => {
    const names = await withoutRunningServers(run, wantedNames)
    return names.length === 0 ? undefined : startSupervisor(run, names)
  })
  return started?.exited ?? exitCodes.stopped
}

/** Resolves when the servers have been spawned. `exited` resolves to the exit code. */
async function startSupervisor(run: ListRunOptions, names: readonly string[]) {
  process.title = `preforkd: ${run.serverNames.length} servers`
  const log = openLog({ logLevel: 'info', ...run.logOptions })
  const { logger } = log
  logUncaughtHookErrors(logger)
  const notifier = ServiceNotifier.fromEnvironment(process.env, process.pid, (text) =>
    logger.warn({ event: 'systemd.notify_unsupported' }, text),
  )
  notifier?.startWatchdog()
  const changes = new EventEmitter()
  // Deferred, so that it runs after all servers of one change have been started.
  const list = new ServerList(run, logger, () => void setImmediate(() => changes.emit('change')))
  const closeControl = await openListControl(list, log)
  const stopReaping = reapOrphans(logger)
  const startedServers = names.map((name) => list.get(name))
  let isReady = false
  let hasAnyBeenUp = false

  const reportStart = () => {
    const namesByState = (isUp: boolean) =>
      startedServers.filter(({ state }) => (state === 'up') === isUp).map(({ name }) => name)
    const notUp = namesByState(false)
    const suffix = notUp.length === 0 ? '' : `; not up: ${notUp.join(', ')}`
    logger.info(
      { event: 'supervisor.ready' },
      `up: ${namesByState(true).join(', ') || 'none'}${suffix}`,
    )
    notifier?.notifyReady()
    run.onStarted?.(startedServers)
  }
  const allEnded = new Promise<void>((resolve) => {
    changes.on('change', () => {
      const { servers } = list
      notifier?.notifyStatus(servers.map(({ name, state }) => `${name}: ${state}`).join(', '))
      if (!hasAnyBeenUp && servers.some(({ state }) => state === 'up')) {
        hasAnyBeenUp = true
        if (isReady) run.onLateStart?.()
      }
      // A server that fails to start must not delay readiness for the others.
      if (!isReady && !list.isStopping && servers.every(({ hasStartResult }) => hasStartResult)) {
        isReady = true
        reportStart()
      }
      if (!servers.every(({ state }) => state === 'ended' || state === 'failed')) return
      list.isStopping = true
      resolve()
    })
  })
  const finish = async () => {
    stopReaping()
    notifier?.close()
    await closeControl()
    await log.close()
    return (
      list.servers.find(({ lastExitCode }) => lastExitCode !== exitCodes.stopped)?.lastExitCode ??
      exitCodes.stopped
    )
  }

  handleSignals(list, log, notifier)
  for (const server of startedServers) server.start()
  // Replay the signals that arrived while the configuration file was loading.
  for (const signal of takeBufferedSignals()) process.emit(signal, signal)
  return { exited: allEnded.then(finish) }
}

function handleSignals(list: ServerList, log: Log, notifier: ServiceNotifier | undefined): void {
  const stopAll = (signal: NodeJS.Signals) => {
    notifier?.notifyStopping()
    list.stopAll(signal)
  }
  const reloadAll = async () => {
    notifier?.notifyReloading()
    log.reopen()
    try {
      await list.reloadAll()
    } catch (error) {
      if (!list.isStopping)
        log.logger.error(
          { event: 'supervisor.reload_refused' },
          `no reload: ${firstLineOfError(error)}`,
        )
    }
    // Each server logs the result of its own reload.
    if (!list.isStopping) notifier?.notifyReady()
  }
  const restartSignal = isRestartedBySigusr2() ? 'SIGUSR2' : undefined
  for (const signal of stopSignals) process.on(signal, () => stopAll(signal))
  for (const signal of forwardedSignals) {
    process.on(signal, () => {
      if (signal === 'SIGUSR1') log.reopen()
      if (signal === restartSignal) stopAll('SIGTERM')
      else for (const server of list.servers) server.signal(signal)
    })
  }
  const onSighup = () => {
    // The servers see the terminal hangup too and stop, so a reload must not restart them.
    if (isTerminalHangup(terminal.recordSighup())) stopAll('SIGTERM')
    else void reloadAll()
  }
  const terminal = new TerminalWatcher(onSighup)
  process.on('SIGHUP', onSighup)
}
