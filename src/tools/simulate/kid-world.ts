/** The world of a simulated kid: timers that the clock of the simulation moves, and descriptors that are no files. */

import type { Ages } from '../../kid/kernel/loop/resting.js'
import type { Watching, World } from '../../kid/kernel/loop/world.js'
import type { ConnectionEnd } from '../../system/descriptors.js'
import { negated } from '../../system/errno.js'
import type { Client } from './client.js'
import { later, Pipe } from './pipe.js'

/** Which descriptor is what. Those of connections follow from the numbers of their clients. */
export const fds = { orders: 3, statuses: 4, listeners: 10, connections: 1_000 }

/** What all processes share. */
export interface Kernel {
  readonly now: number
  /** A kid has set a timer. Its time is to come after so many milliseconds, or a little earlier or later. */
  set(kid: number, timer: Timer, milliseconds: number): void
  /** For how many milliseconds a kid stands still just now, in the middle of a call. */
  stall(): number
  /** How many connections wait at a listener. */
  depth(listener: number): number
  /** The next connection of a backlog, undefined if there is none, or the name of an error. */
  accept(kid: number, listener: number): Client | string | undefined
  /** A kid has something to do. */
  told(kid: number): void
  /** A kid has written to its parent. */
  wrote(kid: number): void
  /** The process of a kid has ended. */
  gone(kid: number): void
  /** A kid has closed a connection without serving it. */
  skipped(client: Client): void
  /** For how many milliseconds in all a kid has waited for a core. */
  coreWait(kid: number): number
  /** For how many milliseconds in all a kid has had nothing to do. */
  idleTime(kid: number): number
}

export class Timer {
  /** Undefined once it was cleared. */
  act: (() => void) | undefined
  /** The process may end without it. */
  isUnref = false

  constructor(act: () => void) {
    this.act = act
  }

  unref(): this {
    this.isUnref = true
    return this
  }
}

export class KidWorld implements World {
  readonly orders = new Pipe()
  readonly statuses = new Pipe()
  /** Accepted connections by their descriptors. */
  readonly clients = new Map<number, Client>()
  /** Timers whose time has come, and what waits for the check phase. */
  readonly due: Timer[] = []
  immediates: (() => void)[] = []
  /** Called while there is something to read; undefined if nobody listens. */
  hear: (() => void) | undefined
  /** How long the present call has taken: whoever blocks in it comes back later. */
  spent = 0
  /** The process has ended. */
  isOver = false
  readonly #number: number
  readonly #kernel: Kernel

  constructor(number: number, kernel: Kernel) {
    this.#number = number
    this.#kernel = kernel
  }

  now(): number {
    return this.#kernel.now + this.spent
  }

  setTimeout(act: () => void, milliseconds: number): Timer {
    const timer = new Timer(act)
    // Node.js cuts fractions off too.
    this.#kernel.set(this.#number, timer, Math.max(1, Math.trunc(milliseconds)))
    return timer
  }

  /** The time of a timer has come. */
  ring(timer: Timer): void {
    if (timer.act === undefined || this.isOver) return
    this.due.push(timer)
    this.#kernel.told(this.#number)
  }

  clearTimeout(timer: object | undefined): void {
    if (timer !== undefined) (timer as Timer).act = undefined
  }

  setImmediate(act: () => void): void {
    this.immediates.push(act)
  }

  watch(_fd: number, onReadable: (status: number) => void): Watching {
    const hear = () => onReadable(0)
    const start = () => {
      this.hear = hear
      this.#kernel.told(this.#number)
    }
    const stop = () => {
      this.hear = undefined
    }
    return { start, stop, ref: () => {}, unref: () => {} }
  }

  accept(fd: number): number {
    const found = this.#kernel.accept(this.#number, fd - fds.listeners)
    if (found === undefined) return later
    if (typeof found === 'string') return negated(found as Parameters<typeof negated>[0])
    const accepted = fds.connections + found.number
    this.clients.set(accepted, found)
    return accepted
  }

  read(_fd: number, buffer: Buffer): number {
    this.spent += this.#kernel.stall()
    return this.orders.read(buffer)
  }

  /** A process waits while a pipe is full, so nothing is lost: the kernel lets it go on when there is room. */
  writeText(_fd: number, text: string): number {
    if (this.statuses.isEnded) return negated('EPIPE')
    this.statuses.text += text
    this.#kernel.wrote(this.#number)
    return text.length
  }

  /** Whether an order has come, or the parent has gone. */
  get hasToHear(): boolean {
    return this.hear !== undefined && (this.orders.text !== '' || this.orders.isEnded)
  }

  /** Whether it waits for its parent to read. */
  get isHeldUp(): boolean {
    return this.statuses.text.length > this.statuses.size
  }

  close(fd: number): void {
    const client = this.clients.get(fd)
    if (client === undefined) return
    this.clients.delete(fd)
    this.#kernel.skipped(client)
  }

  isReadable(fd: number): boolean {
    if (fd < fds.connections) return this.#kernel.depth(fd - fds.listeners) > 0
    return this.agesOf(fd).received >= 0
  }

  /** An order that is still to come takes another turn. */
  waitUntil(): 'ready' | 'late' {
    return this.orders.text === '' ? 'late' : 'ready'
  }

  clientIsGone(fd: number): boolean {
    return this.clients.get(fd)?.isGone === true
  }

  pollEnd(fd: number): ConnectionEnd {
    return this.clientIsGone(fd) ? 'ended' : 'open'
  }

  hasUnreadBytes(fd: number): boolean {
    return (this.clients.get(fd)?.requests.length ?? 0) > 0
  }

  idleTime(): number {
    return this.#kernel.idleTime(this.#number)
  }

  agesOf(fd: number): Ages {
    const received = this.now() - (this.clients.get(fd)?.saidAt ?? Number.POSITIVE_INFINITY)
    return { sent: received, received }
  }

  isNear(): boolean {
    return false
  }

  coreWait(): number {
    return this.#kernel.coreWait(this.#number)
  }

  descriptorLimit(): number {
    return 1_000_000
  }

  setTitle(): void {}
}
