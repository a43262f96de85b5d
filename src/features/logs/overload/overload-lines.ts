/** Formats the log lines for the start of an overload and for its summary. Pure. */

import type { HeldConnection } from '../../../core/events.js'
import type { LogLine } from '../../../parent/reporting/log-lines.js'
import { countsLongerThan, percentile } from '../../metrics/histogram.js'

/** The line for the start of an overload, with the connections that have been held the longest. */
export function overloadStartLine(held: readonly HeldConnection[]): LogLine {
  const oldestConnections = held.map(({ kid, age, label }) => ({
    kid,
    age: Math.round(age),
    label,
  }))
  const [first] = oldestConnections
  const labelSuffix = first?.label ? ` (${first.label})` : ''
  const detail =
    first && `; the oldest connection is in kid ${first.kid}, ${first.age} ms old${labelSuffix}`
  const text = `overload begins: all kids are busy and connections are waiting${detail ?? ''}`
  return ['warn', { event: 'overload.started', oldest: oldestConnections }, text]
}

/** Logged once per overload, when kids start to serve the newest requests first. */
export const givingUpLine: LogLine = [
  'warn',
  { event: 'overload.clients_giving_up' },
  'overload goes on: clients are giving up, so the newest requests are served first',
]

/** Logged once per overload, if it consists of requests that may not be reordered. */
export const writesLine: LogLine = [
  'warn',
  { event: 'overload.writes_abandoned' },
  "overload goes on: clients are giving up on POST or other unsafe requests, which run in arrival order; if yours only read, as in GraphQL or RPC, set queueOrder to 'adaptive-all'",
]

/** The summary of a finished overload. */
export interface OverloadSummary {
  /** The duration in milliseconds. */
  readonly lasted: number
  /** A histogram of the waiting times of connections and requests. */
  readonly waits: readonly number[]
  /** How often each request name was sampled in the kids. */
  readonly seen: ReadonlyMap<string, number>
  /** How many requests their clients abandoned. */
  readonly gaveUp?: number
}

/** Shorter times in the backlog are normal and do not count as waiting. */
const minWaitMs = 10
/** The summary names at most this many requests, each with at least this share of the samples. */
const maxNamedRequests = 3
const minNamedShare = 0.1

/** The line that summarizes a finished overload. */
export function overloadEndLine({ lasted, waits, seen, gaveUp = 0 }: OverloadSummary): LogLine {
  const longWaits = countsLongerThan(waits, minWaitMs)
  const longWaitCount = sum(longWaits)
  const p99 = percentile(0.99, longWaits)
  const percentileText = p99 === undefined ? '' : `, 99 % of them for at most ${p99} ms`
  const waitText = longWaitCount === 0 ? '' : `: ${longWaitCount} waited${percentileText}`
  const sampleCount = sum([...seen.values()])
  const activities = [...seen]
    .map(([text, count]) => ({ text, share: Math.round((100 * count) / sampleCount) / 100 }))
    .filter(({ share }) => share >= minNamedShare)
    .sort((one, other) => other.share - one.share)
    .slice(0, maxNamedRequests)
  const parts = activities.map(({ text, share }) => `${Math.round(100 * share)} % on ${text}`)
  const timeSpentText = parts.length === 0 ? '' : `; kids spent ${parts.join(', ')}`
  const abandonedText = gaveUp === 0 ? '' : `; clients gave up on ${gaveUp} of their requests`
  const fields = {
    lasted: Math.round(lasted),
    waited: longWaitCount,
    p99,
    doing: activities,
    ...(gaveUp > 0 && { gaveUp }),
  }
  return [
    'warn',
    { event: 'overload.ended', ...fields },
    `overload is over, after ${fields.lasted} ms${waitText}${abandonedText}${timeSpentText}`,
  ]
}

function sum(numbers: readonly number[]): number {
  return numbers.reduce((all, each) => all + each, 0)
}
