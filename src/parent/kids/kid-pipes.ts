/** The parent's ends of a kid's command pipe and status pipe. */

import { FEATURES, environmentNames as names, PROTOCOL_VERSION } from '../../protocol/limits.js'
import { LineSplitter } from '../../protocol/line-splitter.js'
import { parseStatus, type Status } from '../../protocol/statuses.js'
import { close, mayGiveMore, read, setNonBlocking, writeText } from '../../system/descriptors.js'
import { errnoName } from '../../system/errno.js'
import { type OnReadable, Watch } from '../../system/watch.js'
import type { InKid, KidPart } from './spawn/kid-part.js'
import { type OpenPipe, openBothWays } from './spawn/pipes.js'

/*
 * One buffer for all kids, because each read is split into lines before the next. It has the size
 * of a pipe, so one read drains the pipe.
 */
const buffer = Buffer.allocUnsafe(65_536)
/**
 * Limits the read from one kid per event loop turn to about 400 lines, which cost a millisecond. So
 * a kid that floods its pipe does not delay the others.
 */
const share = buffer.subarray(0, 4_096)

/** The system calls that this class uses, named as in src/system. A simulation replaces them. */
const real = {
  watch: (fd: number, onReadable: OnReadable): Pick<Watch, 'start' | 'stop' | 'close'> =>
    new Watch(fd, onReadable),
  read: read as (fd: number, buffer: Buffer) => number,
  ...{ writeText, setNonBlocking, close },
}
export type Descriptors = typeof real

/** Callbacks for a kid's status pipe. */
export interface PipeEvents {
  /** A complete, valid status line. */
  status(status: Status): void
  /** The kid sent something that is not a protocol line. */
  broke(detail: string): void
  /** The status pipe was closed. */
  hangup(): void
}

export class KidPipes implements KidPart {
  /**
   * The kid's ends. They are passed in environment variables, so that kids in any language find
   * them.
   */
  readonly spareFds: readonly [command: number, status: number]
  readonly #on: PipeEvents
  readonly #descriptors: Descriptors
  readonly #commandFd: number
  readonly #statusFd: number
  readonly #watch: ReturnType<Descriptors['watch']>
  readonly #lines: LineSplitter
  #commandsEnded = false
  /** Nothing more is read, because the kid is dead or about to be killed. */
  #isIgnored = false
  #closed = false

  /** Opens both pipes. @throws SystemError if the parent is out of file descriptors */
  constructor(on: PipeEvents, open: OpenPipe, descriptors: Descriptors = real) {
    this.#on = on
    this.#descriptors = descriptors
    const { down: command, up: status } = openBothWays(open)
    this.#commandFd = command.writeFd
    this.#statusFd = status.readFd
    this.spareFds = [command.readFd, status.writeFd]
    descriptors.setNonBlocking(this.#commandFd, true)
    this.#lines = new LineSplitter(this.#hear, () => on.broke('a line is longer than 64 bytes'))
    this.#watch = descriptors.watch(this.#statusFd, () => this.#read(share))
  }

  env(inKid: InKid): NodeJS.ProcessEnv {
    const [commandFd, statusFd] = this.spareFds
    return {
      [names.protocol]: PROTOCOL_VERSION,
      [names.features]: FEATURES.join(' '),
      [names.commandFd]: String(inKid(commandFd)),
      [names.statusFd]: String(inKid(statusFd)),
    }
  }

  start(): void {
    for (const fd of this.spareFds) this.#descriptors.close(fd)
    this.#watch.start()
  }

  abandon(): void {
    for (const fd of this.spareFds) this.#descriptors.close(fd)
    this.reaped()
  }

  /**
   * Writes a command. Returns `sent`, `full` if the kid is not reading, or `gone` if it has closed
   * the pipe.
   */
  send(line: string): 'sent' | 'full' | 'gone' {
    if (this.#commandsEnded) return 'gone'
    const result = this.#descriptors.writeText(this.#commandFd, line)
    if (result >= 0) return 'sent'
    return errnoName(result) === 'EAGAIN' ? 'full' : 'gone'
  }

  /** Reads everything that the kid has sent so far. */
  readDry(): void {
    this.#read(buffer)
  }

  #read(room: Buffer): void {
    if (this.#isIgnored) return
    const bytes = this.#descriptors.read(this.#statusFd, room)
    if (bytes > 0) {
      this.#lines.feed(buffer, bytes)
      return
    }
    if (mayGiveMore(bytes)) return
    this.#watch.stop()
    this.#on.hangup()
  }

  /** Stops reading from the kid. */
  ignore(): void {
    this.#isIgnored = true
    this.#lines.stop()
    this.#watch.close()
  }

  /**
   * Closes only the command pipe, which the kid treats as the death of its parent. Statuses are
   * still read.
   */
  endCommands(): void {
    if (this.#commandsEnded) return
    this.#commandsEnded = true
    this.#descriptors.close(this.#commandFd)
  }

  /** Reads the remaining statuses, and closes the parent's ends. */
  reaped(): void {
    if (this.#closed) return
    this.readDry()
    this.#closed = true
    this.ignore()
    this.#descriptors.close(this.#statusFd)
    this.endCommands()
  }

  readonly #hear = (line: string): void => {
    const status = parseStatus(line)
    if (typeof status === 'string') this.#on.broke(status)
    else this.#on.status(status)
  }
}
