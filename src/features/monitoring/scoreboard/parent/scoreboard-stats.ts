/** The scoreboard's figures for the admin interface: requests, and each kid's event loop. */

import type {
  EventLoopReport,
  FailureCounts,
  KidIdentity,
  KidStats,
  RequestsReport,
  ServerStats,
  StatusSource,
} from '../../../../parent/reporting/feature-stats.js'
import {
  type Metric,
  seriesByKid,
  seriesByLabel,
} from '../../../../parent/reporting/metric-rows.js'
import type { ServerView } from '../../../../parent/server/server-view.js'
import { type CloseReason, closeReasons } from '../../../../protocol/close-reasons.js'
import { durationBucketsMs } from '../../../../protocol/duration-buckets.js'
import {
  type EventLoopRecord,
  eventLoopRecordBytes,
  monotonicOffsetMs,
  readEventLoopRecord,
} from '../../../../system/event-loop.js'
import { toConnectionRecord } from '../connection-record.js'
import { subBucketCount } from '../entry.js'
import { partOffset } from '../file-layout.js'
import type { CanarySampler } from './canary-sampler.js'
import { addEventLoopSample, type EventLoopHistory } from './event-loops.js'
import { FailedConnections } from './failed-connections.js'
import { RecentFailures } from './recent-failures.js'
import { RequestSampler } from './request-sampler.js'
import { percentile, type RequestTotals } from './request-totals.js'
import type { Scoreboard } from './scoreboard.js'

export class ScoreboardStats implements StatusSource {
  readonly #server: ServerView
  readonly #scoreboard: Scoreboard
  readonly #canarySampler: CanarySampler
  readonly #requestSampler = new RequestSampler()
  readonly #failedConnections = new FailedConnections()
  readonly #recentFailures = new RecentFailures()
  /** Event loop history by kid number. */
  #eventLoops = new Map<number, EventLoopHistory>()

  constructor(server: ServerView, scoreboard: Scoreboard, canarySampler: CanarySampler) {
    this.#server = server
    this.#scoreboard = scoreboard
    this.#canarySampler = canarySampler
  }

  /** Replaces `takeSample` for a second in which there was no request. */
  repeatLastSample(): void {
    this.#requestSampler.repeatLastSample()
    this.#failedConnections.repeatLastSample()
    this.#recentFailures.repeatLastSample()
  }

  /** Call this once per second. `cpuTimeOf` is undefined for a kid whose time was not just read. */
  takeSample(cpuTimeOf: (kid: number) => number | undefined): void {
    this.#requestSampler.takeSample(this.#scoreboard)
    this.#failedConnections.addSample(this.#scoreboard.readConnectionTotals())
    this.#recentFailures.addSample(this.#readFailuresByKid())
    const previousLoops = this.#eventLoops
    this.#eventLoops = new Map()
    for (const { number, ping } of this.#server.parent?.state.kids.values() ?? []) {
      // Read the clock first, so that a delay in the parent cannot make the kid's turn look longer.
      const now = performance.now()
      const record = this.readEventLoop(number)
      if (record === undefined) continue
      const history = addEventLoopSample(previousLoops.get(number), {
        now: monotonicOffsetMs + now,
        record,
        cpuTimeMs: cpuTimeOf(number),
        unresponsiveForMs: ping?.isLate ? now - ping.timeoutStartedAt : 0,
      })
      this.#eventLoops.set(number, history)
    }
  }

  #readFailuresByKid(): Map<number, FailureCounts> {
    const counts = new Map<number, FailureCounts>()
    for (const kid of this.#server.parent?.state.kids.keys() ?? []) {
      const { requests, failed = 0 } = this.#requestSampler.statsOfKid(kid) ?? {}
      const record = requests ? undefined : this.#scoreboard.readConnections(kid)
      if (requests) counts.set(kid, { total: requests.total, failed })
      else if (record)
        counts.set(kid, {
          total: record.good + record.failed + record.neutral,
          failed: record.failed,
        })
    }
    return counts
  }

  /** Undefined for a kid that does not record its event loop. */
  readEventLoop(kid: number): EventLoopRecord | undefined {
    const bytes = this.#scoreboard.readBytes(kid, partOffset.eventLoop, eventLoopRecordBytes)
    return bytes && readEventLoopRecord(bytes)
  }

  requestStatsOver(seconds: number): RequestsReport | undefined {
    return this.#requestSampler.report(seconds)
  }

  canaryResponseTime(release: 'new' | 'old', fraction: number): number | undefined {
    const sums = this.#canarySampler.releaseTotals?.[release === 'new' ? 'candidate' : 'old']
    return sums && percentile(fraction, sums)
  }

  serverStats(): ServerStats {
    const { latestTotals } = this.#requestSampler
    const figures = this.#requestSampler.report()
    return {
      requests: figures && { ...figures, ...this.#scoreboard.failedAndSlowRequests.records },
      failedConnections: this.#failedConnections.report,
      keepAliveCloses:
        latestTotals &&
        (Object.fromEntries(closesByReason(latestTotals)) as Record<CloseReason, number>),
    }
  }

  kidStats({ number }: KidIdentity): KidStats {
    const { requests, failed } = this.#requestSampler.statsOfKid(number) ?? {}
    const figures = this.#scoreboard.readFigures(number)
    return {
      eventLoop: this.#eventLoops.get(number)?.report,
      requests,
      failed: failed ?? (figures && toConnectionRecord(figures)?.failed),
      recent: this.#recentFailures.countsOf(number),
    }
  }

  metrics({ failedConnections }: ServerStats, kids: readonly (KidIdentity & KidStats)[]): Metric[] {
    const { latestTotals } = this.#requestSampler
    return [
      ...eventLoopMetrics(kids),
      ...(latestTotals === undefined ? [] : requestMetrics(latestTotals)),
      ...(failedConnections === undefined
        ? []
        : [failedConnectionsMetric(failedConnections.total)]),
    ]
  }
}

function eventLoopMetrics(kids: readonly (KidIdentity & KidStats)[]): Metric[] {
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

function failedConnectionsMetric(total: number): Metric {
  const help = 'Connections whose handler threw, or whose program could not be started.'
  return ['counter', 'connections_failed_total', help, total]
}

function closesByReason({ keepAliveCloses }: RequestTotals): [CloseReason, number][] {
  return closeReasons.map((reason, at) => [reason, keepAliveCloses[at] ?? 0])
}

function requestMetrics(sums: RequestTotals): Metric[] {
  const { countsByStatusClass, durationHistogram, totalDurationMs } = sums
  const codes = countsByStatusClass.map((count, at) => [`${at + 1}xx`, count] as const)
  const counts = [...durationBucketsMs, Number.POSITIVE_INFINITY].map((_, at) =>
    durationHistogram
      .slice(at * subBucketCount, (at + 1) * subBucketCount)
      .reduce((total, count) => total + count, 0),
  )
  // biome-ignore format: one per line
  return [
    ['counter', 'http_requests_total', 'Completed requests, by status class.', seriesByLabel('code', codes)],
    ['histogram', 'http_request_duration_seconds', 'Time from receiving the request headers to the end of the response.', { counts, sum: totalDurationMs }],
    ['counter', 'http_keep_alive_closes_total', 'Keep-alive connections that a kid asked its client to close, by reason.', seriesByLabel('reason', closesByReason(sums))],
  ]
}
