/** The parent's handle on one kid: its process, its pipes and its output, from spawn to reaping. */

import { performance } from 'node:perf_hooks'
import { kidTraitsOf, usesBuiltinKid } from '../../options/serve-target.js'
import { formatCommand } from '../../protocol/commands.js'
import { openGuardedPipe, openPipe as openPlainPipe } from '../../system/descriptors.js'
import { identityOf } from '../../system/processes/identity.js'
import { ChildProcesses } from './child-processes.js'
import { CpuStarvation } from './cpu-starvation.js'
import { KidOutput, type OutputLine } from './kid-output.js'
import { KidPipes, type PipeEvents } from './kid-pipes.js'
import { NotificationPipe } from './notification-pipe.js'
import type { OutputPipe } from './output-pipe.js'
import type { KidResource } from './spawn/kid-resource.js'
import type { KidSpec } from './spawn/kid-spec.js'
import { launchKid } from './spawn/launch.js'
import type { OpenPipe } from './spawn/pipes.js'
import type { ProcessExit, SpawnedProcess } from './spawn/spawned-process.js'

/** How a kid exited. */
export interface KidExit extends ProcessExit {
  /**
   * The exit was requested: caused by a signal from the parent, or by a termination signal after
   * `leave`.
   */
  readonly wasRequested?: boolean
  /** The kernel's OOM killer killed the kid. */
  readonly outOfMemory?: boolean
  /** Why the parent killed the kid, if it did. */
  readonly killReason?: string | undefined
}

/** The termination signals, and the matching exit codes (128 plus the signal number). */
const terminationExitStatuses: ReadonlySet<string | number> = new Set([
  'SIGINT',
  'SIGTERM',
  130,
  143,
])

/** Callbacks for a kid's pipes and process. */
export interface KidEvents extends PipeEvents {
  /** Reports the pid of a kid that was started through a `KidLauncher`. */
  onSpawned?(pid: number): void
  /**
   * The process is dead or was given up on. All its statuses and notifications have been
   * delivered. Called once; only output may follow.
   */
  onExit(end: KidExit): void
  onOutputLine(line: OutputLine): void
  /** Receives an exception from handling output, which is otherwise uncaught. */
  readonly onOutputError?: ((error: unknown) => void) | undefined
  /** Takes over an output pipe that another process keeps open after the kid's death. */
  readonly onOutputLeftOpen?: (pipe: OutputPipe) => void
}

/** Creates a feature's per-kid resources. */
export interface KidResourceFactory {
  /** @throws SystemError if the parent is out of file descriptors */
  createKidResource?(kid: KidSpec, process: KidProcess, open: OpenPipe): KidResource | undefined
}

/** The operations on a kid's process. */
export type RunningProcess = Pick<SpawnedProcess, 'pid' | 'signal' | 'signalIfHandled'>

export interface LaunchEvents {
  onSpawned(pid: number): void
  /** Called once, asynchronously. */
  onExit(end: KidExit): void
}

/** Lets another process spawn a kid instead of the parent. */
export interface KidLauncher {
  /** The output that the kid shares with that process. */
  readonly output: KidOutput
  readonly open: OpenPipe
  launch(spec: KidSpec, resources: readonly KidResource[], on: LaunchEvents): RunningProcess
}

export class KidProcess {
  readonly output: KidOutput
  readonly spawnedAt = performance.now()
  readonly cpuStarvation = new CpuStarvation(() => this.pid, this.spawnedAt)
  /** The command and status pipes; undefined for a server that takes no commands. */
  readonly pipes: KidPipes | undefined
  /** Undefined for a foreign kid, or if no feature needs its notifications. */
  readonly notifications: NotificationPipe | undefined
  readonly #callbacks: KidEvents
  readonly #process: RunningProcess | undefined
  /** The output, the pipes, and the parts that features add. */
  readonly #resources: KidResource[] = []
  /** Set with `killChildren`. */
  readonly #childProcesses: ChildProcesses | undefined
  readonly #sentSignals = new Set<NodeJS.Signals>()
  #isDraining = false

