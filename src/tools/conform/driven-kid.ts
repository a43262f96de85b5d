/** A kid under test. It is started as the parent starts a kid. A case sends it commands and reads its answers. */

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

/** The kid has failed a case. The message is printed after the title: what was expected, and what came. */
export class Failure extends Error {}

/** The answer to an order. */
export type Answer = Extract<Status, { type: 'accepted' | 'failed' }>

/** How often, in milliseconds, to check conditions that have no event. */
const lookAgain = 10
/** How long, in milliseconds, a kid that has closed its pipes may take to die. */
const dying = 500
/** How many lines to show: of what the kid said in a case, and of its standard output and error. */
const mostShown = 6

export class DrivenKid {
  /** How the kid ended; undefined while it lives. */
  end: KidEnd | undefined
  /** The kid's answers by order number, and the connections that it has reported as ended. */
  readonly answers = new Map<number, Answer>()
  readonly ended = new EndedConnections()
  readonly #process: KidProcess
  readonly #judge: Judge
  readonly #output: string[] = []
  readonly #watchers = new Set<() => void>()
  #said: string[] = []
  #breach: string | undefined
  /** What the kid has done to its command pipe. */
  #deaf: string | undefined
  #hungUp = false

  /** Starts the kid. Throws SystemError if there are no descriptors for its pipes. Any later failure appears in `end`. */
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

  /** How many connections the kid serves at once; 0 until it is up. */
  get slots(): number {
    return this.#judge.slots
  }

  /** How many connections the kid holds, by its own account. */
  get held(): number {
    return this.#judge.held
  }

  /** How many of these are parked. */
  get parked(): number {
    return this.#judge.parked
  }

  /** Whether the kid takes no normal order at present, and whether it takes standing orders then. */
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

  /** The last lines of the kid's standard output and error. They are complete after `dispose`. */
  get output(): readonly string[] {
    return this.#output
  }

  /** Writes to the command pipe, whole lines or parts. Throws Failure if the kid does not read them. */
  async send(text: string): Promise<void> {
    const result = this.#process.pipes?.send(text) ?? 'gone'
    if (result === 'sent') return
    this.#deaf = result === 'full' ? 'let its command pipe fill up' : 'closed its command pipe'
    // The kid is probably dying. How it dies says more than the closed pipe, so wait for that.
    await this.until(() => undefined, dying, 'it to read its commands')
  }

  /** Returns the line of an order, `standing` or not, and counts the order as given. */
  orderLine(seq: number, listener: number, count: number, standing: boolean): string {
    this.#judge.ordered(seq, listener, count, standing)
    return formatCommand({ type: standing ? 'next' : 'accept', seq, listener, count })
  }

  /** Returns the line that tells the kid to leave, and counts it as sent. */
  leaveLine(): string {
    this.#judge.toldToLeave()
    return formatCommand({ type: 'leave' })
  }

  /** The kid was asked for a report, so it may send one. */
  mayReport(): void {
    this.#judge.asked()
  }

  /** Sends a ping. Settles when the kid has answered it. Throws Failure if it does not within `limit` milliseconds. */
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

  /** Reads everything that the kid has said so far. */
  readDry(): void {
    this.#process.pipes?.readDry()
  }

  /** Forgets what the kid said, because another case begins. */
  forget(): void {
    this.#said = []
  }

  /** Something has changed. Lets `until` look again. */
  changed(): void {
    for (const watcher of [...this.#watchers]) watcher()
  }

  /**
   * Calls `look` until it returns something other than undefined, and returns that. Throws Failure if that takes longer
   * than `limit` milliseconds, if the kid breaks the protocol, or if it ends and not `mayEnd`. The message says what was
   * `expected`, and after a timeout also the `hint`. Throws what `look` throws.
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
      // This process may have been blocked. What the kid said in time is then still in the pipe.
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

  /** Throws Failure if the kid has broken the protocol, or has ended without having said that it leaves. */
  check(): void {
    this.readDry()
    if (this.#breach !== undefined || (this.end !== undefined && !this.saidLeaving)) {
      throw this.#failure('it to keep running')
    }
  }

  /** Kills the kid if it lives. Settles when the kid is gone and its last output was read. */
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
    // Later, when everything from the same write was read: the answer may come after a line on an earlier order.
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

/** Says how a kid ended, in words that follow "it". */
export function howItEnded({ code, signal, spawnError }: KidEnd): string {
  if (spawnError !== undefined) return `could not be started: ${reasonOf(spawnError)}`
  return signal === null ? `exited with code ${code}` : `was killed by ${signal}`
}
