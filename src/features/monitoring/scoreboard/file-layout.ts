/**
 * The layout of a kid's scoreboard file, which the kid maps and the parent reads. The addon gets a
 * view of the part that it writes, so it knows none of these offsets.
 */

import { closeReasons } from '../../../protocol/close-reasons.js'
import { durationBucketsMs } from '../../../protocol/duration-buckets.js'
import { journalSizeBytes } from '../../../protocol/journal.js'
import { eventLoopRecordBytes } from '../../../system/event-loop.js'
import {
  entryFieldIndex,
  entrySizeBytes,
  failedRequestsLayout,
  runningRequestsLayout,
} from './entry.js'
import { kidFigureIndex, kidFiguresSizeBytes } from './kid-figures.js'
import { exampleRequestOffset, outcomeFieldIndex, outcomesSizeBytes } from './outcomes.js'
import { RecordLayout } from './record-layout.js'

const layout = new RecordLayout()

/** The byte offset of each part. */
export const partOffset = {
  /** First, because `EntryWriter` takes the whole file. */
  entry: layout.addBytes(entrySizeBytes),
  eventLoop: layout.addBytes(eventLoopRecordBytes),
  figures: layout.addBytes(kidFiguresSizeBytes),
  outcomes: layout.addBytes(outcomesSizeBytes),
  /** Used only with the setting `hasJournal`. */
  journal: layout.addBytes(journalSizeBytes),
  /** The rest is for a stack and its inline source maps. A memfd's unused pages take no memory. */
  stack: layout.sizeBytes,
} as const

/** A multiple of any page size, because a worker maps its part of its primary's file. */
export const scoreboardFileSize = 1_048_576
/** Without room for a stack. RLIMIT_FSIZE limits a memfd too. */
export const smallScoreboardFileSize = 65_536

/**
 * Changes if a field is added, removed, renamed or moved. A kid that is started by path may come
 * from other files than its parent (see kid-files.ts), so it compares this with the parent's.
 */
export const layoutChecksum = computeChecksum(
  JSON.stringify([
    partOffset,
    entryFieldIndex,
    runningRequestsLayout,
    failedRequestsLayout,
    durationBucketsMs,
    kidFigureIndex,
    outcomeFieldIndex,
    exampleRequestOffset,
    closeReasons,
  ]),
)

/** 32-bit FNV-1a, because every kid would pay for loading node:crypto. */
function computeChecksum(text: string): number {
  let hash = 0x811c9dc5
  for (let at = 0; at < text.length; at++) hash = Math.imul(hash ^ text.charCodeAt(at), 0x01000193)
  return hash >>> 0
}
