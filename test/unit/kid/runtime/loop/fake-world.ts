/** A `KidIo` whose clock, timers, pipes and clients are controlled by the test. */

import { runInFreshContext } from '../../../../../src/kid/runtime/handler/fresh-context.js'
import type { KidIo } from '../../../../../src/kid/runtime/loop/kid-io.js'
import type { PeerState } from '../../../../../src/system/descriptors.js'
import { negatedErrno } from '../../../../../src/system/errno.js'

/** What the kernel knows about the client of an accepted socket. */
export interface FakeClient {
  /** `ended` is a half-close, and `gone` is a reset. */
  state: PeerState
  /** Whether a half-close came so long after the request that the client has given up. */
  hasClosedLate: boolean
  hasUnreadBytes: boolean
  isNear: boolean
  ages: { msSinceSent: number; msSinceReceived: number }
}

interface FakeTimer {
  readonly at: number
  readonly callback: () => void
  isRef: boolean
  unref(): FakeTimer
}

export class FakeWorld implements KidIo {
  timeScale = 1
  nowMs = 1_000_000
  idleMs = 0
  cpuWaitedMs = 0
  maxDescriptors = 1_024
  title = ''
  readonly timers = new Set<FakeTimer>()
  /** The text of each write to the status pipe. */
  readonly writes: string[] = []
  /** The results of the next reads from the command pipe: text, 0 for EOF, or a negated errno. */
  readonly input: (string | number)[] = []
  /** Input that arrives only while the kid blocks in `waitUntil`. */
  readonly lateInput: string[] = []
  isWatching = false
  onReadable = (): void => {}
  readonly closedFds: number[] = []
  readonly #backlogs = new Map<number, number[]>()
  readonly #clients = new Map<number, FakeClient>()
  #pollEndWork: (() => void)[] = []
  #immediates: (() => void)[] = []

  /** The results of the next accepts on a listener: descriptors, or negated errnos. */
  backlogOf(listenerFd: number): number[] {
    const backlog = this.#backlogs.get(listenerFd) ?? []
    this.#backlogs.set(listenerFd, backlog)
    return backlog
  }

  /** Adds a client to a listener's backlog, and returns the descriptor that it will get. */
  connect(listenerFd: number, client: Partial<FakeClient> = {}): number {
    const fd = 100 + this.#clients.size
    this.#clients.set(fd, {
      state: 'open',
      hasClosedLate: true,
      hasUnreadBytes: false,
      isNear: false,
      ages: { msSinceSent: 0, msSinceReceived: 0 },
      ...client,
    })
    this.backlogOf(listenerFd).push(fd)
    return fd
  }

  clientOf(fd: number): FakeClient {
    const client = this.#clients.get(fd)
    if (client === undefined || this.closedFds.includes(fd)) throw new Error(`${fd} is not open`)
    return client
  }

  /** Runs the work that waits for the end of a poll phase. */
  endPoll(): void {
    for (const work of this.#pollEndWork.splice(0)) runInFreshContext(work)
  }

  /** Runs the check phase of one event loop turn. */
  endTurn(): void {
    this.endPoll()
    const callbacks = this.#immediates
    this.#immediates = []
    for (const callback of callbacks) callback()
  }

  /** Runs the event loop for a while. It is idle between its callbacks. */
  advance(durationMs: number): void {
    const end = this.nowMs + durationMs
    for (let steps = 0; steps < 100_000; steps++) {
      if (this.#pollEndWork.length + this.#immediates.length > 0) {
        this.endTurn()
        continue
      }
      const [timer] = [...this.timers].filter(({ at }) => at <= end).sort((a, b) => a.at - b.at)
      const idleMs = Math.max(0, (timer?.at ?? end) - this.nowMs)
      this.nowMs += idleMs
      this.idleMs += idleMs
      if (timer === undefined) return
      this.timers.delete(timer)
      timer.callback()
    }
    throw new Error('the event loop never becomes idle')
  }

  /** Runs only the timers that are due after a while, as in the timers phase. */
  fireTimers(afterMs: number): void {
    this.nowMs += afterMs
    this.idleMs += afterMs
    for (const timer of [...this.timers])
      if (timer.at <= this.nowMs && this.timers.delete(timer)) timer.callback()
  }

  /** Lets time pass while the event loop is blocked. */
  block(durationMs: number): void {
    this.nowMs += durationMs
  }

  /** Whether a timer keeps the process alive. */
  get hasRefTimer(): boolean {
    return [...this.timers].some(({ isRef }) => isRef)
  }

  now = () => this.nowMs
  idleTimeMs = () => this.idleMs
  cpuWaitMs = () => this.cpuWaitedMs
  descriptorLimit = () => this.maxDescriptors
  setImmediate = (callback: () => void) => void this.#immediates.push(callback)
  hasPendingImmediates = () => this.#immediates.length > 0
  runAtPollEnd = (work: () => void) => void this.#pollEndWork.push(work)
  /** Runs the work at once. */
  runOnEmptyStack: KidIo['runOnEmptyStack'] = runInFreshContext
  clearTimeout = (timer: object | undefined) => void this.timers.delete(timer as FakeTimer)
  setTimeout = (callback: () => void, delayMs: number) => {
    const unref = () => Object.assign(timer, { isRef: false })
    const timer: FakeTimer = { at: this.nowMs + delayMs, callback, isRef: true, unref }
    this.timers.add(timer)
    return timer
  }
  setTitle = (title: string) => {
    this.title = title
  }
  watch: KidIo['watch'] = (_, onReadable) => {
    this.onReadable = onReadable as () => void
    const setWatching = (isWatching: boolean) => () => {
      this.isWatching = isWatching
    }
    return { start: setWatching(true), stop: setWatching(false), ref() {}, unref() {} }
  }
  read = (_: number, buffer: Buffer) => {
    const next = this.input.shift() ?? negatedErrno('EAGAIN')
    return typeof next === 'string' ? buffer.write(next) : next
  }
  waitUntil: KidIo['waitUntil'] = () => {
    const next = this.lateInput.shift()
    if (next === undefined) return 'late'
    this.input.push(next)
    return 'ready'
  }
  writeText = (_: number, text: string) => {
    this.writes.push(text)
    return text.length
  }
  accept = (fd: number) => this.backlogOf(fd).shift() ?? negatedErrno('EAGAIN')
  close = (fd: number) => {
    if (this.closedFds.includes(fd)) throw new Error('EBADF')
    this.closedFds.push(fd)
  }
  isReadable = (fd: number) =>
    this.#clients.has(fd) ? this.hasUnreadBytes(fd) : this.backlogOf(fd).length > 0
  hasUnreadBytes = (fd: number) => this.clientOf(fd).hasUnreadBytes
  pollPeerState = (fd: number) => this.clientOf(fd).state
  isNear = (fd: number) => this.clientOf(fd).isNear
  tcpAgesOf = (fd: number) => this.clientOf(fd).ages
  isClientGone = (fd: number, countsClose: boolean) => {
    const { state, hasClosedLate } = this.clientOf(fd)
    return state === 'gone' || (state === 'ended' && countsClose && hasClosedLate)
  }
}
