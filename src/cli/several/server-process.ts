/** Supervises one of several servers: runs it as a child process and restarts it when it fails. */

import type { ChildProcess } from 'node:child_process'
import type { Logger } from 'pino'
import { newRestartBudget, noteEarlyDeath, noteUp } from '../../core/kids/restart-budget.js'
import { linkedDirectory } from '../../directory.js'
import { exitCodes, reasonOf } from '../../errors.js'
import { supervisedName } from '../../features/service/supervised.js'
import {
  signalProcess,
  startProcess,
  whenNotStarted,
} from '../../system/processes/start-process.js'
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
  changed: () => void,
) {
  const budget = newRestartBudget()
  let running: ChildProcess | undefined
  let rest: NodeJS.Timeout | undefined
  /** Whether the server was asked to stop. */
  let isEnding = false

  const become = (state: ServerState) => {
    server.state = state
    changed()
  }
  const onEnd = (code: number, how: string) => {
    // A failed spawn emits no 'exit' event and is reported separately, so handle only the first
    // report.
    if (running === undefined) return
    running = undefined
    server.isSettled = true
    server.code = code
    if (isEnding || code === exitCodes.stopped) {
      if (!isEnding) log.info(`${name} was stopped`)
      become('ended')
      return
    }
    if (code === exitCodes.usage) {
      log.error(`${name} has ${how}: a reload will start it again`)
      become('failed')
      return
    }
    const now = performance.now()
    noteEarlyDeath(budget, now)
    // The backoff may be over already, or a reload may have started the server during it.
    const pause = Math.max(0, budget.restUntil - now)
    const when = pause === 0 ? 'immediately' : `in ${Math.ceil(pause / 1_000)} s`
    log.error(`${name} has ${how}: restarting it ${when}`)
    rest = setTimeout(start, pause)
    become('resting')
  }
  const start = () => {
    clearTimeout(rest)
    isEnding = false
    running = startProcess(process.execPath, args, {
      cwd: linkedDirectory(),
      // Each server loads the configuration file itself.
      env: { ...originalEnvironment(), [supervisedName]: name },
      // Over the IPC channel the server reports that it is up, and notices when this process is
      // gone.
      stdio: ['inherit', 'inherit', 'inherit', 'ipc'],
    })
    become('starting')
    running.once('message', () => {
      noteUp(budget)
      server.isSettled = true
      become('up')
    })
    whenNotStarted(running, (why) => onEnd(exitCodes.failed, `not started: ${reasonOf(why)}`))
    running.once('exit', (code, signal) => {
      onEnd(code ?? exitCodes.failed, `ended by ${signal ?? `exit code ${code}`}`)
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
      if (running !== undefined) signalProcess(running, signal)
      else if (signal === 'SIGHUP') start()
    },
    /**
     * Stops the server permanently with `signal`. Without a signal it stops gracefully by a
     * disconnect, so that a later SIGTERM to all servers still counts as its first.
     */
    end(signal?: NodeJS.Signals): void {
      isEnding = true
      clearTimeout(rest)
      if (running === undefined) become('ended')
      else if (signal !== undefined) signalProcess(running, signal)
      else if (running.connected) running.disconnect()
    },
  }
  start()
  return server
}