  /**
   * Spawns the kid, from the open `files` of its spec or else from disk. Throws SystemError if
   * there are no file descriptors for its pipes. Any later failure is reported through `onExit`.
   */
  constructor(
    spec: KidSpec,
    on: KidEvents,
    factories: readonly KidResourceFactory[] = [],
    launcher?: KidLauncher,
  ) {
    const { options } = spec
    this.#callbacks = on
    // A kid that runs as another user must not be able to block the parent.
    const openPipe =
      launcher?.open ?? (identityOf(options)?.differsFromParent ? openGuardedPipe : openPlainPipe)
    const settings = {
      isRaw: options.kidOutput !== 'log',
      onError: on.onOutputError,
      onPipeLeftOpen: on.onOutputLeftOpen,
    }
    this.output =
      launcher?.output ??
      new KidOutput((line) => on.onOutputLine(line), openPipe, this.#resources, settings)
    this.#resources.push(launcher === undefined ? this.output : this.output.shareWithWorker())
    if (options.killChildren === 'on') {
      this.#childProcesses = new ChildProcesses(() => this.pid)
      this.#resources.push(this.#childProcesses)
    }
    const onViolation = (detail: string) => on.onProtocolViolation(detail)
    try {
      if (kidTraitsOf(options.serves).takesOrders) {
        this.pipes = new KidPipes(on, openPipe)
        this.#resources.push(this.pipes)
        for (const factory of factories)
          this.#resources.push(factory.createKidResource?.(spec, this, openPipe) ?? {})
      }
      const handlers = this.#resources.flatMap((each) => each.notificationHandlers ?? [])
      if (handlers.length > 0 && usesBuiltinKid(options.serves)) {
        this.notifications = new NotificationPipe(handlers, onViolation, openPipe)
        this.#resources.push(this.notifications)
      }
    } catch (error) {
      for (const resource of this.#resources) resource.onSpawnFailed?.()
      throw error
    }
    try {
      const events = {
        onSpawned: (pid: number) => on.onSpawned?.(pid),
        onExit: (end: KidExit) =>
          this.#reportExit({ wasRequested: this.#isRequestedExit(end), ...end }),
        onViolation,
      }
      this.#process =
        launcher?.launch(spec, this.#resources, events) ??
        launchKid(spec, this.output.kidFds, this.#resources, events)
    } catch (error) {
      setImmediate(() => this.#reportExit({ code: null, signal: null, spawnError: error as Error }))
    }
    const hookName = this.#process === undefined ? 'onSpawnFailed' : 'start'
    for (const resource of this.#resources) resource[hookName]?.()
  }

  /** The pid; undefined if the kid could not be spawned. */
  get pid(): number | undefined {
    return this.#process?.pid
  }

  /**
   * Drains the kid with `leave`, or with SIGTERM if it takes no commands. Returns the same as
   * `pipes.send`.
   */
  drain(): 'sent' | 'full' | 'gone' {
    this.#isDraining = true
    this.recordDescendants()
    if (this.pipes !== undefined) return this.pipes.send(formatCommand({ type: 'leave' }))
    this.signal('SIGTERM')
    return 'sent'
  }

  /** With `killChildren`, records the processes that the kid has started so far. */
  recordDescendants(): void {
    this.#childProcesses?.recordDescendants()
  }

  /** Stops reading from the kid. */
  stopReading(): void {
    for (const resource of this.#resources) resource.stopReading?.()
  }

  /** Sends a real-time signal, unless it would kill the kid. Returns whether it was sent. */
  signalIfHandled(signal: number): boolean {
    return this.#process?.signalIfHandled(signal) === true
  }

  /** Sends a signal, unless the process has exited and its pid may have been reused. */
  signal(signal: NodeJS.Signals): void {
    this.recordDescendants()
    if (this.#process?.signal(signal)) this.#sentSignals.add(signal)
    // kill() may fail if the kid runs as another user. Our own kids exit when the command pipe
    // closes.
    else this.pipes?.closeCommandPipe()
  }

  /**
   * Call this after the kid has died. Settles when all its output is read, or after a short
   * timeout. Never rejects.
   */
  async flushOutput(): Promise<void> {
    await Promise.all(this.#resources.map((resource) => resource.end?.()))
  }

  /**
   * When it is drained, an `app` receives SIGTERM or SIGINT inside its kid, and may exit by that
   * signal.
   */
  #isRequestedExit({ code, signal }: ProcessExit): boolean {
    if (signal !== null && this.#sentSignals.has(signal)) return true
    return (
      this.#isDraining &&
      (terminationExitStatuses.has(signal ?? '') || terminationExitStatuses.has(code ?? 0))
    )
  }

  #reportExit(end: KidExit): void {
    for (const resource of this.#resources) resource.onReaped?.()
    this.#callbacks.onExit(end)
  }
}
