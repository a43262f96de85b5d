/** The parent's handle on one kid: its process, its pipes and its output, from spawn to reaping. */

import { performance } from 'node:perf_hooks'
import { kidTraits } from '../../options/serves.js'
import { formatCommand } from '../../protocol/commands.js'
import { openGuardedPipe, openPipe as openPlainPipe } from '../../system/descriptors.js'
import { identityOf } from '../../system/processes/identity.js'
import { ChildProcesses } from './child-processes.js'
import { KidOutput, type OutputLine } from './kid-output.js'
import { KidPipes, type PipeEvents } from './kid-pipes.js'
import type { KidPart } from './spawn/kid-part.js'
import type { KidSpec } from './spawn/kid-spec.js'
import { launchKid } from './spawn/launch.js'
import type { OpenPipe } from './spawn/pipes.js'
import type { ProcessExit, SpawnedProcess } from './spawn/spawned-process.js'
import { CpuStarvation } from './starvation.js'

/** How a kid exited. */
export interface KidExit extends ProcessExit {
  /**
   * The exit was requested: caused by a signal from the parent, or by a termination signal after
   * `leave`.
   */
  readonly wasRequested?: boolean
  /** The kernel's OOM killer killed the kid. */
  readonly outOfMemory?: boolean
}

/** The termination signals, and the matching exit codes (128 plus the signal number). */
const terminationExits: ReadonlySet<string | number> = new Set(['SIGINT', 'SIGTERM', 130, 143])

/** Callbacks for a kid's pipes and process. */
export interface KidEvents extends PipeEvents {
  /** Reports the pid of a kid that was started through a `Launcher`. */
  spawned?(pid: number): void
  /**
   * The process is dead or was given up on. All its statuses have been delivered. Called once; only
   * output may follow.
   */
  end(end: KidExit): void
  output(line: OutputLine): void
  /** Receives an exception from handling output, which is otherwise uncaught. */
  readonly outputFailed?: ((error: unknown) => void) | undefined
}

/** Creates a feature's per-kid resources. */
export interface KidPartFactory {
  /** @throws SystemError if the parent is out of file descriptors */
  forKid?(kid: KidSpec, process: KidProcess, open: OpenPipe): KidPart | undefined
}

/** The operations on a kid's process. */
export type RunningProcess = Pick<SpawnedProcess, 'pid' | 'signal' | 'openInspector'>

export interface LaunchEvents {
  spawned(pid: number): void
  /** Called once, asynchronously. */
  ended(end: KidExit): void
}

/** Lets another process spawn a kid instead of the parent. */
export interface Launcher {
  /** The output that the kid shares with that process. */
  readonly output: KidOutput
  readonly open: OpenPipe
  launch(spec: KidSpec, parts: readonly KidPart[], on: LaunchEvents): RunningProcess
}

export class KidProcess {
  readonly output: KidOutput
  readonly spawnedAt = performance.now()
  readonly starvation = new CpuStarvation(() => this.pid, this.spawnedAt)
  /** The command and status pipes; undefined for a server that takes no commands. */
  readonly pipes: KidPipes | undefined
  readonly #callbacks: KidEvents
  readonly #process: RunningProcess | undefined
  /** The output, the pipes, and the parts that features add. */
  readonly #parts: KidPart[] = []
  /** Set with `killChildren`. */
  readonly #children: ChildProcesses | undefined
  readonly #sentSignals = new Set<NodeJS.Signals>()
  #isLeaving = false

  /**
   * Spawns the kid, from the open `files` of its spec or else from disk. Throws SystemError if
   * there are no file descriptors for its pipes. Any later failure is reported through `end`.
   */
  constructor(
    spec: KidSpec,
    on: KidEvents,
    factories: readonly KidPartFactory[] = [],
    launcher?: Launcher,
  ) {
    const { options } = spec
    this.#callbacks = on
    // A kid that runs as another user must not be able to block the parent.
    const openPipe =
      launcher?.open ?? (identityOf(options)?.changes ? openGuardedPipe : openPlainPipe)
    const settings = { isRaw: options.kidOutput === 'raw', onError: on.outputFailed }
    this.output =
      launcher?.output ?? new KidOutput((line) => on.output(line), openPipe, this.#parts, settings)
    this.#parts.push(launcher === undefined ? this.output : this.output.share())
    if (options.killChildren === 'on') {
      this.#children = new ChildProcesses(() => this.pid)
      this.#parts.push(this.#children)
    }
    try {
      if (kidTraits(options.serves).takesOrders) {
        this.pipes = new KidPipes(on, openPipe)
        this.#parts.push(this.pipes)
        for (const factory of factories)
          this.#parts.push(factory.forKid?.(spec, this, openPipe) ?? {})
      }
    } catch (error) {
      for (const part of this.#parts) part.abandon?.()
      throw error
    }
    try {
      const events = {
        spawned: (pid: number) => on.spawned?.(pid),
        ended: (end: KidExit) =>
          this.#reportExit({ wasRequested: this.#isRequestedExit(end), ...end }),
        broke: (detail: string) => on.broke(detail),
      }
      this.#process =
        launcher?.launch(spec, this.#parts, events) ??
        launchKid(spec, this.output.kidFds, this.#parts, events)
    } catch (error) {
      setImmediate(() => this.#reportExit({ code: null, signal: null, spawnError: error as Error }))
    }
    const hookName = this.#process === undefined ? 'abandon' : 'start'
    for (const part of this.#parts) part[hookName]?.()
  }

  /** The pid; undefined if the kid could not be spawned. */
  get pid(): number | undefined {
    return this.#process?.pid
  }

  /**
   * Drains the kid with `leave`, or with SIGTERM if it takes no commands. Returns the same as
   * `pipes.send`.
   */
  leave(): 'sent' | 'full' | 'gone' {
    this.#isLeaving = true
    this.#children?.recordDescendants()
    if (this.pipes !== undefined) return this.pipes.send(formatCommand({ type: 'leave' }))
    this.signal('SIGTERM')
    return 'sent'
  }

  /** Stops reading from the kid. */
  ignore(): void {
    for (const part of this.#parts) part.ignore?.()
  }

  openInspector(): boolean {
    return this.#process?.openInspector() === true
  }

  /** Sends a signal, unless the process has exited and its pid may have been reused. */
  signal(signal: NodeJS.Signals): void {
    this.#children?.recordDescendants()
    if (this.#process?.signal(signal)) this.#sentSignals.add(signal)
    // kill() may fail if the kid runs as another user. Our own kids exit when the command pipe
    // closes.
    else this.pipes?.endCommands()
  }

  /**
   * Call this after the kid has died. Settles when all its output is read, or after a short
   * timeout. Never rejects.
   */
  async flushOutput(): Promise<void> {
    await Promise.all(this.#parts.map((part) => part.end?.()))
  }

  /**
   * When it is drained, an `app` receives SIGTERM or SIGINT inside its kid, and may exit by that
   * signal.
   */
  #isRequestedExit({ code, signal }: ProcessExit): boolean {
    if (signal !== null && this.#sentSignals.has(signal)) return true
    return (
      this.#isLeaving && (terminationExits.has(signal ?? '') || terminationExits.has(code ?? 0))
    )
  }

  #reportExit(end: KidExit): void {
    for (const part of this.#parts) part.reaped?.()
    this.#callbacks.end(end)
  }
}
