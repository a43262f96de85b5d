/**
 * The kid under test. It is spawned the same way as by a real parent, and the cases send it
 * commands and check its status lines.
 */

import pTimeout from 'p-timeout'
import { reasonOf } from '../../errors.js'
import { formatDuration } from '../../options/durations.js'
import type { Options } from '../../options/registry.js'
import { type KidEnd, KidProcess } from '../../parent/kids/kid-process.js'
import { pinRelease } from '../../parent/kids/spawn/release.js'
import { settingsOf } from '../../parent/loop/settings.js'
import { formatCommand } from '../../protocol/commands.js'
import { formatStatus, type Status } from '../../protocol/statuses.js'
import type { Listener } from '../../system/sockets/listeners.js'
import { EndedConnections } from './ended.js'
import { Judge } from './judge.js'

/**
 * The kid has failed a case. The message, printed after the title, gives the expected and the
 * actual behavior.
 */
export class Failure extends Error {}

/** A kid's reply to an order. */
export type Answer = Extract<Status, { type: 'accepted' | 'failed' }>

/** Polling interval for conditions that have no event. */
const lookAgain = 10
/** How long to wait for a kid to exit after it has closed its pipes. */
const dying = 500
/** Maximum number of status lines, and of stdout and stderr lines, to show for a failed case. */
const mostShown = 6

export class DrivenKid {
  /** The kid's exit status, or undefined while it is running. */
  end: KidEnd | undefined
  /** The kid's replies to orders, by sequence number. */
  readonly answers = new Map<number, Answer>()
  readonly ended = new EndedConnections()
  readonly #process: KidProcess
  readonly #judge: Judge
  readonly #output: string[] = []
  readonly #watchers = new Set<() => void>()
  #said: string[] = []
  #breach: string | undefined
  /** Set when a write to the command pipe fails: the kid has closed it or let it fill up. */
  #deaf: string | undefined
  #hungUp = false

  /**
   * Spawns the kid. Throws SystemError if there are no file descriptors for its pipes. Later
   * failures are reported in `end`.
   */
  constructor(options: Options, listeners: readonly Listener[], number: number) {
    this.#judge = new Judge(settingsOf(options, listeners))
    this.#process = new KidProcess(
      {
        options,
        release: pinRelease(options),
        listeners,
        numbers: { number, index: 0, generation: 1 },
        files: [],
      },
      {
        status: (status) => this.#hear(status),
        broke: (detail) => this.#break(detail),
        hangup: () => {
          this.#hungUp = true
        },
        end: (end) => {
          this.end = end
          this.changed()
        },
        output: ({ text }) => {
          this.#output.push(text)
          if (this.#output.length > mostShown) this.#output.shift()
        },
      },
    )
    this.#process.output.release()
  }

  /** The number of connections that the kid can serve at once; 0 until it is up. */
  get slots(): number {
    return this.#judge.slots
  }

  /** The number of open connections, according to the kid's status lines. */
  get held(): number {
    return this.#judge.held
  }

  /** The number of parked connections, which are included in `held`. */
  get parked(): number {
    return this.#judge.parked
  }

  /** Whether all slots are taken, so that the kid can take only standing orders. */
  get isBusy(): boolean {
    return this.#judge.isBusy
  }
  get takesStanding(): boolean {
    return this.#judge.takesStanding
  }

  get takesPings(): boolean {
    return this.#judge.takesPings
  }

  get saidLeaving(): boolean {
    return this.#judge.saidLeaving
  }

  /** The last lines of the kid's stdout and stderr. Complete only after `dispose`. */
  get output(): readonly string[] {
    return this.#output
  }

  /**
   * Writes whole or partial lines to the command pipe. Throws ConformanceFailure if the pipe is
   * full or closed.
   */
  async send(text: string): Promise<void> {
    const result = this.#process.pipes?.send(text) ?? 'gone'
    if (result === 'sent') return
    this.#deaf = result === 'full' ? 'let its command pipe fill up' : 'closed its command pipe'
    // The kid is probably exiting. Wait for that, because its exit status explains more than the
    // closed pipe does.
    await this.until(() => undefined, dying, 'it to read its commands')
  }

  /** Records a normal or standing order as sent, and returns its command line. */
  orderLine(seq: number, listener: number, count: number, standing: boolean): string {
    this.#judge.ordered(seq, listener, count, standing)
    return formatCommand({ type: standing ? 'next' : 'accept', seq, listener, count })
  }

  /** Records the `leave` command as sent, and returns its command line. */
  leaveLine(): string {
    this.#judge.toldToLeave()
    return formatCommand({ type: 'leave' })
  }

  /** Records that a report was requested, so that sending one is not a protocol violation. */
  mayReport(): void {
    this.#judge.asked()
  }

