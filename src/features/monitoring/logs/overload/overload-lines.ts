/** Formats the log lines for the start of an overload and for its summary. Pure. */

import { pluralize } from '../../../../common/format.js'
import type { OldConnection } from '../../../../core/events.js'
import type { Options } from '../../../../options/registry.js'
import { oneCopyHint } from '../../../../options/single-copy.js'
import type { LogLine } from '../../../../parent/reporting/log-lines.js'
import { countsLongerThan, percentile } from '../../metrics/histogram.js'
import type { SlotHolders } from './slot-holders.js'

/**
 * The line for the start of an overload, with the connections that have been held the longest, and
 * the clients that hold the most slots.
 */
export function overloadStartLine(
  held: readonly OldConnection[],
  { overload: mode, isSingleByDefault }: Pick<Options, 'overload' | 'isSingleByDefault'>,
  holders?: SlotHolders,
  slotsHint?: string,
): LogLine {
  const oldestConnections = held.map(({ kid, age, label }) => ({
    kid,
    age: Math.round(age),
    label,
  }))
  const [first] = oldestConnections
  const labelSuffix = first?.label ? ` (${first.label})` : ''
  const detail =
    first && `; the oldest connection is in kid ${first.kid}, ${first.age} ms old${labelSuffix}`
  const consequence = mode === 'abrupt' ? 'new connections are closed' : 'connections are waiting'
  const parts = [
    `overload begins: all kids are busy and ${consequence}${detail ?? ''}`,
    ...(holders === undefined ? [] : [describeHolders(holders)]),
    ...(isSingleByDefault ? [oneCopyHint] : []),
    ...(slotsHint === undefined ? [] : [slotsHint]),
  ]
  const fields = { event: 'overload.started', oldest: oldestConnections } as const
  return ['warn', { ...fields, ...(holders && { clients: holders.clients }) }, parts.join('; ')]
}

/** Names the clients if the kids had not yet done so when the overload was logged. */
export function slotHoldersLine(holders: SlotHolders): LogLine {
  const fields = { event: 'overload.clients', clients: holders.clients } as const
  return ['warn', fields, `overload goes on: ${describeHolders(holders)}`]
}

function describeHolders({ clients, heldCount }: SlotHolders): string {
  const parts = clients.map(({ address, count }) => `${address} holds ${count}`)
  return `of ${pluralize(heldCount, 'busy slot')}, ${parts.join(', ')}`
}

/** Logged once per overload, when kids start to serve the newest requests first. */
export const clientsGivingUpLine: LogLine = [
  'warn',
  { event: 'overload.clients_giving_up' },
  'overload goes on: clients are giving up, so the newest requests are served first',
]

/** Logged once per overload, if it consists of requests that may not be reordered. */
export const writeOverloadLine: LogLine = [
  'warn',
  { event: 'overload.writes_abandoned' },
  "overload goes on: clients are giving up on POST or other unsafe requests, which run in arrival order; if yours only read, as in GraphQL or RPC, set queueOrder to 'adaptive-all'",
]

/** Logged once per overload, if the kids could serve more connections than they are allowed to. */
export const slotShortageLine: LogLine = [
  'warn',
  { event: 'overload.slots_exhausted' },
  "overload goes on: every slot is taken, but the kids' event loops are mostly idle; raise slots, the number of connections that a kid serves at once, unless the work runs in threads or child processes, as with bcrypt or a browser",
]

/** The summary of a finished overload. */
interface OverloadSummary {
  /** The duration in milliseconds. */
  readonly durationMs: number
  /** A histogram of the waiting times of connections and requests. */
  readonly waitHistogram: readonly number[]
  /** How often each request name was sampled in the kids. */
  readonly sampleCountByRequest: ReadonlyMap<string, number>
  /** How many requests their clients abandoned. */
  readonly abandonedCount?: number
  /** How many connections were closed without being served. */
  readonly shedCount?: number
}

/** Shorter times in the backlog are normal and do not count as waiting. */
const minReportedWaitMs = 10
/** The summary names at most this many requests, each with at least this share of the samples. */
const maxListedRequests = 3
const minShareToListRequest = 0.1

/** The line that summarizes a finished overload. */
export function overloadEndLine({
  durationMs,
  waitHistogram,
  sampleCountByRequest,
  abandonedCount = 0,
  shedCount = 0,
}: OverloadSummary): LogLine {
  const longWaits = countsLongerThan(waitHistogram, minReportedWaitMs)
  const longWaitCount = sum(longWaits)
  const p99 = percentile(0.99, longWaits)
  const percentileText = p99 === undefined ? '' : `, 99 % of them for at most ${p99} ms`
  const waitText = longWaitCount === 0 ? '' : `: ${longWaitCount} waited${percentileText}`
  const sampleCount = sum([...sampleCountByRequest.values()])
  const activities = [...sampleCountByRequest]
    .map(([text, count]) => ({ text, share: Math.round((100 * count) / sampleCount) / 100 }))
    .filter(({ share }) => share >= minShareToListRequest)
    .sort((one, other) => other.share - one.share)
    .slice(0, maxListedRequests)
  const parts = activities.map(({ text, share }) => `${Math.round(100 * share)} % on ${text}`)
  const timeSpentText = parts.length === 0 ? '' : `; kids spent ${parts.join(', ')}`
  const abandonedText =
    abandonedCount === 0 ? '' : `; clients gave up on ${abandonedCount} of their requests`
  const shedText = shedCount === 0 ? '' : `; ${shedCount} ${shedCount === 1 ? 'was' : 'were'} shed`
  const fields = {
    lasted: Math.round(durationMs),
    waited: longWaitCount,
    p99,
    doing: activities,
    ...(abandonedCount > 0 && { gaveUp: abandonedCount }),
    ...(shedCount > 0 && { shed: shedCount }),
  }
  return [
    'warn',
    { event: 'overload.ended', ...fields },
    `overload is over, after ${fields.lasted} ms${waitText}${shedText}${abandonedText}${timeSpentText}`,
  ]
}

function sum(numbers: readonly number[]): number {
  return numbers.reduce((all, each) => all + each, 0)
}
