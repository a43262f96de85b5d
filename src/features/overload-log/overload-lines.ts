/** The lines of the log about overload: what it begins with, and what it was when it is over. Pure. */

import type { HeldConnection } from '../../core/events.js'
import type { LogLine } from '../../parent/news/log-lines.js'
import { longer, percentile } from '../timings/histogram.js'

/** Says that an overload begins, and which connections have been held for longest. */
export function overloadLine(held: readonly HeldConnection[]): LogLine {
  const oldest = held.map(({ kid, age, label }) => ({ kid, age: Math.round(age), label }))
  const [first] = oldest
  const doing = first?.label ? ` (${first.label})` : ''
  const what =
    first && `; the oldest connection is in kid ${first.kid}, ${first.age} ms old${doing}`
  const text = `overload begins: all slots are in use and connections are waiting${what ?? ''}`
  return ['warn', { oldest }, text]
}

/** Says, once in an overload, that it has become so bad that requests are reordered. */
export const givingUpLine: LogLine = [
  'warn',
  {},
  'overload goes on: clients are giving up, so the newest requests are served first',
]

/** What an overload was. */
export interface PastOverload {
  /** In milliseconds. */
  readonly lasted: number
  /** How many connections and requests have waited how long, by the classes of durations. */
  readonly waits: readonly number[]
  /** How often kids were seen at what they did for their clients. */
  readonly seen: ReadonlyMap<string, number>
  /** How many requests were abandoned by their clients. */
  readonly gaveUp?: number
}

/** A shorter time in the backlog, in milliseconds, is that of every connection. */
const leastWait = 10
/** How much of what kids did is named: so many at most, and none that was less than this part. */
const mostNamed = 3
const leastShare = 0.1

/** Sums up an overload that is over. */
export function overloadOverLine({ lasted, waits, seen, gaveUp = 0 }: PastOverload): LogLine {
  const ofThem = longer(waits, leastWait)
  const waited = sum(ofThem)
  const p99 = percentile(0.99, ofThem)
  const longest = p99 === undefined ? '' : `, 99 % of them for at most ${p99} ms`
  const whoWaited = waited === 0 ? '' : `: ${waited} waited${longest}`
  const looks = sum([...seen.values()])
  const doing = [...seen]
    .map(([text, count]) => ({ text, share: Math.round((100 * count) / looks) / 100 }))
    .filter(({ share }) => share >= leastShare)
    .sort((one, other) => other.share - one.share)
    .slice(0, mostNamed)
  const parts = doing.map(({ text, share }) => `${Math.round(100 * share)} % on ${text}`)
  const spent = parts.length === 0 ? '' : `; kids spent ${parts.join(', ')}`
  const abandoned = gaveUp === 0 ? '' : `; clients gave up on ${gaveUp} of their requests`
  const fields = { lasted: Math.round(lasted), waited, p99, doing, ...(gaveUp > 0 && { gaveUp }) }
  return [
    'warn',
    fields,
    `overload is over, after ${fields.lasted} ms${whoWaited}${abandoned}${spent}`,
  ]
}

function sum(numbers: readonly number[]): number {
  return numbers.reduce((all, each) => all + each, 0)
}
