/**
 * The slow request log: logs requests that take longer than `slowAfter`, while they run or right
 * after. One per server.
 */

import { performance } from 'node:perf_hooks'
import type { Kid } from '../../../core/kids/kid-record.js'
import { escapeUnseen } from '../../../parent/kids/kid-output.js'
import {
  type KidRecord,
  type LogLine,
  seconds,
  stackOf,
  wordsFor,
} from '../../../parent/news/log-lines.js'
import type { Preforker } from '../../../parent/server/preforker.js'
import { recordOf } from '../../../parent/server/status.js'
import type { EndedRequest, Entry } from '../entry.js'

/** A line that a kid sends this long after a request began comes from a later event loop turn. */
const turnsWithin = 100
/**
 * A kid that leaves a ping unanswered for this long is blocked. By then its stack has been taken,
 * if possible.
 */
const answersWithin = 2_000

/** A slow request, running or finished. */
interface SlowRequest extends Omit<EndedRequest, 'status'> {
  readonly kid: number
  readonly hasEnded: boolean
}

/**
 * Returns the function to call once per second. It logs at most one line, which counts the other
 * slow requests.
 */
export function slowLogOf(
  server: Preforker,
  entryOf: (kid: number) => Entry | undefined,
): () => void {
  /** The slow requests that were already logged or counted. */
  let told: ReadonlySet<string> = new Set()
  const isBlocked = ({ number, ping }: Kid) => {
    if (ping === undefined) return false
    const isOld = performance.now() - ping.since > answersWithin
    return isOld || server.parent?.doing(number).where !== undefined
  }
  return () => {
    const { parent, options } = server
    const { slowAfter } = options
    if (slowAfter === undefined || parent === undefined) return
    const now = Date.now()
    const epoch = now - performance.now()
    const slow: SlowRequest[] = []
    for (const kid of parent.state.kids.values()) {
      const { running = [], slowest } = entryOf(kid.number) ?? {}
      for (const request of running) {
        const lasted = now - request.since
        // Log nothing until it is known whether the kid's event loop is free or blocked.
        const isFree = epoch + kid.heardAt - request.since > turnsWithin
        if (lasted >= slowAfter && (isFree || isBlocked(kid))) {
          slow.push({ ...request, kid: kid.number, lasted, hasEnded: false })
        }
      }
      if (slowest !== undefined && slowest.lasted >= slowAfter) {
        slow.push({ ...slowest, kid: kid.number, hasEnded: true })
      }
    }
    const keyOf = ({ kid, since, text }: SlowRequest) => `${kid} ${since} ${text}`
    const untold = slow.filter((request) => !told.has(keyOf(request)))
    told = new Set(slow.map(keyOf))
    const [first] = untold.sort((one, other) => one.since - other.since)
    if (first === undefined) return
    const kid = parent.state.kids.get(first.kid) as Kid
    const doing = !first.hasEnded && isBlocked(kid) ? recordOf(parent, first.kid) : undefined
    server.announcer.write(slowLine(first, untold.length - 1, doing))
  }
}

/** A shorter wait would be printed as 0.0 s. */
const leastNamed = 50

/**
 * Formats the line for a slow request. `others` is how many more became slow in the same second.
 * `doing` describes the blocked kid; it is undefined if the event loop is free or the request has
 * ended.
 */
export function slowLine(
  { kid, text, lasted, waited, hasEnded }: Omit<SlowRequest, 'since'>,
  others: number,
  doing: KidRecord | undefined,
): LogLine {
  const request = escapeUnseen(text)
  const before = waited >= leastNamed ? `, after it had waited for ${seconds(waited)}` : ''
  const more = others === 0 ? '' : `; ${others} more are slow too`
  const meanwhile =
    doing === undefined
      ? '; it waits, the event loop is free'
      : wordsFor(doing) || '; it is blocked'
  const what = hasEnded ? ', and has answered it' : meanwhile
  const fields = { kid, request, lasted: Math.round(lasted), waited: Math.round(waited), others }
  return [
    'warn',
    { ...fields, ...(doing && stackOf(doing)) },
    `kid ${kid} has served ${request} for ${seconds(lasted)}${before}${what}${more}`,
  ]
}
