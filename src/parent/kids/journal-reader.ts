/** The parent's end of a kid's journal. The kid may have written anything, and may be writing now. */

import {
  countRecordsBetween,
  fieldsPerRecord,
  journalBatchSize,
  journalCapacity,
  journalHeaderBytes,
  journalRecordBytes,
  maxJournalCount,
  noRecord,
  recordField,
  recordTypes,
} from '../../protocol/journal.js'
import type { Status } from '../../protocol/statuses.js'

/** Access to a journal. The parent never writes it: a kid could hold the file's lock forever. */
export interface JournalFile {
  /** Fills `target` from a byte offset in the journal. Returns false if that is not possible. */
  read(target: Uint8Array, offset: number): boolean
  /** The monotonic clock minus the parent's own, in milliseconds. */
  readonly clockOffsetMs: number
}

/** A status from the journal, with its time on the parent's clock. */
export interface JournalRecord {
  readonly status: Extract<Status, { type: 'resume' | 'park' }>
  readonly at: number
}

/* Shared by all kids, so a batch is parsed completely before any of its records is delivered. */
const header = new Uint16Array(1)
const headerBytes = new Uint8Array(header.buffer)
const fields = new Float64Array(journalCapacity * fieldsPerRecord)
const fieldBytes = new Uint8Array(fields.buffer)

export class JournalReader {
  readonly #file: JournalFile
  readonly #now: () => number
  /** How many records were read, and how many had been when the kid was last sent `read`. */
  #readCount = 0
  #confirmedCount = 0
  /** How many more records this read of the pipe may yield. */
  #allowedCount = journalCapacity
  #lastRecordAt: number

  constructor(file: JournalFile, now: () => number) {
    this.#file = file
    this.#now = now
    this.#lastRecordAt = now()
  }

  /** The count of all records, or undefined if none is new. */
  readNewCount(): number | undefined {
    const first = this.#countUnread()
    // pread(2) may copy byte by byte, so a reading during the kid's store can be too high.
    const unreadCount = first > 0 ? Math.min(first, this.#countUnread()) : 0
    return unreadCount > 0 ? (this.#readCount + unreadCount) & maxJournalCount : undefined
  }

  #countUnread(): number {
    if (!this.#file.read(headerBytes, 0)) return 0
    return countRecordsBetween(this.#readCount, header[0] as number)
  }

  /** Call this before each read of the pipe. An honest kid is never more than one ring ahead. */
  beginPipeRead(): void {
    this.#allowedCount = journalCapacity
  }

  /**
   * Returns the unread records before number `count`, without those of quick requests. If any is
   * invalid, returns an error message for the log instead.
   */
  readRecords(count: number): JournalRecord[] | string {
    const firstNumber = this.#readCount
    const length = countRecordsBetween(firstNumber, count)
    if (length <= 0) return []
    if (length > this.#allowedCount) return `its journal has over ${journalCapacity} new records`
    if (!this.#readFields(firstNumber, length)) return 'its journal cannot be read'
    this.#allowedCount -= length
    this.#readCount = count
    const now = this.#now()
    const records: (JournalRecord | undefined)[] = []
    for (let start = 0; records.length < length; start += fieldsPerRecord) {
      const status = parseRecord(start)
      if (status === undefined) return 'its journal has a record that is neither resume nor park'
      const time = (fields[start + recordField.time] as number) - this.#file.clockOffsetMs
      // NaN fails this comparison too.
      if (time > this.#lastRecordAt) this.#lastRecordAt = Math.min(time, now)
      const named = fields[start + recordField.quickResume] as number
      const namedIndex = named === noRecord ? -1 : countRecordsBetween(firstNumber, named)
      const resume = namedIndex < 0 ? undefined : records[namedIndex]?.status
      const isPair =
        status.type === 'park' && resume?.type === 'resume' && resume.seq === status.seq
      if (isPair) records[namedIndex] = undefined
      records.push(isPair ? undefined : { status, at: this.#lastRecordAt })
    }
    return records.filter((record) => record !== undefined)
  }

  /** The count to send in `read`, which frees that part of the ring; undefined if none is due. */
  takeConfirmation(): number | undefined {
    if (countRecordsBetween(this.#confirmedCount, this.#readCount) < journalBatchSize)
      return undefined
    this.#confirmedCount = this.#readCount
    return this.#readCount
  }

  /** Copies records to the start of `fields`, in two parts if they cross the end of the ring. */
  #readFields(firstNumber: number, length: number): boolean {
    const firstIndex = firstNumber % journalCapacity
    const endBytes = length * journalRecordBytes
    const wrapBytes = Math.min(endBytes, (journalCapacity - firstIndex) * journalRecordBytes)
    const offset = journalHeaderBytes + firstIndex * journalRecordBytes
    return (
      this.#file.read(fieldBytes.subarray(0, wrapBytes), offset) &&
      (wrapBytes === endBytes ||
        this.#file.read(fieldBytes.subarray(wrapBytes, endBytes), journalHeaderBytes))
    )
  }
}

/** Accepts what `parseStatus` accepts in a line. */
function parseRecord(start: number): JournalRecord['status'] | undefined {
  const type = fields[start + recordField.type]
  const seq = fields[start + recordField.seq] as number
  if (!Number.isSafeInteger(seq) || seq < 1) return undefined
  if (type === recordTypes.resume) return { type: 'resume', seq, count: 1 }
  return type === recordTypes.park ? { type: 'park', seq, count: 1 } : undefined
}
