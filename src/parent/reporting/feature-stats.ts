/**
 * The figures that features add to a server's status, and how they hand them to the admin
 * interface. To add one, declare it here and return it from the feature's `StatusSource`. It then
 * appears in `/status` and in `preforkd status --json`. Clients without `statusFull` see it only if
 * features/admin/report/public-fields.ts lists it.
 *
 * All figures are optional, because each source returns only its own.
 */

import type { CloseReason } from '../../protocol/close-reasons.js'
import type { ChannelTraffic } from '../../protocol/messaging.js'
import type { Metric } from './metric-rows.js'

/** A feature with figures. src/features/create-preforker.ts passes each one to the admin interface. */
export interface StatusSource {
  serverStats?(): ServerStats
  kidStats?(kid: KidIdentity): KidStats
  /** Figures that are too costly to read for all kids. Only `/kids/N` shows them. */
  kidDetails?(kid: KidIdentity): KidDetailStats
  /** The feature's rows of `/metrics`. The arguments hold the figures of the same moment. */
  metrics?(server: ServerStats, kids: readonly (KidIdentity & KidStats)[]): Metric[]
}

export interface KidIdentity {
  readonly number: number
  readonly index: number
  readonly pid: number | undefined
}

export interface ServerStats {
  /** The traffic with all kids since startup; undefined without the `messages` option. */
  readonly messages?: ChannelTraffic | undefined
  /** Undefined if the kids do not record requests. */
  readonly requests?: DetailedRequestsReport | undefined
  /** Only for TCP handlers, blocking handlers and programs. */
  readonly failedConnections?: FailedConnectionsReport | undefined
  /**
   * How many keep-alive connections the kids have asked their clients to close since startup, by
   * reason. Undefined like `requests`.
   */
  readonly keepAliveCloses?: Readonly<Record<CloseReason, number>> | undefined
  /** The connections that each of these options has refused since startup; only if one was set. */
  readonly refused?: { readonly allowFrom: number; readonly maxPerClient: number } | undefined
  /** Only with the `schedule` option. */
  readonly schedule?: ScheduleReport | undefined
  /** The last memory leak of the current generation, within a day. */
  readonly leak?: LeakReport | undefined
}

/** The runs of a scheduled job. Times are epoch milliseconds. */
export interface ScheduleReport {
  readonly expression: string
  /** Undefined for the parent's local time. */
  readonly timeZone: string | undefined
  /** Undefined if the schedule has no further time. */
  readonly nextAt: number | undefined
  /** Undefined between two runs. */
  readonly runningSince: number | undefined
  /** The last run that has ended. */
  readonly lastRun: RunResult | undefined
}

export interface RunResult {
  readonly startedAt: number
  readonly durationMs: number
  /** A run is `interrupted` if a stop, a limit or an operator has ended it. */
  readonly outcome: 'ok' | 'failed' | 'interrupted'
  readonly code: number | null
  readonly signal: string | null
}

export interface LeakReport {
  /** In epoch milliseconds. */
  readonly at: number
  readonly kid: number
  /** What the kid had allocated and where, as in the log. Untrusted clients do not get it. */
  readonly growth?: string
}

/** One kid's result of `ctl leaks`. */
export interface KidLeaks {
  readonly kid: number
  /** Undefined if the kid has exited or has not answered. */
  readonly sample:
    | {
        /** Shorter than requested if another call has restarted the kid's profiler. */
        readonly seconds: number
        /** The live heap and its limit, in bytes. */
        readonly heapUsed: number
        readonly heapLimit: number
        /** Such as `31 MB from rememberVisit (/srv/app.js:4:23)`, largest first. */
        readonly growth: readonly string[]
      }
    | undefined
}

export interface KidStats {
  /** Set if the app is a script that has ended, and its kid stays so that it runs only once. */
  readonly finished?: true
  /** Undefined while the kid starts, and for third-party kids. */
  readonly eventLoop?: EventLoopReport | undefined
  /** The kid's total, and its rate in the last second; undefined if it records no requests. */
  readonly requests?: { readonly total: number; readonly perSecond: number } | undefined
  /** The kid's 5xx responses, or else its failed connections; undefined if it counts neither. */
  readonly failed?: number | undefined
  /** The same for the last 10 s, with the number of its responses or connections in that time. */
  readonly recent?: FailureCounts | undefined
}

export interface FailureCounts {
  readonly total: number
  readonly failed: number
}

export interface KidDetailStats {
  /** Private memory in bytes; 0 if unknown. */
  readonly ownMemory?: number
  /** Only with the `messages` option. */
  readonly messages?: ChannelTraffic | undefined
}

/** Request figures of a server that speaks HTTP or SCGI. */
export interface RequestsReport {
  /** Requests answered since startup. */
  readonly total: number
  /** The rate and the percentiles cover only a recent window. */
  readonly perSecond: number
  /** Latency percentiles in milliseconds; null if there were no requests. */
  readonly p50: number | null
  readonly p99: number | null
  /** Responses with a 5xx status since startup. */
  readonly errors5xx: number
  /** The fraction of 5xx responses in the window, from 0 to 1. */
  readonly shareOf5xx: number
}

/** Connections whose handler threw or rejected, or whose program could not be started. */
export interface FailedConnectionsReport {
  /** Since startup. */
  readonly total: number
  /** Their fraction of the connections that were served in the last 10 s, from 0 to 1. */
  readonly share: number
}

/** The figures plus the failed and slow requests, whose paths may contain tokens. */
export type DetailedRequestsReport = RequestsReport & RequestRecords

/** A group of requests with the same method, path and status. */
export interface RequestRecord {
  /** The method and path, with segments that look like ids replaced by `*`. */
  readonly path: string
  readonly status: number
  /** An estimate, because a kid with many failures records only the most recent ones. */
  readonly count: number
  /** When the first and the last request ended, in epoch milliseconds. */
  readonly since: number
  readonly until: number
  /**
   * When the example ended. The example is the latest failure, or the slowest request of the last
   * 10 minutes.
   */
  readonly at: number
  /** The example's duration in milliseconds. */
  readonly lasted: number
  readonly kid: number
  /** The example's method, path and X-Request-ID. */
  readonly text: string
}

export interface RequestRecords {
  /** Requests with a status of 500 or more, most recent first. */
  readonly failed: readonly RequestRecord[]
  /** Slowest first. */
  readonly slow: readonly RequestRecord[]
}

export interface EventLoopReport {
  /** The fraction of time in which the loop was not waiting for events, from 0 to 1. */
  readonly utilization: number
  /** The longest turn in milliseconds, including the current one. A timer could fire this late. */
  readonly delay: number
  /** Total milliseconds in which the loop was not waiting. Never decreases. */
  readonly busy: number
}
