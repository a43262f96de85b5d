/** The life of a kid's process: finds out when it is really over, whatever the kid does to hide it. One for each kid. */

import type { ChildProcess } from 'node:child_process'
import {
  expectsInspectorSignal,
  inspectorSignal,
} from '../../../system/processes/inspector-signal.js'
import { tracerOf } from '../../../system/processes/process.js'
import { ProcessHandle } from '../../../system/processes/process-handle.js'
import { signalProcess, whenNotStarted } from '../../../system/processes/start-process.js'

/** How a process ended. */
export interface ProcessEnd {
  readonly code: number | null
  readonly signal: NodeJS.Signals | null
  /** Why the process could not be spawned; undefined if it was. */
  readonly spawnError?: Error
  /** What is left of the process, if it could not be reaped. Then `code` and `signal` are null. */
  readonly left?: Remains
}

/** What is left of a process that could not be reaped. */
export interface Remains {
  /** The pid of the process that traces it, and so keeps it from being reaped; undefined if there is none. */
  readonly tracer: number | undefined
  /** SIGKILL did not end the process. Says whether it has ended since then. Undefined if only a zombie is left. */
  readonly lives?: () => boolean
}

/** How the process of a kid ends. */
export interface ProcessEvents {
  /**
   * Called once, later: when the process was reaped or could not be spawned. After SIGKILL it is called within a few
   * seconds, even if the process cannot be reaped.
   */
  ended(end: ProcessEnd): void
  /** The kid has tried to hide whether it lives, and must be killed. */
  broke(detail: string): void
}

/** How long, in milliseconds, a process may take to die of SIGKILL before it is given up. */
const dying = 5_000

/*
 * Node.js reports the end of a child when waitpid returns it. A kid can abuse that in two ways, by ptrace:
 *
 * - It makes the parent its tracer. Then waitpid also returns when the kid stops, and Node.js takes that for an exit with
 *   code 0. It never waits for this process again, and can send it no more signals.
 * - It lets another process trace it. Then waitpid returns nothing when the kid dies, until that process lets go.
 *
 * The handle of the process tells the truth in both cases. But a tracer can also stop a process in the middle of its death,
 * where no further SIGKILL reaches it (PTRACE_O_TRACEEXIT), and a process may be stuck in the kernel. So that nothing waits
 * for ever, such a process is given up after a while.
 */
export class SpawnedProcess {
  readonly #child: ChildProcess
  readonly #on: ProcessEvents
  readonly #handle: ProcessHandle | undefined
  /** Node.js does not wait for this process any more, although it was not reaped. */
  #isOurs = false
  #isOver = false
  #dying: NodeJS.Timeout | undefined

  constructor(child: ChildProcess, on: ProcessEvents) {
    this.#child = child
    this.#on = on
    whenNotStarted(child, (spawnError) => this.#end({ code: null, signal: null, spawnError }))
    child.once('exit', (code, signal) => this.#onExit({ code, signal }))
    if (child.pid === undefined) return
    this.#handle = ProcessHandle.open(child.pid, () => this.#onDeath())
  }

  /** undefined if the process could not be spawned; its end says why. */
  get pid(): number | undefined {
    return this.#child.pid
  }

  /** Sends a signal, unless the process is over. Returns whether it was sent. */
  signal(name: NodeJS.Signals): boolean {
    if (this.#isOver) return false
    const sent = this.#isOurs
      ? this.#handle?.signal(name) === true
      : signalProcess(this.#child, name)
    // Also if it was refused: then it is over only if the kid ends by itself.
    if (name === 'SIGKILL' && this.pid !== undefined) {
      // Not in the timer itself: after a pause of the parent, it comes before the news that the process has ended.
      this.#dying ??= setTimeout(() => setImmediate(() => this.#giveUp()), dying)
    }
    return sent
  }

  /** Makes the process open its inspector, if it expects that. Returns whether it does. */
  openInspector(): boolean {
    const pid = this.pid
    if (this.#isOver || pid === undefined || !expectsInspectorSignal(pid)) return false
    return this.#handle?.signal(inspectorSignal) === true
  }

  /** Node.js says that the process has ended. */
  #onExit(end: ProcessEnd): void {
    if (this.#isOver) return
    const condition = this.#handle?.condition ?? 'reaped'
    if (condition === 'reaped') {
      this.#end(end)
      return
    }
    this.#isOurs = true
    if (condition === 'dead') this.#onDeath()
    else this.#on.broke('stopped after making the parent its tracer (ptrace)')
  }

  /** The process is dead. If Node.js waits for it, its exit is reported in a moment. */
  #onDeath(): void {
    if (this.#isOver) return
    if (this.#isOurs) {
      this.#end(this.#handle?.reap() ?? { code: null, signal: null })
    } else if (this.#handle?.condition === 'alive') {
      const tracer = tracerOf(this.#child.pid as number)
      this.#end({ code: null, signal: null, left: { tracer } })
    }
  }

  #giveUp(): void {
    const tracer = tracerOf(this.#child.pid as number)
    this.#end({ code: null, signal: null, left: { tracer, lives: () => this.#lives } })
  }

  /** Whether the process still runs, after it was given up. */
  get #lives(): boolean {
    return this.#isOurs || (this.#child.exitCode === null && this.#child.signalCode === null)
  }

  #end(end: ProcessEnd): void {
    if (this.#isOver) return
    this.#isOver = true
    clearTimeout(this.#dying)
    this.#handle?.close()
    // This process may end before what is left of the kid.
    if (end.left !== undefined) this.#child.unref()
    this.#on.ended(end)
  }
}
