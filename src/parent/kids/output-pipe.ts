/** The pipe that carries one kid's standard output, or its standard error. Each kid has two. */

import { performance } from 'node:perf_hooks'
import pTimeout from 'p-timeout'
import { close, mayGiveMore, read } from '../../system/descriptors.js'
import { Watch } from '../../system/watch.js'
import { Outcome } from './outcome.js'
import type { OpenPipe } from './spawn/pipes.js'

/*
 * A kid may write without end, and the others must be served meanwhile. So the parent reads little
 * at a time, and only for a part of each turn of the event loop. What remains in the pipe makes the
 * watch fire again.
 */

/** What is read at once, in bytes. Even if all lines are empty, they cost the parent about a millisecond. */
const little = Buffer.allocUnsafe(1_024)
/** What is read at once of a flood: a whole pipe. */
const much = Buffer.allocUnsafe(65_536)
/** How long a kid that writes too much must wait for the next read, in milliseconds. Its own writes may wait as long. */
const rest = 20
/** How long the output of all kids together may hold up one turn of the event loop, in milliseconds. */
const mostOfTurn = 2
/** How long, in milliseconds, to wait for more from a dead kid, because another process may keep its pipe open. */
export const afterlife = 500

/** When the output of kids has had its time in this turn; undefined if nothing was read yet. */
let turnOver: number | undefined

function hasTime(): boolean {
  const now = performance.now()
  if (turnOver === undefined) {
    turnOver = now + mostOfTurn
    setImmediate(() => {
      turnOver = undefined
    })
  }
  return now < turnOver
}

/** What the pipe calls when it is read. */
export interface OutputEvents {
  /** These bytes are valid only during the call. */
  bytes(chunk: Buffer): void
  /** Whether to read a whole pipe at once and then rest, for bytes that cost little to handle. */
  isFlood?(): boolean
  /** How long, in milliseconds, to rest after a read of a flood that gave so many bytes. Default: 20. */
  restAfter?(bytes: number): number
}

export class OutputPipe {
  /** The kid's end. */
  readonly kidFd: number
  /** Settles when nothing more will come. */
  readonly #ended = new Outcome()
  readonly #fd: number
  readonly #on: OutputEvents
  readonly #watch: Watch
  #timer: NodeJS.Timeout | undefined
  #closed = false
  #isKidDead = false

  /** Opens the pipe. @throws SystemError if there are no descriptors for it */
  constructor(on: OutputEvents, open: OpenPipe) {
    this.#on = on
    const { readFd, writeFd } = open('readFd')
    this.#fd = readFd
    this.kidFd = writeFd
    this.#watch = new Watch(readFd, () => this.#read())
  }

  /** Closes the kid's end, and begins to read. The kid already has it. */
  start(): void {
    close(this.kidFd)
    this.#watch.start()
  }

  /** Closes both ends. No kid has one. */
  abandon(): void {
    close(this.kidFd)
    this.close()
  }

  /** The kid is dead. Settles when everything was read, or after a short time. Never rejects. */
  async end(): Promise<void> {
    this.#isKidDead = true
    await pTimeout(this.#ended.promise, { milliseconds: afterlife, fallback: () => undefined })
    // A busy parent may not have got to the kid's last lines, which usually explain its death.
    if (!this.#closed) this.#readChunk(much)
    this.close()
  }

  /** Reads nothing more. May be called again. */
  close(): void {
    if (this.#closed) return
    this.#closed = true
    clearTimeout(this.#timer)
    this.#watch.close()
    close(this.#fd)
    this.#ended.settle()
  }

  #read(): void {
    if (!hasTime()) return
    const began = performance.now()
    do {
      const buffer = this.#on.isFlood?.() ? much : little
      const bytes = this.#readChunk(buffer)
      if (bytes <= 0 || this.#closed) return
      if (this.#on.isFlood?.()) {
        this.#pause(this.#on.restAfter?.(bytes) ?? rest)
        return
      }
      if (bytes < buffer.length) return
    } while (hasTime())
    // This pipe has used up the turn. Without a pause it would also be first in the next one.
    if (!this.#isKidDead) this.#pause(Math.min(performance.now() - began, rest))
  }

  /** Returns the result of read(2). */
  #readChunk(buffer: Buffer): number {
    const bytes = read(this.#fd, buffer)
    if (bytes > 0) this.#on.bytes(buffer.subarray(0, bytes))
    // The last writer has gone. If the pipe cannot be read, treat it the same way.
    else if (!mayGiveMore(bytes)) this.close()
    return bytes
  }

  #pause(milliseconds: number): void {
    this.#watch.stop()
    this.#timer = setTimeout(() => this.#watch.start(), milliseconds)
  }
}
