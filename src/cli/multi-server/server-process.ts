/** Supervises one of several servers: runs it as a child process and restarts it when it fails. */

import type { ChildProcess } from 'node:child_process'
import {
  deployedWorkingDirectory,
  logicalCwdVariable,
  symlinkedWorkingDirectory,
} from '../../common/directory.js'
import { exitCodes, firstLineOfError } from '../../common/errors.js'
import type { EventLogger } from '../../common/log-events.js'
import { newRestartBudget, recordEarlyDeath, resetBudget } from '../../core/kids/restart-budget.js'
import type { ServerState } from '../../features/admin/list-report.js'
import type { Variables } from '../../features/operations/service/environment-update.js'
import {
  type StartResult,
  supervisedVariable,
  unavailableFileExitCode,
} from '../../features/operations/service/supervised.js'
import { resolvePreforkdCommand } from '../../system/processes/preforkd-command.js'
import { onSpawnError, signalProcess, startProcess } from '../../system/processes/start-process.js'
import { originalEnvironment } from '../configuration-environment.js'
import { hidePreloads } from '../parent-preloads.js'

/** After these exit codes, starting the server again would not help. */
const finalExitCodes: readonly number[] = [exitCodes.usage, exitCodes.doNotRestart]

/** The exit code that the server would have had without a supervisor. */
function publicExitCode(code: number): number {
  return code === unavailableFileExitCode ? exitCodes.usage : code
}

interface ServerCallbacks {
  /** Called after each state change. */
  onChange(): void
  /** The server has come up with these `trialVariables`. */
  onVariablesAccepted(variables: Variables): void
}

export class ServerProcess {
  readonly name: string
  state: ServerState = 'ended'
  /** Whether the server has come up or failed at least once, or was never started. */
  hasStartResult = true
  /** The most recent exit code. */
  lastExitCode: number = exitCodes.stopped
  /** Variables from `restart --update-env`, for its next starts. */
  updatedVariables: Variables = {}
  /** The same for one start and its retries, until the server is up. */
  trialVariables: Variables = {}
  /** The result of the latest start: undefined if it succeeded, or else why it did not. */
  startFailure: Promise<string | undefined> = Promise.resolve(undefined)
  readonly #args: readonly string[]
  readonly #log: EventLogger
  readonly #callbacks: ServerCallbacks
  readonly #restartBudget = newRestartBudget()
  #child: ChildProcess | undefined
  #exited: Promise<void> = Promise.resolve()
  #restartTimer: NodeJS.Timeout | undefined
  #startCount = 0
  /** Whether the server was asked to stop. */
  #isStopping = false
  /** False if the whole list is stopping. */
  #shouldLogStop = true

  /** `start` runs preforkd with `args`. */
  constructor(name: string, args: readonly string[], log: EventLogger, callbacks: ServerCallbacks) {
    this.name = name
    this.#args = args
    this.#log = log
    this.#callbacks = callbacks
  }

  get isRunning(): boolean {
    return this.#child !== undefined
  }

  get pid(): number | undefined {
    return this.#child?.pid
  }

