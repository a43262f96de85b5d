/** The kid's end of its journal: records `resume` and `park` without a timer or a system call. */

import {
  countRecordsBetween,
  fieldsPerRecord,
  formatJournalLine,
  journalBatchSize,
  journalCapacity,
  journalHeaderBytes,
  maxJournalCount,
  noRecord,
  recordField,
  recordTypes,
} from '../../../protocol/journal.js'
import {
  canRecordPark,
  canRecordResume,
  markParkRecorded,
  markResumeRecorded,
} from '../scheduler/recording.js'
import type { ConnectionRecord, Scheduler } from '../scheduler/types.js'
import type { KidIo } from './kid-io.js'

/** The pipe's batching hides a request this short from the parent, so the journal does too. */
const quickRequestMs = 2

/**
 * A kid that laps the ring this fast uses the pipe for a while. At such a rate, a report covers
 * many requests, and most of them cancel out before it is sent.
 */
const minLapMs = 40
const pauseAfterFastLapMs = 1_000

/** The memory of a journal. `clockOffsetMs` converts `io.now()` to the monotonic clock. */
export interface JournalMemory {
  readonly buffer: ArrayBuffer
  readonly byteOffset: number
  readonly clockOffsetMs: number
}

/** The part of the kid's loop that the writer uses. */
interface JournalOwner {
  readonly io: KidIo
  readonly scheduler: Scheduler
  scheduleTitleUpdate(): void
}

export class JournalWriter {
  readonly #loop: JournalOwner
  readonly #statusFd: number
  readonly #header: Uint16Array
  readonly #records: Float64Array
  readonly #clockOffsetMs: number
  /** How many records were written, named in a `journal` line, and confirmed by the parent. */
  #count = 0
  #announcedCount = 0
  #readCount = 0
  #lapStartedAt = Number.NEGATIVE_INFINITY
  #pausedUntil = Number.NEGATIVE_INFINITY

  constructor(loop: JournalOwner, statusFd: number, memory: JournalMemory) {
    const { buffer, byteOffset } = memory
    this.#loop = loop
    this.#statusFd = statusFd
    this.#header = new Uint16Array(buffer, byteOffset, 1)
    const fieldCount = journalCapacity * fieldsPerRecord
    this.#records = new Float64Array(buffer, byteOffset + journalHeaderBytes, fieldCount)
    this.#clockOffsetMs = memory.clockOffsetMs
  }

  /** Records that a parked connection has taken a slot. On false, use the pipe. */
  recordResume(connection: ConnectionRecord): boolean {
    const { io, scheduler } = this.#loop
    if (!canRecordResume(scheduler, connection)) return false
    const now = io.now()
    if (!this.#hasRoom(now)) return false
    markResumeRecorded(scheduler, connection, { number: this.#count, at: now })
    this.#append(recordTypes.resume, connection.seq, now, noRecord)
    return true
  }

  /** Releases a connection's slot, and records that. On false, nothing has changed. */
  recordPark(connection: ConnectionRecord): boolean {
    const { io, scheduler } = this.#loop
    const resume = connection.recordedResume
    if (resume === undefined || !canRecordPark(scheduler, connection)) return false
    const now = io.now()
    if (!this.#hasRoom(now)) return false
    markParkRecorded(scheduler, connection)
    const isQuick = now - resume.at < quickRequestMs
    this.#append(recordTypes.park, connection.seq, now, isQuick ? resume.number : noRecord)
    return true
  }

  /** The line that must precede a report on the pipe; empty if there are no new records. */
  takeAnnouncement(): string {
    if (this.#announcedCount === this.#count) return ''
    this.#announcedCount = this.#count
    return formatJournalLine(this.#count)
  }

  /** Handles the parent's command `read`. */
  onRead(count: number): void {
    this.#readCount = count
  }

  #hasRoom(now: number): boolean {
    const unreadCount = countRecordsBetween(this.#readCount, this.#count)
    return unreadCount < journalCapacity && now >= this.#pausedUntil
  }

  #append(type: number, seq: number, now: number, quickResume: number): void {
    const index = this.#count % journalCapacity
    if (index === 0) {
      if (now - this.#lapStartedAt < minLapMs) this.#pausedUntil = now + pauseAfterFastLapMs
      this.#lapStartedAt = now
    }
    const records = this.#records
    const start = index * fieldsPerRecord
    records[start + recordField.type] = type
    records[start + recordField.seq] = seq
    records[start + recordField.time] = now + this.#clockOffsetMs
    records[start + recordField.quickResume] = quickResume
    this.#count = (this.#count + 1) & maxJournalCount
    // Atomic, so that an ARM processor does not show the parent the count before the record.
    Atomics.store(this.#header, 0, this.#count)
    this.#loop.scheduleTitleUpdate()
    if (countRecordsBetween(this.#announcedCount, this.#count) >= journalBatchSize)
      this.#loop.io.writeText(this.#statusFd, this.takeAnnouncement())
  }
}
