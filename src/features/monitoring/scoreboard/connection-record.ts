/**
 * The layout of the connection record, in which a kid without status codes counts how its
 * connections have ended.
 */

import type { ConnectionCounts } from '../../../core/rollout/connection-evidence.js'
import { countRecentFailures, outcomesOffset, readCountAt } from './outcomes.js'

/** In the part of the outcome record that has no fields. */
export const connectionRecordOffset = outcomesOffset + 3_072
export const connectionRecordBytes = 64

/** The index of each field, in units of 8 bytes. */
export const connectionFieldIndex = {
  /** 1 if the kid writes this record. */
  isUsed: 0,
  good: 1,
  failed: 2,
  neutral: 3,
  abandoned: 4,
  /** One bit for each recent connection that was not abandoned, set if it failed. */
  history: 5,
  /** When the last of those ended, in epoch milliseconds. */
  lastEndedAt: 6,
} as const

export interface ConnectionRecord extends ConnectionCounts {
  /** How many of the last `responseHistoryLength` connections failed. */
  readonly recentlyFailed: number
  readonly lastEndedAt: number
}

/** Parses a record; undefined if it is unused. The kid may have written anything. */
export function readConnectionRecord(bytes: Buffer): ConnectionRecord | undefined {
  const read = (name: keyof typeof connectionFieldIndex) =>
    readCountAt(bytes, connectionFieldIndex[name])
  if (read('isUsed') !== 1) return undefined
  return {
    good: read('good'),
    failed: read('failed'),
    neutral: read('neutral'),
    abandoned: read('abandoned'),
    recentlyFailed: countRecentFailures(read('history')),
    lastEndedAt: read('lastEndedAt'),
  }
}
