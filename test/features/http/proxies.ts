/** Simulates keep-alive proxies in front of kids in which every tenth request blocks. */

import { type Begun, endsWith, newKeeping } from '../../../src/features/http/keeping.js'
import { randomFrom } from '../../../src/tools/herd/statistics/random.js'
import { Clock } from '../../../src/tools/simulate/clock.js'

/**
 * In milliseconds: between requests, for a slow and a fast request, in transit, and extra for a new
 * connection.
 */
const [between, blocks, quick, way, opens] = [5, 50, 0.25, 0.5, 0.7]
/** A request counts as having waited after this long, if another kid has been idle as long. */
const moment = 5
const kidCount = 4
/** The fraction of requests that is discarded as warm-up. */
const learning = 0.1

interface Kid {
  readonly keeping: ReturnType<typeof newKeeping>
  readonly queue: Request[]
  /** The number of its idle connections, and since when the kid itself has been idle. */
  idle: number
  since: number
}

interface Request {
  readonly cameAt: number
  readonly isSlow: boolean
  readonly pool: Kid[]
  readonly isKept: boolean
}

/**
 * Returns the latency of fast requests in milliseconds, and the fraction of requests that opened a
 * connection.
 */
export function latencyOf({
  pools: poolCount,
  requests = 50_000,
  ends = endsWith,
}: {
  pools: number
  requests?: number
  ends?: (keeping: Kid['keeping'], begun: Begun) => boolean
}): { p50: number; p99: number; opened: number } {
  const clock = new Clock()
  const random = randomFrom(7)
  const kids = Array.from({ length: kidCount }, (): Kid => {
    return { keeping: newKeeping(0), queue: [], idle: 0, since: 0 }
  })
  const pools: Kid[][] = Array.from({ length: poolCount }, () => [...kids, ...kids])
  for (const kid of kids) kid.idle = 2 * poolCount
  const backlog: Request[] = []
  const latencies: number[] = []
  let opened = 0

  const accept = () => {
    while (backlog.length > 0) {
      const [kid] = kids.filter((each) => each.queue.length === 0).sort((a, b) => a.idle - b.idle)
      if (kid === undefined) return
      begin(kid, backlog.shift() as Request)
    }
  }
  const begin = (kid: Kid, request: Request) => {
    if (kid.queue.push(request) === 1) serve(kid, request)
  }
  const serve = (kid: Kid, request: Request) => {
    const { now } = clock
    const hasRoom = kids.some(({ queue, since }) => queue.length === 0 && now - since >= moment)
    const hasWaited = request.isKept && hasRoom && now - request.cameAt >= moment
    const idle = () => kid.idle
    const isLast = ends(kid.keeping, { now, hasWaited, idle, kids: kidCount })
    clock.after(request.isSlow ? blocks : quick, () => {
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
  const arrive = (left: number) => {
    const pool = pools[Math.floor(random() * poolCount)] as Kid[]
    const kept = pool.pop()
    const isKept = kept !== undefined
    const request = { cameAt: clock.now, isSlow: random() < 0.1, pool, isKept }
    if (isKept) {
      kept.idle--
      clock.after(way, () => begin(kept, request))
    } else {
      opened++
      clock.after(way + opens, () => {
        backlog.push(request)
        accept()
      })
    }
    if (left > 0) clock.after(-Math.log(1 - random()) * between, () => arrive(left - 1))
  }
  arrive(requests)
  clock.run()
  const sorted = latencies.slice(latencies.length * learning).sort((a, b) => a - b)
  const part = (share: number) => sorted[Math.floor(sorted.length * share)] as number
  return { p50: part(0.5), p99: part(0.99), opened: opened / requests }
}
