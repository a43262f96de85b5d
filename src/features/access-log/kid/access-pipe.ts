/**
 * The kid's end of the access log pipe. It never blocks: if the pipe is full, lines are buffered up
 * to a limit.
 */

import { setNonBlocking, wholeWrite, write } from '../../../system/descriptors.js'
import { errnoName } from '../../../system/errno.js'

/** The most bytes to buffer while the pipe is full. Further lines are dropped. */
const mostWaiting = 262_144
/** The retry delay for a full pipe. The parent drains the pipe at least ten times per second. */
const again = 10

/*
 * Lines from one event loop turn are written together, because a write costs more than formatting a
 * line. Each write is at most 4 KiB (PIPE_BUF), so it is atomic.
 */
export class AccessPipe {
  readonly #fd: number
  readonly #lost: (lines: number) => void
  readonly #bytes = Buffer.allocUnsafe(wholeWrite)
  /** Chunks of complete lines, each small enough for one write. */
  readonly #waiting: string[] = []
  #waitingBytes = 0
  #losses = 0
  #atEnd: NodeJS.Immediate | undefined
  #later: NodeJS.Timeout | undefined

  /**
   * `onDropped` is called after lines were dropped, once the pipe has room again or the process
   * exits.
   */
  constructor(fd: number, lost: (lines: number) => void) {
    this.#fd = fd
    this.#lost = lost
    setNonBlocking(fd, true)
  }

  /**
   * Queues an ASCII line of at most `wholeWrite` bytes, normally written at the end of this turn.
   * Never blocks.
   */
  readonly write = (line: string): void => {
    if (this.#waitingBytes + line.length > mostWaiting) {
      this.#losses++
      return
    }
    this.#waitingBytes += line.length
    const last = this.#waiting.at(-1)
    if (last === undefined || last.length + line.length > wholeWrite) {
      this.#waiting.push(line)
    } else this.#waiting[this.#waiting.length - 1] = last + line
    if (this.#later === undefined) this.#atEnd ??= setImmediate(this.flush)
  }

  /** Writes queued lines until the pipe is full. */
  readonly flush = (): void => {
    if (this.#atEnd !== undefined) clearImmediate(this.#atEnd)
    this.#atEnd = undefined
    clearTimeout(this.#later)
    this.#later = undefined
    for (let next = this.#waiting[0]; next !== undefined; next = this.#waiting[0]) {
      const result = write(this.#fd, this.#bytes, this.#bytes.write(next, 'latin1'))
      if (result < 0 && errnoName(result) === 'EAGAIN') {
        this.#later = setTimeout(this.flush, again).unref()
        return
      }
      // Any other error means that the parent is gone, and then the kid exits too.
      this.#waiting.shift()
      this.#waitingBytes -= next.length
    }
    this.#tellLosses()
  }

  /** Resolves when all lines are written, or after `timeoutMs`. */
  async written(patience: number): Promise<void> {
    const latest = performance.now() + patience
    this.flush()
    while (this.#waiting.length > 0 && performance.now() < latest) {
      await new Promise((resolve) => setTimeout(resolve, again))
      this.flush()
    }
  }

  /** Called on process exit. Lines that the pipe does not accept immediately are dropped. */
  end(): void {
    this.flush()
    for (const lines of this.#waiting.splice(0)) this.#losses += lines.split('\n').length - 1
    this.#tellLosses()
  }

  #tellLosses(): void {
    if (this.#losses === 0) return
    const losses = this.#losses
    this.#losses = 0
    this.#lost(losses)
  }
}
