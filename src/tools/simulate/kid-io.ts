/** The World of a simulated kid: timers on the virtual clock, and fake file descriptors. */

import type { TcpIdleTimes } from '../../kid/runtime/loop/idle-connections.js'
import type { KidIo, WatchControl } from '../../kid/runtime/loop/kid-io.js'
import type { PeerState } from '../../system/descriptors.js'
import { negatedErrno } from '../../system/errno.js'
import type { ConnectionOutcome, SimulatedClient } from './client.js'
import { SimulatedPipe, wouldBlockResult } from './pipe.js'

/**
 * The fake file descriptor numbers. A connection's fd is `connections` plus the number of its
 * client.
 */
export const fakeFds = { orders: 3, statuses: 4, listeners: 10, connections: 1_000 }

/** The simulated kernel, as a kid uses it. */
export interface KidKernel {
  readonly now: number
  /** Schedules a kid's timer. It may fire slightly early or late. */
  scheduleTimer(kid: number, timer: Timer, milliseconds: number): void
  /** How many milliseconds the kid stalls in the current system call. */
  stallMs(): number
  /** The number of connections in a listener's backlog. */
  backlogLength(listener: number): number
  /** Returns the next connection in the backlog, undefined if it is empty, or an errno name. */
  accept(kid: number, listener: number): SimulatedClient | string | undefined
  /** Wakes a kid because it has work to do. */
  wakeKid(kid: number): void
  /** A kid has written to its status pipe. */
  onKidWrote(kid: number): void
  /** A kid's process has exited. */
  onKidExit(kid: number): void
  /** The outcome is `skip` if a kid has closed a connection without serving it. */
  onConnectionEnded(client: SimulatedClient, outcome: ConnectionOutcome): void
  /** The total milliseconds that a kid has waited for a CPU. */
  cpuWaitMs(kid: number): number
  /** The total milliseconds that a kid has been idle. */
  idleTimeMs(kid: number): number
}

export class Timer {
  /** undefined once the timer has been cleared. */
  callback: (() => void) | undefined
  /** The timer does not keep the process alive. */
  isUnref = false

  constructor(callback: () => void) {
    this.callback = callback
  }

  unref(): this {
    this.isUnref = true
    return this
  }
}

export class SimulatedKidIo implements KidIo {
  readonly timeScale = 1
  readonly commandPipe = new SimulatedPipe()
  readonly statusPipe = new SimulatedPipe()
  /** The memory of the kid's journal, if it has one. */
  journalBuffer: ArrayBuffer | undefined
  /** Accepted connections, by file descriptor. */
  readonly clients = new Map<number, SimulatedClient>()
  /** Expired timers whose callbacks have not run yet. */
  readonly expiredTimers: Timer[] = []
  /** The callback for a readable command pipe; undefined while the pipe is not watched. */
  onCommandsReadable: (() => void) | undefined
  /** Milliseconds spent blocking in the current call, which `now` adds to the clock. */
  blockedMs = 0
  hasExited = false
  readonly #pollEndWork: (() => void)[] = []
  readonly #immediates: (() => void)[] = []
  readonly #kidNumber: number
  readonly #kernel: KidKernel

  constructor(number: number, kernel: KidKernel) {
    this.#kidNumber = number
    this.#kernel = kernel
  }

  now(): number {
    return this.#kernel.now + this.blockedMs
  }

  setTimeout(callback: () => void, milliseconds: number): Timer {
    const timer = new Timer(callback)
    // Node.js also truncates fractional delays.
    this.#kernel.scheduleTimer(this.#kidNumber, timer, Math.max(1, Math.trunc(milliseconds)))
    return timer
  }

  /** Queues the callback of a timer that has expired. */
  fireTimer(timer: Timer): void {
    if (timer.callback === undefined || this.hasExited) return
    this.expiredTimers.push(timer)
    this.#kernel.wakeKid(this.#kidNumber)
  }

  clearTimeout(timer: object | undefined): void {
    if (timer !== undefined) (timer as Timer).callback = undefined
  }

  setImmediate(callback: () => void): void {
    this.#immediates.push(callback)
  }

  hasPendingImmediates(): boolean {
    return this.#immediates.length > 0
  }

  runAtPollEnd(work: () => void): void {
    this.#pollEndWork.push(work)
  }

