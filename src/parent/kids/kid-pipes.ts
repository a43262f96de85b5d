/** The parent's ends of a kid's command pipe and status pipe. */

import { FEATURES, environmentNames as names, PROTOCOL_VERSION } from '../../protocol/limits.js'
import { LineSplitter } from '../../protocol/line-splitter.js'
import { parseStatus, type Status } from '../../protocol/statuses.js'
import {
  close,
  read,
  setNonBlocking,
  shouldRetryRead,
  writeText,
} from '../../system/descriptors.js'
import { errnoName } from '../../system/errno.js'
import { type OnReadable, Watch } from '../../system/watch.js'
import type { KidPart, ToKidFd } from './spawn/kid-part.js'
import { type OpenPipe, openPipePair } from './spawn/pipes.js'

/*
 * One buffer for all kids, because each read is split into lines before the next. It has the size
 * of a pipe, so one read drains the pipe.
 */
const buffer = Buffer.allocUnsafe(65_536)
/**
 * Limits the read from one kid per event loop turn to about 400 lines, which cost a millisecond. So
 * a kid that floods its pipe does not delay the others.
 */
const perTurnBuffer = buffer.subarray(0, 4_096)

/** The system calls that this class uses, named as in src/system. A simulation replaces them. */
const realDescriptorOps = {
  watch: (fd: number, onReadable: OnReadable): Pick<Watch, 'start' | 'stop' | 'close'> =>
    new Watch(fd, onReadable),
  read: read as (fd: number, buffer: Buffer) => number,
  writeText,
  setNonBlocking,
  close,
}
export type DescriptorOps = typeof realDescriptorOps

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
  readonly unnamedFds: readonly [command: number, status: number]
  readonly #callbacks: PipeEvents
  readonly #descriptors: DescriptorOps
  readonly #commandFd: number
  readonly #statusFd: number
  readonly #watch: ReturnType<DescriptorOps['watch']>
  readonly #lineSplitter: LineSplitter
  #commandsEnded = false
  /** Nothing more is read, because the kid is dead or about to be killed. */
  #isIgnored = false
  #closed = false

  /** Opens both pipes. @throws SystemError if the parent is out of file descriptors */
  constructor(on: PipeEvents, openPipe: OpenPipe, descriptors: DescriptorOps = realDescriptorOps) {
    this.#callbacks = on
    this.#descriptors = descriptors
    const { down: command, up: status } = openPipePair(openPipe)
    this.#commandFd = command.writeFd
    this.#statusFd = status.readFd
    this.unnamedFds = [command.readFd, status.writeFd]
    descriptors.setNonBlocking(this.#commandFd, true)
    this.#lineSplitter = new LineSplitter(this.#onLine, () =>
      on.broke('a line is longer than 64 bytes'),
    )
    this.#watch = descriptors.watch(this.#statusFd, () => this.#read(perTurnBuffer))
  }

  env(toKidFd: ToKidFd): NodeJS.ProcessEnv {
    const [commandFd, statusFd] = this.unnamedFds
    return {
      [names.protocol]: PROTOCOL_VERSION,
      [names.features]: FEATURES.join(' '),
      [names.commandFd]: String(toKidFd(commandFd)),
      [names.statusFd]: String(toKidFd(statusFd)),
    }
  }

  start(): void {
    for (const fd of this.unnamedFds) this.#descriptors.close(fd)
    this.#watch.start()
  }

  abandon(): void {
    for (const fd of this.unnamedFds) this.#descriptors.close(fd)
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
  readPending(): void {
    this.#read(buffer)
  }

  #read(target: Buffer): void {
    if (this.#isIgnored) return
    const bytes = this.#descriptors.read(this.#statusFd, target)
    if (bytes > 0) {
      this.#lineSplitter.feed(buffer, bytes)
      return
    }
    if (shouldRetryRead(bytes)) return
    this.#watch.stop()
    this.#callbacks.hangup()
  }

  /** Stops reading from the kid. */
  ignore(): void {
    this.#isIgnored = true
    this.#lineSplitter.stop()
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
    this.readPending()
    this.#closed = true
    this.ignore()
    this.#descriptors.close(this.#statusFd)
    this.endCommands()
  }

  readonly #onLine = (line: string): void => {
    const status = parseStatus(line)
    if (typeof status === 'string') this.#callbacks.broke(status)
    else this.#callbacks.status(status)
  }
}
