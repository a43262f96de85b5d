/** The parent's ends of a kid's command pipe and status pipe. */

import { formatCommand } from '../../protocol/commands.js'
import { parseJournalLine } from '../../protocol/journal.js'
import {
  environmentNames as names,
  PROTOCOL_FEATURES,
  PROTOCOL_VERSION,
} from '../../protocol/limits.js'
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
import { FdWatcher, type OnReadable } from '../../system/watch.js'
import type { JournalReader } from './journal-reader.js'
import type { KidResource, ParentToKidFd } from './spawn/kid-resource.js'
import { type OpenPipe, openPipePair } from './spawn/pipes.js'

/*
 * One buffer for all kids, because each read is split into lines before the next. It has the size
 * of a pipe, so one read drains the pipe.
 */
const readBuffer = Buffer.allocUnsafe(65_536)
/**
 * Limits the read from one kid per event loop turn to about 400 lines, which cost a millisecond. So
 * a kid that floods its pipe does not delay the others.
 */
const perTurnBuffer = readBuffer.subarray(0, 4_096)

/** The system calls that this class uses, named as in src/system. A simulation replaces them. */
const realDescriptorOps = {
  watch: (fd: number, onReadable: OnReadable): Pick<FdWatcher, 'start' | 'stop' | 'close'> =>
    new FdWatcher(fd, onReadable),
  read: read as (fd: number, buffer: Buffer) => number,
  writeText,
  setNonBlocking,
  close,
}
export type DescriptorOps = typeof realDescriptorOps

/** Callbacks for a kid's status pipe. */
export interface PipeEvents {
  /** A complete, valid status line, or a record of the journal with its time. */
  onStatus(status: Status, recordedAt?: number): void
  /** The kid sent something that is not a protocol line. */
  onProtocolViolation(detail: string): void
  /** The status pipe was closed. */
  onHangup(): void
}

export class KidPipes implements KidResource {
  /**
   * The kid's ends. They are passed in environment variables, so that kids in any language find
   * them.
   */
  readonly unnamedFds: readonly [command: number, status: number]
  /** Set by the scoreboard, before the kid is spawned. */
  journal: JournalReader | undefined
  readonly #callbacks: PipeEvents
  readonly #descriptors: DescriptorOps
  readonly #commandFd: number
  readonly #statusFd: number
  readonly #watch: ReturnType<DescriptorOps['watch']>
  readonly #lineSplitter: LineSplitter
  #isCommandPipeClosed = false
  /** Nothing more is read, because the kid is dead or about to be killed. */
  #hasStoppedReading = false
  #isClosed = false
  #isDelivering = false

  /**
   * Opens both pipes.
   * @throws SystemError if the parent is out of file descriptors
   */
  constructor(on: PipeEvents, openPipe: OpenPipe, descriptors: DescriptorOps = realDescriptorOps) {
    this.#callbacks = on
    this.#descriptors = descriptors
    const { toKid: command, toParent: status } = openPipePair(openPipe)
    this.#commandFd = command.writeFd
    this.#statusFd = status.readFd
    this.unnamedFds = [command.readFd, status.writeFd]
    descriptors.setNonBlocking(this.#commandFd, true)
    this.#lineSplitter = new LineSplitter(this.#onLine, () =>
      on.onProtocolViolation('a line is longer than 64 bytes'),
    )
    this.#watch = descriptors.watch(this.#statusFd, () => this.#readStatuses(perTurnBuffer))
  }

  env(toKidFd: ParentToKidFd): NodeJS.ProcessEnv {
    const [commandFd, statusFd] = this.unnamedFds
    return {
      [names.protocol]: PROTOCOL_VERSION,
      [names.features]: PROTOCOL_FEATURES.join(' '),
      [names.commandFd]: String(toKidFd(commandFd)),
      [names.statusFd]: String(toKidFd(statusFd)),
    }
  }

  start(): void {
    for (const fd of this.unnamedFds) this.#descriptors.close(fd)
    this.#watch.start()
  }

