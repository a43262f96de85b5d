/**
 * The slow request log: logs requests that take longer than `slowAfter`, while they run or right
 * after. One per server.
 */

import { performance } from 'node:perf_hooks'
import { formatDuration } from '../../../../common/format.js'
import type { KidView } from '../../../../core/state-view.js'
import { clientClosedStatus } from '../../../../kid/runtime/requests.js'
import { escapeInvisibleCharacters } from '../../../../parent/kids/kid-output.js'
import {
  describeActivity,
  type KidLogInfo,
  type LogLine,
  stackField,
} from '../../../../parent/reporting/log-lines.js'
import type { ServerView } from '../../../../parent/server/server-view.js'
import { getKidLogInfo } from '../../../../parent/server/status.js'
import { readTimeScale } from '../../../../system/time-scale.js'
import { type EndedRequest, type ScoreboardEntry, steadyNow } from '../entry.js'

/** A line that a kid sends this long after a request began comes from a later event loop turn. */
const laterTurnThresholdMs = 100
/**
 * A kid that leaves a ping unanswered for this long is blocked. By then its stack has been taken,
 * if possible.
 */
const blockedAfterMs = 2_000

/** A slow request, running or finished. */
interface SlowRequest extends Omit<EndedRequest, 'status'> {
  readonly kid: number
  readonly hasEnded: boolean
  readonly status?: number
}

/**
 * Returns the function to call once per second. It logs at most one line, which counts the other
 * slow requests.
 */
export function createSlowRequestLog(
  server: ServerView,
  readKidEntry: (kid: number) => ScoreboardEntry | undefined,
): () => void {
  /** The slow requests that were already logged or counted. */
  let loggedKeys: ReadonlySet<string> = new Set()
  const isBlocked = ({ number, ping }: KidView) => {
    if (ping === undefined) return false
    const isOld = performance.now() - ping.timeoutStartedAt > blockedAfterMs * readTimeScale()
    return isOld || server.parent?.getKidActivity(number).stackSummary !== undefined
  }
  return () => {
    const { parent, options } = server
    const { slowAfter } = options
    if (slowAfter === undefined || parent === undefined) return
    const now = steadyNow()
    const slowRequests: SlowRequest[] = []
    for (const kid of parent.state.kids.values()) {
      const { running = [], slowest } = readKidEntry(kid.number) ?? {}
      for (const request of running) {
        const durationMs = now - request.startedAt
        // Log nothing until it is known whether the kid's event loop is free or blocked.
        const isFree =
          performance.timeOrigin + kid.lastStatusAt - request.startedAt > laterTurnThresholdMs
        if (durationMs >= slowAfter && (isFree || isBlocked(kid))) {
          slowRequests.push({ ...request, kid: kid.number, durationMs, hasEnded: false })
        }
      }
      if (slowest !== undefined && slowest.durationMs >= slowAfter) {
        slowRequests.push({ ...slowest, kid: kid.number, hasEnded: true })
      }
    }
    const keyOf = ({ kid, startedAt, text }: SlowRequest) => `${kid} ${startedAt} ${text}`
    const unloggedRequests = slowRequests.filter((request) => !loggedKeys.has(keyOf(request)))
    loggedKeys = new Set(slowRequests.map(keyOf))
    const [first] = unloggedRequests.sort((one, other) => one.startedAt - other.startedAt)
    if (first === undefined) return
    const kid = parent.state.kids.get(first.kid) as KidView
    const kidInfo = !first.hasEnded && isBlocked(kid) ? getKidLogInfo(parent, first.kid) : undefined
    server.reporter.write(slowRequestLine(first, unloggedRequests.length - 1, kidInfo))
  }
}

/** A shorter wait would be printed as 0.0 s. */
const minReportedWaitMs = 50

/**
 * Formats the line for a slow request. `others` is how many more became slow in the same second.
 * `kidInfo` describes the blocked kid; it is undefined if the event loop is free or the request has
 * ended.
 */
export function slowRequestLine(
  { kid, text, durationMs, queuedMs, hasEnded, status }: Omit<SlowRequest, 'startedAt'>,
  others: number,
  kidInfo: KidLogInfo | undefined,
): LogLine {
  const request = escapeInvisibleCharacters(text)
  const waitText =
    queuedMs >= minReportedWaitMs
      ? `, after it had waited for ${formatDuration(queuedMs, 'seconds')}`
      : ''
  const othersSuffix = others === 0 ? '' : `; ${others} more are slow too`
  const activity =
    kidInfo === undefined
      ? '; it waits, the event loop is free'
      : describeActivity(kidInfo) || '; it is blocked'
  const ending =
    status === clientClosedStatus ? ', until its connection closed' : ', and has answered it'
  const outcome = hasEnded ? ending : activity
  const fields = {
    kid,
    request,
    lasted: Math.round(durationMs),
    waited: Math.round(queuedMs),
    others,
  }
  return [
    'warn',
    { event: 'request.slow', ...fields, ...(kidInfo && stackField(kidInfo)) },
    `kid ${kid} has served ${request} for ${formatDuration(durationMs, 'seconds')}${waitText}${outcome}${othersSuffix}`,
  ]
}