  get restartCount(): number {
    return Math.max(0, this.#startCount - 1)
  }

  /** Starts the server unless it is running. `variables` are added to its `trialVariables`. */
  start(variables: Variables = {}): void {
    const isRetry = this.isRunning || this.state === 'resting'
    this.trialVariables = { ...(isRetry && this.trialVariables), ...variables }
    if (this.isRunning) return
    clearTimeout(this.#restartTimer)
    this.#isStopping = false
    if (this.#startCount++ === 0) this.hasStartResult = false
    const { nodePath, scriptPath } = resolvePreforkdCommand()
    const cwd = deployedWorkingDirectory()
    // Each server loads the configuration file itself.
    const env = {
      ...originalEnvironment(),
      ...this.updatedVariables,
      ...this.trialVariables,
      [supervisedVariable]: this.name,
      [logicalCwdVariable]: symlinkedWorkingDirectory(),
    }
    const start = hidePreloads({ args: [scriptPath, ...this.#args], env }, cwd)
    const child = startProcess(nodePath, [...process.execArgv, ...start.args], {
      cwd,
      env: start.env,
      // Over the IPC channel the server reports that it is up, and notices when this process is
      // gone.
      stdio: ['inherit', 'inherit', 'inherit', 'ipc'],
    })
    this.#child = child
    this.#setState('starting')
    let settleStart: (failure: string | undefined) => void
    this.startFailure = new Promise((resolve) => {
      settleStart = resolve
    })
    child.on('message', (result: StartResult) => {
      const isRetrying = result === 'retrying'
      // A short job's message may arrive after its exit, but not count for a later start.
      const hasSucceeded = !isRetrying && (this.#child ?? child) === child
      if (hasSucceeded) settleStart(undefined)
      if (hasSucceeded && Object.keys(this.trialVariables).length > 0)
        this.#callbacks.onVariablesAccepted(this.trialVariables)
      if (this.#child !== child || this.state === 'up') return
      this.hasStartResult = true
      if (!isRetrying) resetBudget(this.#restartBudget)
      this.#setState(isRetrying ? 'starting' : 'up')
      if (isRetrying) settleStart('has failed to start, and keeps trying')
      else this.startFailure = Promise.resolve(undefined)
    })
    this.#exited = new Promise((resolve) => {
      const onExit = (code: number, outcome: string) => {
        // A failed spawn emits no 'exit' event and is reported separately, so handle only the first
        // report.
        if (this.#child !== child) return
        const settleAsStopped = () => settleStart('was stopped before it was up')
        if (code !== exitCodes.stopped) settleStart(`has ${outcome}`)
        // The message of a job that has finished may still be in the channel.
        else if (child.connected) child.once('disconnect', settleAsStopped)
        else settleAsStopped()
        this.#onExit(code, outcome)
        resolve()
      }
      onSpawnError(child, (error) =>
        onExit(exitCodes.failed, `not started: ${firstLineOfError(error)}`),
      )
      child.once('exit', (code, signal) => {
        const exitCode = code ?? exitCodes.failed
        onExit(exitCode, `ended by ${signal ?? `exit code ${publicExitCode(exitCode)}`}`)
      })
    })
  }

  /** Forwards a signal, if the server is running. */
  signal(signal: NodeJS.Signals): void {
    if (this.#child !== undefined) signalProcess(this.#child, signal)
  }

  /**
   * Stops the server with `signal`, and resolves when it has exited. Without a signal it stops
   * gracefully by a disconnect, so that a later SIGTERM to all servers still counts as its first.
   */
  stop(signal?: NodeJS.Signals, { isLogged = true } = {}): Promise<void> {
    const child = this.#child
    this.#isStopping = true
    this.#shouldLogStop = isLogged
    clearTimeout(this.#restartTimer)
    if (child === undefined) this.#onStopped()
    else if (signal !== undefined) signalProcess(child, signal)
    else if (child.connected) child.disconnect()
    return this.#exited
  }

  #setState(state: ServerState): void {
    this.state = state
    this.#callbacks.onChange()
  }

  /** This line is how the log shows that a server will not be restarted. */
  #onStopped(): void {
    if (this.#shouldLogStop && this.state !== 'ended')
      this.#log.info({ event: 'supervisor.server_stopped' }, `${this.name} was stopped`)
    this.#setState('ended')
  }

  #onExit(code: number, outcome: string): void {
    const { name } = this
    this.#child = undefined
    this.hasStartResult = true
    this.lastExitCode = publicExitCode(code)
    if (this.#isStopping || code === exitCodes.stopped) {
      this.#onStopped()
      return
    }
    if (finalExitCodes.includes(code)) {
      this.#log.error(
        { event: 'supervisor.server_failed' },
        `${name} has ${outcome}: a reload will start it again`,
      )
      this.#setState('failed')
      return
    }
    const now = performance.now()
    recordEarlyDeath(this.#restartBudget, now)
    // The backoff may be over already, or a reload may have started the server during it.
    const delayMs = Math.max(0, this.#restartBudget.backoffUntil - now)
    const delayText = delayMs === 0 ? 'immediately' : `in ${Math.ceil(delayMs / 1_000)} s`
    this.#log.error(
      { event: 'supervisor.server_restarting' },
      `${name} has ${outcome}: restarting it ${delayText}`,
    )
    this.#restartTimer = setTimeout(() => this.start(), delayMs)
    this.#setState('resting')
  }
}
