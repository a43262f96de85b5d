/** Simulates keep-alive proxies in front of kids in which every tenth request blocks. */

import {
  createKeepAlivePolicy,
  type RequestStart,
  shouldCloseAfterResponse,
} from '../../../../../src/features/serving/http/keep-alive-policy.js'
import { seededRandom } from '../../../../../src/tools/herd/statistics/random.js'
import { Clock } from '../../../../../src/tools/simulate/clock.js'

/**
 * In milliseconds: between requests, for a slow and a fast request, in transit, and extra for a new
 * connection.
 */
const [arrivalGapMs, slowMs, fastMs, transitMs, connectMs] = [5, 50, 0.25, 0.5, 0.7]
/** A request counts as having waited after this long, if another kid has been idle as long. */
const waitThresholdMs = 5
const kidCount = 4
/** The fraction of requests that is discarded as warm-up. */
const warmUpFraction = 0.1

interface SimulatedKid {
  readonly keeping: ReturnType<typeof createKeepAlivePolicy>
  readonly queue: SimulatedRequest[]
  /** The number of its idle connections, and since when the kid itself has been idle. */
  idle: number
  since: number
}

interface SimulatedRequest {
  readonly cameAt: number
  readonly isSlow: boolean
  readonly pool: SimulatedKid[]
  readonly isKept: boolean
}

/**
 * Returns the latency of fast requests in milliseconds, and the fraction of requests that opened a
 * connection.
 */
export function simulateLatency({
  pools: poolCount,
  requests = 50_000,
  ends = shouldCloseAfterResponse,
}: {
  pools: number
  requests?: number
  ends?: (keeping: SimulatedKid['keeping'], begun: RequestStart) => boolean
}): { p50: number; p99: number; opened: number } {
  const clock = new Clock()
  const random = seededRandom(7)
  const kids = Array.from({ length: kidCount }, (): SimulatedKid => {
    return { keeping: createKeepAlivePolicy(0), queue: [], idle: 0, since: 0 }
  })
  const pools: SimulatedKid[][] = Array.from({ length: poolCount }, () => [...kids, ...kids])
  for (const kid of kids) kid.idle = 2 * poolCount
  const backlog: SimulatedRequest[] = []
  const latencies: number[] = []
  let openedCount = 0

  const accept = () => {
    while (backlog.length > 0) {
      const [kid] = kids.filter((each) => each.queue.length === 0).sort((a, b) => a.idle - b.idle)
      if (kid === undefined) return
      beginRequest(kid, backlog.shift() as SimulatedRequest)
    }
  }
  const beginRequest = (kid: SimulatedKid, request: SimulatedRequest) => {
    if (kid.queue.push(request) === 1) serve(kid, request)
  }
  const serve = (kid: SimulatedKid, request: SimulatedRequest) => {
    const { now } = clock
    const hasRoom = kids.some(
      ({ queue, since }) => queue.length === 0 && now - since >= waitThresholdMs,
    )
    const hasWaited = request.isKept && hasRoom && now - request.cameAt >= waitThresholdMs
    const countIdleConnections = () => kid.idle
    const isLast = ends(kid.keeping, { now, hasWaited, countIdleConnections, maxKids: kidCount })
    clock.schedule(request.isSlow ? slowMs : fastMs, () => {
      if (!request.isSlow) latencies.push(clock.now - request.cameAt)
      if (!isLast) {
        kid.idle++
        request.pool.push(kid)
      }
      kid.queue.shift()
      kid.since = clock.now
      if (kid.queue[0] === undefined) accept()
      else serve(kid, kid.queue[0])
    })
  }
  const scheduleArrivals = (remaining: number) => {
    const pool = pools[Math.floor(random() * poolCount)] as SimulatedKid[]
    const keptAliveKid = pool.pop()
    const isKept = keptAliveKid !== undefined
    const request = { cameAt: clock.now, isSlow: random() < 0.1, pool, isKept }
    if (isKept) {
      keptAliveKid.idle--
      clock.schedule(transitMs, () => beginRequest(keptAliveKid, request))
    } else {
      openedCount++
      clock.schedule(transitMs + connectMs, () => {
        backlog.push(request)
        accept()
      })
    }
    if (remaining > 0)
      clock.schedule(-Math.log(1 - random()) * arrivalGapMs, () => scheduleArrivals(remaining - 1))
  }
  scheduleArrivals(requests)
  clock.run()
  const sortedLatencies = latencies.slice(latencies.length * warmUpFraction).sort((a, b) => a - b)
  const percentile = (share: number) =>
    sortedLatencies[Math.floor(sortedLatencies.length * share)] as number
  return { p50: percentile(0.5), p99: percentile(0.99), opened: openedCount / requests }
}
