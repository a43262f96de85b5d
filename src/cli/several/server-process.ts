/** Supervises one of several servers: runs it as a child process and restarts it when it fails. */

import type { ChildProcess } from 'node:child_process'
import type { Logger } from 'pino'
import { linkedDirectory } from '../../common/directory.js'
import { exitCodes, reasonOf } from '../../common/errors.js'
import { newRestartBudget, recordEarlyDeath, resetBudget } from '../../core/kids/restart-budget.js'
import { supervisedVariable } from '../../features/service/supervised.js'
import { onSpawnError, signalProcess, startProcess } from '../../system/processes/start-process.js'
import { originalEnvironment } from '../configuration-environment.js'

/**
 * `resting` is the backoff before a restart. A `failed` server is not restarted until the next
 * reload.
 */
export type ServerState = 'starting' | 'up' | 'resting' | 'ended' | 'failed'

export type ServerProcess = ReturnType<typeof startServer>

/** Starts a server by running node with `args`. Calls `onChange` after each state change. */
export function startServer(
  name: string,
  args: readonly string[],
  log: Logger,
  onChange: () => void,
) {
  const budget = newRestartBudget()
  let child: ChildProcess | undefined
  let restartTimer: NodeJS.Timeout | undefined
  /** Whether the server was asked to stop. */
  let isStopping = false

  const setState = (state: ServerState) => {
    server.state = state
    onChange()
  }
  const onExit = (code: number, outcome: string) => {
    // A failed spawn emits no 'exit' event and is reported separately, so handle only the first
    // report.
    if (child === undefined) return
    child = undefined
    server.isSettled = true
    server.code = code
    if (isStopping || code === exitCodes.stopped) {
      if (!isStopping) log.info(`${name} was stopped`)
      setState('ended')
      return
    }
    if (code === exitCodes.usage) {
      log.error(`${name} has ${outcome}: a reload will start it again`)
      setState('failed')
      return
    }
    const now = performance.now()
    recordEarlyDeath(budget, now)
    // The backoff may be over already, or a reload may have started the server during it.
    const delayMs = Math.max(0, budget.backoffUntil - now)
    const delayText = delayMs === 0 ? 'immediately' : `in ${Math.ceil(delayMs / 1_000)} s`
    log.error(`${name} has ${outcome}: restarting it ${delayText}`)
    restartTimer = setTimeout(start, delayMs)
    setState('resting')
  }
  const start = () => {
    clearTimeout(restartTimer)
    isStopping = false
    child = startProcess(process.execPath, args, {
      cwd: linkedDirectory(),
      // Each server loads the configuration file itself.
      env: { ...originalEnvironment(), [supervisedVariable]: name },
      // Over the IPC channel the server reports that it is up, and notices when this process is
      // gone.
      stdio: ['inherit', 'inherit', 'inherit', 'ipc'],
    })
    setState('starting')
    child.once('message', () => {
      resetBudget(budget)
      server.isSettled = true
      setState('up')
    })
    onSpawnError(child, (error) => onExit(exitCodes.failed, `not started: ${reasonOf(error)}`))
    child.once('exit', (code, signal) => {
      onExit(code ?? exitCodes.failed, `ended by ${signal ?? `exit code ${code}`}`)
    })
  }

  const server = {
    name,
    state: 'starting' as ServerState,
    /** Whether the server has come up or failed at least once. */
    isSettled: false,
    /** The most recent exit code. */
    code: exitCodes.stopped as number,
    /** Forwards a signal. SIGHUP also starts a server that is not running. */
    signal(signal: NodeJS.Signals): void {
      if (child !== undefined) signalProcess(child, signal)
      else if (signal === 'SIGHUP') start()
    },
    /**
     * Stops the server permanently with `signal`. Without a signal it stops gracefully by a
     * disconnect, so that a later SIGTERM to all servers still counts as its first.
     */
    end(signal?: NodeJS.Signals): void {
      isStopping = true
      clearTimeout(restartTimer)
      if (child === undefined) setState('ended')
      else if (signal !== undefined) signalProcess(child, signal)
      else if (child.connected) child.disconnect()
    },
  }
  start()
  return server
}
