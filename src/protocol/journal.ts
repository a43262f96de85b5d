/**
 * The layout of a kid's journal: a ring in shared memory, in which the kid records `resume` and
 * `park` instead of waking the parent with a line. Private to preforkd's own kids.
 */

import { lastFieldEndOffset, readNumber } from './fields.js'

/** How many records the ring holds. */
export const journalCapacity = 512

/**
 * After this many records, the kid sends `journal N` and the parent answers `read N`. That frees
 * the ring, and bounds the work that a new client waits for.
 */
export const journalBatchSize = 128

/**
 * The header is a Uint16 with the count of all records, which wraps around. Record number N is at
 * index N of the ring, modulo its capacity.
 */
export const journalHeaderBytes = 8
export const maxJournalCount = 0xffff

/** The index of each field of a record, in a Float64Array. */
export const recordField = {
  type: 0,
  seq: 1,
  /** Milliseconds on the system's monotonic clock. */
  time: 2,
  /** For the `park` of a quick request, the number of its `resume`. Otherwise `noRecord`. */
  quickResume: 3,
} as const
export const fieldsPerRecord = 4
export const recordTypes = { resume: 1, park: 2 } as const
export const noRecord = -1

export const journalRecordBytes = 8 * fieldsPerRecord
export const journalSizeBytes = journalHeaderBytes + journalCapacity * journalRecordBytes

/** How many records lie between two counts; negative if `to` is the earlier one. */
export function countRecordsBetween(from: number, to: number): number {
  return ((to - from) << 16) >> 16
}

/** The status line on which the parent reads all records before number `count`. */
export function formatJournalLine(count: number): string {
  return `journal ${count}\n`
}

/** Returns the count of a `journal` line, or undefined for any other line. */
export function parseJournalLine(line: string): number | undefined {
  if (!line.startsWith('journal ')) return undefined
  const count = readNumber(line, 'journal '.length, maxJournalCount)
  return count >= 0 && lastFieldEndOffset === line.length ? count : undefined
}
