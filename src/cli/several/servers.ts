/**
 * Runs several servers, one process each, until all have exited. Opens no client sockets and loads
 * no handlers.
 */

import { exitCodes, reasonOf } from '../../common/errors.js'
import { isTerminalHangup } from '../../features/service/signal-actions.js'
import { takeBufferedSignals } from '../../features/service/signals.js'
import { endsByUsr2 } from '../../features/service/supervisor.js'
import { ServiceNotifier } from '../../features/service/system/notify.js'
import { TerminalWatcher } from '../../features/service/terminal.js'
import { logFactory } from '../../parent/reporting/log.js'
import { type ServerProcess, startServer } from './server-process.js'

/** Signals that stop all servers. */
const stopSignals = ['SIGTERM', 'SIGINT', 'SIGQUIT'] as const
/** Signals that are only forwarded to each server. */
const forwardedSignals = ['SIGUSR1', 'SIGUSR2', 'SIGTTIN', 'SIGTTOU', 'SIGWINCH'] as const

/**
 * Runs the named servers. `reread` reloads the names on each SIGHUP. Resolves when no server is
 * left, to 0 if all were stopped, or else to the exit code of the first failed server.
 */
export async function runServers(
  names: readonly string[],
  reread: () => Promise<readonly string[]>,
  argsForServer: (name: string) => readonly string[],
): Promise<number> {
  process.title = `preforkd: ${names.length} servers`
  const log = logFactory.open({ logLevel: 'info' })
  const { logger } = log
  const notifier = ServiceNotifier.fromEnvironment(process.env, process.pid, (text) =>
    logger.warn(text),
  )
  notifier?.startWatchdog()
  const servers = new Map<string, ServerProcess>()
  let isReady = false
  let isStopping = false
  let resolveExitCode: (code: number) => void = () => {}
  const exitCodePromise = new Promise<number>((resolve) => {
    resolveExitCode = resolve
  })

  /** Runs after any server has changed state. */
  const onStateChange = () => {
    const allServers = [...servers.values()]
    notifier?.status(allServers.map(({ name, state }) => `${name}: ${state}`).join(', '))
    // A server that fails to start must not delay readiness for the others.
    if (!isReady && !isStopping && allServers.every(({ isSettled }) => isSettled)) {
      isReady = true
      const namesByState = (isUp: boolean) =>
        allServers.filter(({ state }) => (state === 'up') === isUp).map(({ name }) => name)
      const notUp = namesByState(false)
      const suffix = notUp.length === 0 ? '' : `; not up: ${notUp.join(', ')}`
      logger.info(`up: ${namesByState(true).join(', ') || 'none'}${suffix}`)
      notifier?.ready()
    }
    if (!allServers.every(({ state }) => state === 'ended' || state === 'failed')) return
    const failedServer = allServers.find(({ code }) => code !== exitCodes.stopped)
    resolveExitCode(failedServer?.code ?? exitCodes.stopped)
  }
  const start = (name: string) => {
    // Deferred, so that it first runs after all servers have been started.
    const onChange = () => void setImmediate(onStateChange)
    servers.set(name, startServer(name, argsForServer(name), logger, onChange))
  }
  const stopAll = (signal: NodeJS.Signals) => {
    isStopping = true
    notifier?.stopping()
    for (const server of servers.values()) server.end(signal)
  }
  /**
   * Starts servers that were added to the file, stops those that were removed, and reloads the
   * others.
   */
  const reloadServers = async () => {
    notifier?.reloading()
    try {
      const wantedServers = await reread()
      if (isStopping) return
      for (const [name, server] of servers) {
        if (wantedServers.includes(name)) continue
        server.end()
        // Earlier failures of a removed server no longer affect the exit code.
        server.code = exitCodes.stopped
      }
      for (const name of wantedServers) {
        const server = servers.get(name)
        if (server === undefined) start(name)
        else server.signal('SIGHUP')
      }
    } catch (error) {
      logger.error(`no reload: ${reasonOf(error)}`)
    } finally {
      // Each server logs the result of its own reload.
      if (!isStopping) notifier?.ready()
    }
  }

  const restartSignal = endsByUsr2() ? 'SIGUSR2' : undefined
  for (const signal of stopSignals) process.on(signal, () => stopAll(signal))
  for (const signal of forwardedSignals) {
    process.on(signal, () => {
      if (signal === restartSignal) stopAll('SIGTERM')
      else for (const server of servers.values()) server.signal(signal)
    })
  }
  const onSighup = () => {
    // The servers see the terminal hangup too and stop, so a reload must not restart them.
    if (isTerminalHangup(terminal.recordSighup())) stopAll('SIGTERM')
    else void reloadServers()
  }
  const terminal = new TerminalWatcher(onSighup)
  process.on('SIGHUP', onSighup)
  for (const name of names) start(name)
  // Replay the signals that arrived while the configuration file was loading.
  for (const signal of takeBufferedSignals()) process.emit(signal, signal)
  const code = await exitCodePromise
  notifier?.close()
  await log.close()
  return code
}
