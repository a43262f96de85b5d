/** Expresses connections as responses, so that one set of rules judges every way to serve. */

import type { ReleaseStats } from './verdict.js'

/** How connections have ended. src/kid/runtime/connection-outcomes.ts defines the outcomes. */
export interface ConnectionCounts {
  readonly good: number
  readonly failed: number
  readonly neutral: number
  readonly abandoned: number
}

export const noConnections: ConnectionCounts = { good: 0, failed: 0, neutral: 0, abandoned: 0 }

/** Adds the increase from `previous` to `current`. A kid may write anything, but sums only grow. */
export function addConnectionCounts(
  sums: ConnectionCounts,
  current: ConnectionCounts,
  previous = noConnections,
): ConnectionCounts {
  const add = (name: keyof ConnectionCounts) =>
    sums[name] + Math.max(0, current[name] - previous[name])
  return {
    good: add('good'),
    failed: add('failed'),
    neutral: add('neutral'),
    abandoned: add('abandoned'),
  }
}

/**
 * `accepted.requests` is the number of accepted connections. An open one is like a stream: it has
 * not failed, and is never overdue. An abandoned one is left out, or port checks would hide failures.
 */
export function withConnectionCounts(
  accepted: ReleaseStats,
  { good, failed, neutral, abandoned }: ConnectionCounts,
): ReleaseStats {
  const ended = good + failed + neutral
  // Some of the ended connections may have been accepted before the canary began.
  const unfinished = Math.max(0, accepted.requests - abandoned - ended)
  return {
    ...accepted,
    requests: ended + unfinished,
    succeeded: good,
    failed,
    intentional5xx: neutral,
    unfinished,
  }
}

/**
 * A full pool accepts nothing, so the connections that fill it are all that is known about the old
 * release. Otherwise they are left out: they would hide an outage that fails only new connections.
 */
export function orEarlierConnections(old: ReleaseStats, openCount: number): ReleaseStats {
  return old.requests > 0 ? old : { ...old, requests: openCount, unfinished: openCount }
}
