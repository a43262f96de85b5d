/**
 * The kid under test. It is spawned the same way as by a real parent, and the cases send it
 * commands and check its status lines.
 */

import pTimeout from 'p-timeout'
import { firstLineOfError } from '../../common/errors.js'
import { getKidState } from '../../core/kids/kid-states.js'
import { stringifyDuration } from '../../options/durations.js'
import type { Options } from '../../options/registry.js'
import { type KidExit, KidProcess } from '../../parent/kids/kid-process.js'
import { pinRelease } from '../../parent/kids/spawn/release.js'
import { buildCoreSettings } from '../../parent/loop/settings.js'
import { formatCommand } from '../../protocol/commands.js'
import { formatStatus, type Status } from '../../protocol/statuses.js'
import type { Listener } from '../../system/sockets/listeners.js'
import { EndedConnections } from './ended-connections.js'
import { ProtocolChecker } from './protocol-checker.js'

/**
 * The kid has failed a case. The message, printed after the title, gives the expected and the
 * actual behavior.
 */
export class ConformanceFailure extends Error {}

/** A kid's reply to an order. */
type OrderReply = Extract<Status, { type: 'accepted' | 'failed' }>

/** Polling interval for conditions that have no event. */
const pollIntervalMs = 10
/** How long to wait for a kid to exit after it has closed its pipes. */
const exitWaitMs = 500
/** Maximum number of status lines, and of stdout and stderr lines, to show for a failed case. */
const maxLinesShown = 6

export class KidUnderTest {
  /** The kid's exit status, or undefined while it is running. */
  exitStatus: KidExit | undefined
  /** The kid's replies to orders, by sequence number. */
  readonly repliesBySeq = new Map<number, OrderReply>()
  readonly endedConnections = new EndedConnections()
  /** The last lines of the kid's stdout and stderr. Complete only after `dispose`. */
  readonly recentOutput: string[] = []
  readonly #process: KidProcess
  readonly #checker: ProtocolChecker
  readonly #watchers = new Set<() => void>()
  #statusLines: string[] = []
  #protocolViolation: string | undefined
  /** Set when a write to the command pipe fails: the kid has closed it or let it fill up. */
  #commandPipeProblem: string | undefined
  #statusPipeClosed = false