  /** Sends a ping and waits for the pong. Throws ConformanceFailure after `timeoutMs`. */
  async ping(limit: number): Promise<void> {
    this.#judge.pinged()
    await this.send(formatCommand({ type: 'ping' }))
    await this.until(() => !this.#judge.owesPong || undefined, limit, '"pong"')
  }

  /** Closes the command pipe. */
  endCommands(): void {
    this.#process.pipes?.endCommands()
  }

  signal(name: NodeJS.Signals): void {
    this.#process.signal(name)
  }

  /** Synchronously reads all status lines that are waiting in the pipe. */
  readDry(): void {
    this.#process.pipes?.readDry()
  }

  /** Clears the recorded status lines at the start of a new case. */
  forget(): void {
    this.#said = []
  }

  /** Makes every pending `waitFor` check its condition again. */
  changed(): void {
    for (const watcher of [...this.#watchers]) watcher()
  }

  /**
   * Calls `poll` until it returns something other than undefined, and returns that value. Throws
   * ConformanceFailure after `timeoutMs`, on a protocol violation, or if the kid exits and `mayEnd`
   * is false. The error message includes `expected`, and also `hint` after a timeout. Errors thrown
   * by `poll` propagate.
   */
  async until<T>(
    look: () => T | undefined,
    limit: number,
    expected: string,
    { mayEnd = false, hint = '' } = {},
  ): Promise<T> {
    const find = () => {
      if (this.#breach !== undefined) throw this.#failure(expected)
      const found = look()
      if (found === undefined && this.end !== undefined && !mayEnd) throw this.#failure(expected)
      return found
    }
    let watcher = () => {}
    const found = new Promise<T>((resolve, reject) => {
      watcher = () => {
        try {
          const result = find()
          if (result !== undefined) resolve(result)
        } catch (error) {
          reject(error)
        }
      }
      watcher()
    })
    const fallback = () => {
      // Our own event loop may have been blocked, in which case a timely reply is still in the
      // pipe.
      this.readDry()
      const result = find()
      if (result !== undefined) return result
      throw this.#failure(`${expected} within ${formatDuration(limit)}`, hint)
    }
    this.#watchers.add(watcher)
    const timer = setInterval(watcher, lookAgain)
    try {
      return await pTimeout(found, { milliseconds: limit, fallback })
    } finally {
      clearInterval(timer)
      this.#watchers.delete(watcher)
    }
  }

  /**
   * Throws ConformanceFailure if the kid has violated the protocol, or has exited without sending
   * `leaving`.
   */
  check(): void {
    this.readDry()
    if (this.#breach !== undefined || (this.end !== undefined && !this.saidLeaving)) {
      throw this.#failure('it to keep running')
    }
  }

  /**
   * Kills the kid if it is running. Resolves when it has exited and all its output has been read.
   */
  async dispose(): Promise<void> {
    this.#process.ignore()
    this.#process.signal('SIGKILL')
    await new Promise<void>((resolve) => {
      const ended = () => {
        if (this.end !== undefined) resolve()
      }
      this.#watchers.add(ended)
      ended()
    })
    await this.#process.output.end()
  }

  #hear(status: Status): void {
    this.#said.push(formatStatus(status).trimEnd())
    if (status.type === 'accepted' || status.type === 'failed') {
      this.answers.set(status.seq, status)
    }
    this.ended.hear(status)
    const breach = this.#judge.hear(status)
    if (breach !== undefined) this.#break(`it ${breach}`)
    // Defer until all lines of the same write are parsed: the reply may follow a line about an
    // earlier order.
    queueMicrotask(() => this.changed())
  }

  #break(detail: string): void {
    this.#breach ??= detail
    this.changed()
  }

  #failure(expected: string, hint = ''): Failure {
    const said = this.#said.slice(-mostShown).map((line) => `"${line}"`)
    if (said.length < this.#said.length) said.unshift('...')
    const breach = this.#breach === undefined ? '' : `violated the protocol: ${this.#breach}`
    const came = said.length > 0 ? `sent ${said.join(', ')}` : breach === '' && 'sent nothing'
    const ended =
      this.end === undefined ? this.#hungUp && 'closed its status pipe' : howItEnded(this.end)
    const what = [came, this.#deaf, ended].filter(Boolean).join(', and ')
    const both = [breach, what].filter((part) => part !== '').join('; it ')
    return new Failure(`expected ${expected}, but it ${both}${hint}`)
  }
}

/** Describes how a kid exited, as a phrase that follows "it". */
export function howItEnded({ code, signal, spawnError }: KidEnd): string {
  if (spawnError !== undefined) return `could not be started: ${reasonOf(spawnError)}`
  return signal === null ? `exited with code ${code}` : `was killed by ${signal}`
}
