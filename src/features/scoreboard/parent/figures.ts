/** The scoreboard's figures for the admin interface: requests, and each kid's event loop. */

import type {
  EventLoopReport,
  KidFigures,
  KidIdentity,
  RequestsReport,
  ServerFigures,
  StatusSource,
} from '../../../parent/reporting/figures.js'
import { type Metric, seriesByKid, seriesByLabel } from '../../../parent/reporting/metric-rows.js'
import type { ServerView } from '../../../parent/server/server-view.js'
import { type CloseReason, closeReasons } from '../../../protocol/close-reasons.js'
import { durationBucketsMs } from '../../../protocol/duration-buckets.js'
import {
  eventLoopRecordBytes,
  monotonicOffset,
  readEventLoopRecord,
} from '../../../system/event-loop.js'
import { entrySize, subBucketCount } from '../entry.js'
import type { CanarySampler } from './canary-sampler.js'
import { addEventLoopSample, type EventLoopHistory } from './event-loops.js'
import { RequestSampler } from './request-sampler.js'
import { percentile, type RequestSums } from './request-sums.js'
import type { Scoreboard } from './scoreboard.js'

export class ScoreboardFigures implements StatusSource {
  readonly #server: ServerView
  readonly #scoreboard: Scoreboard
  readonly #canarySampler: CanarySampler
  readonly #requests = new RequestSampler()
  /** Event loop history by kid number. */
  #eventLoops = new Map<number, EventLoopHistory>()

  constructor(server: ServerView, scoreboard: Scoreboard, canarySampler: CanarySampler) {
    this.#server = server
    this.#scoreboard = scoreboard
    this.#canarySampler = canarySampler
  }

  /** Replaces `sample` for a second in which there was no request. */
  repeatSample(): void {
    this.#requests.repeatSample()
  }

  /** Call this once per second. `cpuTimeOf` is undefined for a kid whose time was not just read. */
  sample(cpuTimeOf: (kid: number) => number | undefined): void {
    this.#requests.sample(this.#scoreboard)
    const previousLoops = this.#eventLoops
    this.#eventLoops = new Map()
    for (const { number, ping } of this.#server.parent?.state.kids.values() ?? []) {
      // Read the clock first, so that a delay in the parent cannot make the kid's turn look longer.
      const now = performance.now()
      const bytes = this.#scoreboard.readBytes(number, entrySize, eventLoopRecordBytes)
      const record = bytes && readEventLoopRecord(bytes)
      if (record === undefined) continue
      const history = addEventLoopSample(previousLoops.get(number), {
        now: monotonicOffset + now,
        record,
        cpuTime: cpuTimeOf(number),
        unresponsiveFor: ping?.isLate ? now - ping.since : 0,
      })
      this.#eventLoops.set(number, history)
    }
  }

  requestsOver(seconds: number): RequestsReport | undefined {
    return this.#requests.report(seconds)
  }

  canaryResponseTime(release: 'new' | 'old', fraction: number): number | undefined {
    const sums = this.#canarySampler.sums?.[release === 'new' ? 'fresh' : 'old']
    return sums && percentile(fraction, sums)
  }

  serverFigures(): ServerFigures {
    const { sums } = this.#requests
    return {
      requests: this.#requests.detailedReport(),
      keepAliveCloses:
        sums && (Object.fromEntries(closesByReason(sums)) as Record<CloseReason, number>),
    }
  }

  kidFigures({ number }: KidIdentity): KidFigures {
    return {
      eventLoop: this.#eventLoops.get(number)?.report,
      requests: this.#requests.countsOfKid(number),
    }
  }

  metrics(_: ServerFigures, kids: readonly (KidIdentity & KidFigures)[]): Metric[] {
    const { sums } = this.#requests
    return [...eventLoopMetrics(kids), ...(sums === undefined ? [] : requestMetrics(sums))]
  }
}

function eventLoopMetrics(kids: readonly (KidIdentity & KidFigures)[]): Metric[] {
  if (kids.every(({ eventLoop }) => eventLoop === undefined)) return []
  const seriesPerLoop = (select: (loop: EventLoopReport) => number) =>
    seriesByKid(kids, ({ eventLoop }) => eventLoop && select(eventLoop))
  // biome-ignore format: one per line
  return [
    ['gauge', 'kid_event_loop_utilization', 'Event loop utilization of a kid over the last 5 s.', seriesPerLoop(({ utilization }) => utilization)],
    ['gauge', 'kid_event_loop_delay_seconds', 'Longest event loop iteration of a kid in the last 5 s.', seriesPerLoop(({ delay }) => Math.round(1_000 * delay) / 1e6)],
    ['counter', 'kid_event_loop_busy_seconds_total', 'Total time that the event loop of a kid was busy.', seriesPerLoop(({ busy }) => Math.round(busy) / 1_000)],
  ]
}

function closesByReason({ keepAliveCloses }: RequestSums): [CloseReason, number][] {
  return closeReasons.map((reason, at) => [reason, keepAliveCloses[at] ?? 0])
}

function requestMetrics(sums: RequestSums): Metric[] {
  const { answers, durations, sum } = sums
  const codes = answers.map((count, at) => [`${at + 1}xx`, count] as const)
  const counts = [...durationBucketsMs, Number.POSITIVE_INFINITY].map((_, at) =>
    durations
      .slice(at * subBucketCount, (at + 1) * subBucketCount)
      .reduce((total, count) => total + count, 0),
  )
  // biome-ignore format: one per line
  return [
    ['counter', 'http_requests_total', 'Completed requests, by status class.', seriesByLabel('code', codes)],
    ['histogram', 'http_request_duration_seconds', 'Time from receiving the request headers to the end of the response.', { counts, sum }],
    ['counter', 'http_keep_alive_closes_total', 'Keep-alive connections that a kid asked its client to close, by reason.', seriesByLabel('reason', closesByReason(sums))],
  ]
}