  /** How many callbacks wait for the end of the poll phase, and how many immediates. */
  get checkPhaseCounts(): readonly [number, number] {
    return [this.#pollEndWork.length, this.#immediates.length]
  }

  get hasCheckPhaseWork(): boolean {
    return this.#pollEndWork.length + this.#immediates.length > 0
  }

  /** Runs the work that waits for the end of a poll phase. */
  endPoll(): void {
    for (const work of this.#pollEndWork.splice(0)) work()
  }

  /** Ends an event loop turn. Returns whether any callback ran. */
  runCheckPhase(): boolean {
    const hadWork = this.hasCheckPhaseWork
    this.endPoll()
    for (const callback of this.#immediates.splice(0)) callback()
    return hadWork
  }

  runOnEmptyStack(work: () => void): void {
    work()
  }

  watch(_fd: number, onReadable: (status: number) => void): WatchControl {
    const onCommandsReadable = () => onReadable(0)
    const start = () => {
      this.onCommandsReadable = onCommandsReadable
      this.#kernel.wakeKid(this.#kidNumber)
    }
    const stop = () => {
      this.onCommandsReadable = undefined
    }
    return { start, stop, ref: () => {}, unref: () => {} }
  }

  accept(fd: number): number {
    const acceptResult = this.#kernel.accept(this.#kidNumber, fd - fakeFds.listeners)
    if (acceptResult === undefined) return wouldBlockResult
    if (typeof acceptResult === 'string')
      return negatedErrno(acceptResult as Parameters<typeof negatedErrno>[0])
    const acceptedFd = fakeFds.connections + acceptResult.number
    this.clients.set(acceptedFd, acceptResult)
    return acceptedFd
  }

  read(_fd: number, buffer: Buffer): number {
    this.blockedMs += this.#kernel.stallMs()
    return this.commandPipe.read(buffer)
  }

  /**
   * Never fails on a full pipe. Like a blocking write, it suspends the process until there is room.
   */
  writeText(_fd: number, text: string): number {
    if (this.statusPipe.isClosed) return negatedErrno('EPIPE')
    this.statusPipe.bufferedText += text
    this.#kernel.onKidWrote(this.#kidNumber)
    return text.length
  }

  /** Whether the command pipe is watched and has data or EOF. */
  get hasPendingCommands(): boolean {
    return (
      this.onCommandsReadable !== undefined &&
      (this.commandPipe.bufferedText !== '' || this.commandPipe.isClosed)
    )
  }

  /** Whether the kid is blocked on a full status pipe. */
  get isBlockedOnWrite(): boolean {
    return this.statusPipe.bufferedText.length > this.statusPipe.capacityBytes
  }

  close(fd: number): void {
    const client = this.clients.get(fd)
    if (client === undefined) return
    this.clients.delete(fd)
    this.#kernel.onConnectionEnded(client, 'skip')
  }

  isReadable(fd: number): boolean {
    if (fd < fakeFds.connections) return this.#kernel.backlogLength(fd - fakeFds.listeners) > 0
    return this.tcpAgesOf(fd).msSinceReceived >= 0
  }

  /** Never blocks: a command that has not arrived yet is read in a later turn. */
  waitUntil(): 'ready' | 'late' {
    return this.commandPipe.bufferedText === '' ? 'late' : 'ready'
  }

  isClientGone(fd: number): boolean {
    return this.clients.get(fd)?.hasDisconnected === true
  }

  pollPeerState(fd: number): PeerState {
    return this.isClientGone(fd) ? 'ended' : 'open'
  }

  hasUnreadBytes(fd: number): boolean {
    return (this.clients.get(fd)?.requests.length ?? 0) > 0
  }

  idleTimeMs(): number {
    return this.#kernel.idleTimeMs(this.#kidNumber)
  }

  tcpAgesOf(fd: number): TcpIdleTimes {
    const sinceSentMs = this.now() - (this.clients.get(fd)?.lastSentAt ?? Number.POSITIVE_INFINITY)
    return { msSinceSent: sinceSentMs, msSinceReceived: sinceSentMs }
  }

  isNear(): boolean {
    return false
  }

  cpuWaitMs(): number {
    return this.#kernel.cpuWaitMs(this.#kidNumber)
  }

  descriptorLimit(): number {
    return 1_000_000
  }

  setTitle(): void {}
}
