/** One kid as the parent sees it: its process, its pipes and its output. Made at spawn, closed when reaped. */

import { performance } from 'node:perf_hooks'
import { traitsOf } from '../../options/serves.js'
import { formatCommand } from '../../protocol/commands.js'
import { openGuardedPipe, openPipe as openPlainPipe } from '../../system/descriptors.js'
import { identityOf } from '../../system/processes/identity.js'
import { KidOutput, type OutputLine } from './kid-output.js'
import { KidPipes, type PipeEvents } from './kid-pipes.js'
import type { KidPart } from './spawn/kid-part.js'
import { launchKid } from './spawn/launch.js'
import type { OpenPipe } from './spawn/pipes.js'
import type { ProcessEnd, SpawnedProcess } from './spawn/spawned-process.js'
import type { WantedKid } from './spawn/wanted-kid.js'
import { Starvation } from './starvation.js'

/** How a kid ended. */
export interface KidEnd extends ProcessEnd {
  /** The kid ended by a signal that the parent has sent, or has left by one after it was told to leave. */
  readonly asked?: boolean
  /** The kernel has killed the kid because memory ran out. */
  readonly outOfMemory?: boolean
}

/** The signals that mean the end, and the exit codes of programs that end because of them: 128 and the signal's number. */
const endsOfLeaving: ReadonlySet<string | number> = new Set(['SIGINT', 'SIGTERM', 130, 143])

/** What comes from a kid and its process. */
export interface KidEvents extends PipeEvents {
  /** The pid of a kid that a `Launcher` has started is known now. */
  spawned?(pid: number): void
  /**
   * The process is dead, or was given up. Everything that it had sent was reported before. Called once; only output may
   * follow.
   */
  end(end: KidEnd): void
  output(line: OutputLine): void
}

/** Makes what a feature adds to a kid. */
export interface PartMaker {
  /** @throws SystemError if there are no descriptors */
  forKid?(kid: WantedKid, process: KidProcess, open: OpenPipe): KidPart | undefined
}

/** What the parent can do with the process of a kid. */
export type RunningProcess = Pick<SpawnedProcess, 'pid' | 'signal' | 'openInspector'>

export interface LaunchEvents {
  spawned(pid: number): void
  /** Called once, later. */
  ended(end: KidEnd): void
}

/** Has another process spawn a kid, in place of the parent. */
export interface Launcher {
  /** The output that the kid shares with that process. */
  readonly output: KidOutput
  readonly open: OpenPipe
  launch(wanted: WantedKid, parts: readonly KidPart[], on: LaunchEvents): RunningProcess
}

export class KidProcess {
  readonly output: KidOutput
  readonly bornAt = performance.now()
  readonly starvation = new Starvation(() => this.pid, this.bornAt)
  /** For commands and statuses; undefined for a server that takes no commands. */
  readonly pipes: KidPipes | undefined
  readonly #on: KidEvents
  readonly #process: RunningProcess | undefined
  /** Its output, its pipes, and what features add. */
  readonly #parts: KidPart[] = []
  readonly #sent = new Set<NodeJS.Signals>()
  #isToLeave = false

  /**
   * Starts the kid, from `files` or else from those on disk. Throws SystemError if there are no descriptors for its
   * pipes. Any later failure comes as `end`.
   */
  constructor(
    wanted: WantedKid,
    on: KidEvents,
    makers: readonly PartMaker[] = [],
    launcher?: Launcher,
  ) {
    const { options } = wanted
    this.#on = on
    // A kid that runs as another user must not be able to hold up the parent.
    const openPipe =
      launcher?.open ?? (identityOf(options)?.changes ? openGuardedPipe : openPlainPipe)
    this.output =
      launcher?.output ?? new KidOutput((line) => on.output(line), openPipe, this.#parts)
    this.#parts.push(launcher === undefined ? this.output : this.output.share())
    try {
      if (traitsOf(options.serves).isCommanded) {
        this.pipes = new KidPipes(on, openPipe)
        this.#parts.push(this.pipes)
        for (const each of makers) this.#parts.push(each.forKid?.(wanted, this, openPipe) ?? {})
      }
    } catch (error) {
      for (const part of this.#parts) part.abandon?.()
      throw error
    }
    try {
      const events = {
        spawned: (pid: number) => on.spawned?.(pid),
        ended: (end: KidEnd) => this.#end({ asked: this.#isAsked(end), ...end }),
        broke: (detail: string) => on.broke(detail),
      }
      this.#process =
        launcher?.launch(wanted, this.#parts, events) ??
        launchKid(wanted, this.output.kidFds, this.#parts, events)
    } catch (error) {
      setImmediate(() => this.#end({ code: null, signal: null, spawnError: error as Error }))
    }
    const next = this.#process === undefined ? 'abandon' : 'start'
    for (const part of this.#parts) part[next]?.()
  }

  /** The pid; undefined if the kid could not be spawned. */
  get pid(): number | undefined {
    return this.#process?.pid
  }

  /** Tells the kid to leave: by a command, or by SIGTERM if it takes none. Returns the same as `pipes.send`. */
  leave(): 'sent' | 'full' | 'gone' {
    this.#isToLeave = true
    if (this.pipes !== undefined) return this.pipes.send(formatCommand({ type: 'leave' }))
    this.signal('SIGTERM')
    return 'sent'
  }

  /** Reads nothing more from the kid. */
  ignore(): void {
    for (const part of this.#parts) part.ignore?.()
  }

  openInspector(): boolean {
    return this.#process?.openInspector() === true
  }

  /** Sends a signal, unless the process is over: another process may have its number by then. */
  signal(signal: NodeJS.Signals): void {
    if (this.#process?.signal(signal)) this.#sent.add(signal)
    // It may belong to another user. A kid of ours ends when its parent seems to have gone.
    else this.pipes?.endCommands()
  }

  /** The kid is dead. Settles when everything that it has written was read, or after a short time. Never rejects. */
  async lastWords(): Promise<void> {
    await Promise.all(this.#parts.map((part) => part.end?.()))
  }

  /** A program that was given as `app` hears SIGTERM or SIGINT in its kid when it is to leave, and may end by that. */
  #isAsked({ code, signal }: ProcessEnd): boolean {
    if (signal !== null && this.#sent.has(signal)) return true
    return this.#isToLeave && (endsOfLeaving.has(signal ?? '') || endsOfLeaving.has(code ?? 0))
  }

  #end(end: KidEnd): void {
    for (const part of this.#parts) part.reaped?.()
    this.#on.end(end)
  }
}
