/** The figures in which a kid without status codes counts how its connections have ended. */

import type { ConnectionCounts } from '../../../core/rollout/connection-evidence.js'
import type { KidFigures } from './kid-figures.js'
import { countRecentFailures } from './outcomes.js'

export interface ConnectionRecord extends ConnectionCounts {
  /** How many of the last `responseHistoryLength` connections failed. */
  readonly recentlyFailed: number
  readonly lastEndedAt: number
}

/** Undefined if the kid does not count connections. */
export function toConnectionRecord(figures: KidFigures): ConnectionRecord | undefined {
  if (figures.countsConnections !== 1) return undefined
  return {
    good: Math.floor(figures.goodConnections),
    failed: Math.floor(figures.failedConnections),
    neutral: Math.floor(figures.neutralConnections),
    abandoned: Math.floor(figures.abandonedConnections),
    recentlyFailed: countRecentFailures(figures.connectionHistory),
    lastEndedAt: Math.floor(figures.lastConnectionEndedAt),
  }
}