  /**
   * Spawns the kid. Throws SystemError if there are no file descriptors for its pipes. Later
   * failures are reported in `end`.
   */
  constructor(options: Options, listeners: readonly Listener[], number: number) {
    this.#checker = new ProtocolChecker(buildCoreSettings(options, listeners))
    this.#process = new KidProcess(
      {
        options,
        release: pinRelease(options),
        listeners,
        identifiers: { number, index: 0, generation: 1 },
        files: [],
      },
      {
        onStatus: (status) => this.#onStatus(status),
        onProtocolViolation: (detail) => this.#onViolation(detail),
        onHangup: () => {
          this.#statusPipeClosed = true
        },
        onExit: (end) => {
          this.exitStatus = end
          this.notifyWatchers()
        },
        onOutputLine: ({ text }) => {
          this.recentOutput.push(text)
          if (this.recentOutput.length > maxLinesShown) this.recentOutput.shift()
        },
      },
    )
    this.#process.output.releaseWithheldLines()
  }

  /** The number of connections that the kid can serve at once; 0 until it is up. */
  get slots(): number {
    return this.#checker.kid.slots
  }

  /** The number of open connections, according to the kid's status lines. */
  get openConnectionCount(): number {
    return this.#checker.kid.held + this.#checker.kid.parked
  }

  /** The number of parked connections, which are included in `openConnectionCount`. */
  get parkedCount(): number {
    return this.#checker.kid.parked
  }

  /** Whether all slots are taken, so that the kid can take only standing orders. */
  get isBusy(): boolean {
    return getKidState(this.#checker.kid) === 'busy'
  }
  get supportsStandingOrders(): boolean {
    return this.#checker.kid.supportsStandingOrders
  }

  get supportsPing(): boolean {
    return this.#checker.kid.supportsPing
  }

  get hasAnnouncedLeaving(): boolean {
    return this.#checker.kid.announcedLeaving
  }

  /**
   * Writes whole or partial lines to the command pipe. Throws ConformanceFailure if the pipe is
   * full or closed.
   */
  async send(text: string): Promise<void> {
    const result = this.#process.pipes?.send(text) ?? 'gone'
    if (result === 'sent') return
    this.#commandPipeProblem =
      result === 'full' ? 'let its command pipe fill up' : 'closed its command pipe'
    // The kid is probably exiting. Wait for that, because its exit status explains more than the
    // closed pipe does.
    await this.waitFor(() => undefined, exitWaitMs, 'it to read its commands')
  }

  /** Records a normal or standing order as sent, and returns its command line. */
  recordOrderLine(seq: number, listener: number, count: number, isStanding: boolean): string {
    this.#checker.recordOrder(seq, listener, count, isStanding)
    return formatCommand({ type: isStanding ? 'next' : 'accept', seq, listener, count })
  }

  /** Records the `leave` command as sent, and returns its command line. */
  recordLeaveLine(): string {
    this.#checker.recordLeave()
    return formatCommand({ type: 'leave' })
  }

  /** Records that a report was requested, so that sending one is not a protocol violation. */
  allowReport(): void {
    this.#checker.recordReportRequest()
  }

  /** Sends a ping and waits for the pong. Throws ConformanceFailure after `timeoutMs`. */
  async ping(timeoutMs: number): Promise<void> {
    this.#checker.recordPing()
    await this.send(formatCommand({ type: 'ping' }))
    await this.waitFor(() => !this.#checker.kid.ping || undefined, timeoutMs, '"pong"')
  }

  /** Closes the command pipe. */
  closeCommandPipe(): void {
    this.#process.pipes?.closeCommandPipe()
  }

  signal(name: NodeJS.Signals): void {
    this.#process.signal(name)
  }

  /** Synchronously reads all status lines that are waiting in the pipe. */
  drainStatusPipe(): void {
    this.#process.pipes?.readPendingStatuses()
  }

  /** Clears the recorded status lines at the start of a new case. */
  clearStatusLines(): void {
    this.#statusLines = []
  }

  /** Makes every pending `waitFor` check its condition again. */
  notifyWatchers(): void {
    for (const watcher of [...this.#watchers]) watcher()
  }

  /**
   * Calls `poll` until it returns something other than undefined, and returns that value. Throws
   * ConformanceFailure after `timeoutMs`, on a protocol violation, or if the kid exits and `mayEnd`
   * is false. The error message includes `expected`, and also `hint` after a timeout. Errors thrown
   * by `poll` propagate.
   */
  async waitFor<T>(
    poll: () => T | undefined,
    timeoutMs: number,
    expected: string,
    { mayEnd = false, hint = '' } = {},
  ): Promise<T> {
    const pollOrThrow = () => {
      if (this.#protocolViolation !== undefined) throw this.#createFailure(expected)
      const pollResult = poll()
      if (pollResult === undefined && this.exitStatus !== undefined && !mayEnd)
        throw this.#createFailure(expected)
      return pollResult
    }
    let watcher = () => {}
    const resultPromise = new Promise<T>((resolve, reject) => {
      watcher = () => {
        try {
          const result = pollOrThrow()
          if (result !== undefined) resolve(result)
        } catch (error) {
          reject(error)
        }
      }
      watcher()
    })
    const checkOnTimer = () => {
      // Our own event loop may have been blocked, in which case a timely reply is still in the
      // pipe.
      this.drainStatusPipe()
      const result = pollOrThrow()
      if (result !== undefined) return result
      throw this.#createFailure(`${expected} within ${stringifyDuration(timeoutMs)}`, hint)
    }
    this.#watchers.add(watcher)
    const timer = setInterval(watcher, pollIntervalMs)
    try {
      return await pTimeout(resultPromise, { milliseconds: timeoutMs, fallback: checkOnTimer })
    } finally {
      clearInterval(timer)
      this.#watchers.delete(watcher)
    }
  }

  /**
   * Throws ConformanceFailure if the kid has violated the protocol, or has exited without sending
   * `leaving`.
   */
  assertHealthy(): void {
    this.drainStatusPipe()
    if (
      this.#protocolViolation !== undefined ||
      (this.exitStatus !== undefined && !this.hasAnnouncedLeaving)
    ) {
      throw this.#createFailure('it to keep running')
    }
  }

  /**
   * Kills the kid if it is running. Resolves when it has exited and all its output has been read.
   */
  async dispose(): Promise<void> {
    this.#process.stopReading()
    this.#process.signal('SIGKILL')
    await new Promise<void>((resolve) => {
      const resolveIfEnded = () => {
        if (this.exitStatus !== undefined) resolve()
      }
      this.#watchers.add(resolveIfEnded)
      resolveIfEnded()
    })
    await this.#process.output.end()
  }

  #onStatus(status: Status): void {
    this.#statusLines.push(formatStatus(status).trimEnd())
    if (status.type === 'accepted' || status.type === 'failed') {
      this.repliesBySeq.set(status.seq, status)
    }
    this.endedConnections.onStatus(status)
    const violation = this.#checker.checkStatus(status)
    if (violation !== undefined) this.#onViolation(`it ${violation}`)
    // Defer until all lines of the same write are parsed: the reply may follow a line about an
    // earlier order.
    queueMicrotask(() => this.notifyWatchers())
  }

  #onViolation(detail: string): void {
    this.#protocolViolation ??= detail
    this.notifyWatchers()
  }

  #createFailure(expected: string, hint = ''): ConformanceFailure {
    const lines = this.#statusLines.slice(-maxLinesShown).map((line) => `"${line}"`)
    if (lines.length < this.#statusLines.length) lines.unshift('...')
    const violation =
      this.#protocolViolation === undefined
        ? ''
        : `violated the protocol: ${this.#protocolViolation}`
    const receivedText =
      lines.length > 0 ? `sent ${lines.join(', ')}` : violation === '' && 'sent nothing'
    const endedText =
      this.exitStatus === undefined
        ? this.#statusPipeClosed && 'closed its status pipe'
        : describeExit(this.exitStatus)
    const events = [receivedText, this.#commandPipeProblem, endedText]
      .filter(Boolean)
      .join(', and ')
    const details = [violation, events].filter((part) => part !== '').join('; it ')
    return new ConformanceFailure(`expected ${expected}, but it ${details}${hint}`)
  }
}

/** Describes how a kid exited, as a phrase that follows "it". */
export function describeExit({ code, signal, spawnError }: KidExit): string {
  if (spawnError !== undefined) return `could not be started: ${firstLineOfError(spawnError)}`
  return signal === null ? `exited with code ${code}` : `was killed by ${signal}`
}
