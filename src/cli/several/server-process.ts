/** One server of several: a process of its own, started again when it fails. */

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

/** What a server is doing. `failed`: it is not started again before a reload. */
export type ServerState = 'starting' | 'up' | 'resting' | 'ended' | 'failed'

export type ServerProcess = ReturnType<typeof startServer>

/** Starts one by this command line for Node.js. `changed` is called whenever its state has changed. */
export function startServer(
  name: string,
  args: readonly string[],
  log: Logger,
  changed: () => void,
) {
  const budget = newRestartBudget()
  let running: ChildProcess | undefined
  let rest: NodeJS.Timeout | undefined
  /** It was told to end. */
  let isEnding = false

  const become = (state: ServerState) => {
    server.state = state
    changed()
  }
  const onEnd = (code: number, how: string) => {
    // A process that could not be started has no exit.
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
    // A reload may have started it during a rest.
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
      // Each server runs the configuration file itself.
      env: { ...originalEnvironment(), [supervisedName]: name },
      // The channel tells this process that the server is up, and the server that this process is gone.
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
    /** Whether it has been up, or has failed, since its first start. */
    isSettled: false,
    /** With what it ended last. */
    code: exitCodes.stopped as number,
    /** Passes on a signal. HUP also starts a server that does not run. */
    signal(signal: NodeJS.Signals): void {
      if (running !== undefined) signalProcess(running, signal)
      else if (signal === 'SIGHUP') start()
    },
    /** Ends it for good, by this signal. Without one it ends gracefully, and the first TERM to all servers is its first too. */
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