  onSpawnFailed(): void {
    for (const fd of this.unnamedFds) this.#descriptors.close(fd)
    this.onReaped()
  }

  /**
   * Writes a command. Returns `sent`, `full` if the kid is not reading, or `gone` if it has closed
   * the pipe.
   */
  send(line: string): 'sent' | 'full' | 'gone' {
    if (this.#isCommandPipeClosed) return 'gone'
    const result = this.#descriptors.writeText(this.#commandFd, line)
    if (result >= 0) return 'sent'
    return errnoName(result) === 'EAGAIN' ? 'full' : 'gone'
  }

  /**
   * Reads everything that the kid has sent so far. Does nothing if it is called for one of this
   * kid's statuses, as by `stop()` in an event listener: new lines would overtake those already read.
   */
  readPendingStatuses(): void {
    if (this.#canRead) this.#readStatuses(readBuffer, this.journal?.readNewCount())
  }

  /** Reads the journal's new records, if there are any, and the lines that were sent before them. */
  pullJournal(): void {
    const journalCount = this.#canRead ? this.journal?.readNewCount() : undefined
    if (journalCount !== undefined) this.#readStatuses(perTurnBuffer, journalCount)
  }

  get #canRead(): boolean {
    return !this.#hasStoppedReading && !this.#isDelivering
  }

  /**
   * Delivers lines, and then the records up to `journalCount`. That count was read before the pipe,
   * so every line that precedes one of those records is in the pipe by now.
   */
  #readStatuses(target: Buffer, journalCount?: number): void {
    if (!this.#canRead) return
    this.journal?.beginPipeRead()
    const bytes = this.#descriptors.read(this.#statusFd, target)
    this.#isDelivering = true
    try {
      if (bytes > 0) this.#lineSplitter.feed(readBuffer, bytes)
      // After a full buffer, more such lines may be in the pipe.
      if (journalCount !== undefined && bytes < target.length) this.#deliverRecords(journalCount)
    } finally {
      this.#isDelivering = false
    }
    if (bytes > 0 || shouldRetryRead(bytes) || this.#hasStoppedReading) return
    this.#watch.stop()
    this.#callbacks.onHangup()
  }

  #deliverRecords(journalCount: number): void {
    const { journal } = this
    if (journal === undefined || this.#hasStoppedReading) return
    const records = journal.readRecords(journalCount)
    if (typeof records === 'string') {
      this.#callbacks.onProtocolViolation(records)
      return
    }
    // If this fails, the kid's ring fills up, and it uses the pipe.
    const count = journal.takeConfirmation()
    if (count !== undefined) this.send(formatCommand({ type: 'read', count }))
    for (const { status, at } of records) {
      if (this.#hasStoppedReading) return
      this.#callbacks.onStatus(status, at)
    }
  }

  /** Stops reading from the kid. */
  stopReading(): void {
    this.#hasStoppedReading = true
    this.#lineSplitter.stop()
    this.#watch.close()
  }

  /**
   * Closes only the command pipe, which the kid treats as the death of its parent. Statuses are
   * still read.
   */
  closeCommandPipe(): void {
    if (this.#isCommandPipeClosed) return
    this.#isCommandPipeClosed = true
    this.#descriptors.close(this.#commandFd)
  }

  /** Reads the remaining statuses, and closes the parent's ends. */
  onReaped(): void {
    if (this.#isClosed) return
    this.readPendingStatuses()
    this.#isClosed = true
    this.stopReading()
    this.#descriptors.close(this.#statusFd)
    this.closeCommandPipe()
  }

  readonly #onLine = (line: string): void => {
    const journalCount = this.journal && parseJournalLine(line)
    if (journalCount !== undefined) {
      this.#deliverRecords(journalCount)
      return
    }
    const status = parseStatus(line)
    if (typeof status === 'string') this.#callbacks.onProtocolViolation(status)
    else this.#callbacks.onStatus(status)
  }
}
