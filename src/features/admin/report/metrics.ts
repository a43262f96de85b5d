/** A server's metrics in the Prometheus text format, defined as one table row per metric. */

import type { KillReason } from '../../../core/events.js'
import type { StatusSource } from '../../../parent/reporting/feature-stats.js'
import { formatMetrics, type Metric, seriesByLabel } from '../../../parent/reporting/metric-rows.js'
import type { CanaryReport, ReleaseReport } from './canary.js'
import type { ServerReport } from './report.js'

/** The Content-Type that Prometheus expects. */
export const metricsContentType = 'text/plain; version=0.0.4; charset=utf-8'

/**
 * Prometheus detects an increase only in a series that it has seen before, so every reason starts
 * at 0.
 */
export const zeroKillsByReason: Readonly<Record<KillReason, 0>> = {
  'accept timeout': 0,
  'ready timeout': 0,
  'connection timeout': 0,
  hangs: 0,
  'memory limit': 0,
  'stop timeout': 0,
  protocol: 0,
  'bad message': 0,
  'reads nothing': 0,
  'closed its pipe': 0,
  'accepts nothing': 0,
  'bad listener': 0,
  'public port': 0,
  'failed reload': 0,
  'quick stop': 0,
  asked: 0,
}

/**
 * Renders all metrics. Listeners are labelled by name only if `full`, because a name may be an
 * address. `isStarting` is needed because the phase is `running` before any kid is up.
 */
export function renderMetrics(
  report: ServerReport,
  full: boolean,
  sources: readonly StatusSource[],
  isStarting = false,
): string {
  const { counters, states, listeners, kids } = report
  const sum = (select: (kid: (typeof kids)[number]) => number) =>
    kids.reduce((total, kid) => total + select(kid), 0)
  const byListener = (select: (listener: (typeof listeners)[number]) => number | undefined) =>
    seriesByLabel(
      'listener',
      listeners.map((listener, at) => [full ? listener.name : String(at), select(listener)]),
    )
  // biome-ignore format: one per line
  return formatMetrics([
    ['gauge', 'start_time_seconds', 'Start time of the server, in seconds since the Unix epoch.', report.startedAt / 1_000],
    ['gauge', 'generation', 'Generation of kids that is currently serving.', report.generation],
    ['gauge', 'running', 'Whether the server is running: 0 while it is starting, parked or stopping.', Number(report.phase === 'running' && !isStarting)],
    ['gauge', 'kids', 'Kids by state.', seriesByLabel('state', Object.entries(states))],
    ['gauge', 'kids_limit', 'Maximum number of kids.', report.maxKids],
    ['gauge', 'slots', 'Slots of all kids that are up.', sum(({ slots }) => slots)],
    ['gauge', 'slots_used', 'Slots in use.', sum(({ held }) => held)],
    ['gauge', 'connections', 'Connections currently held by kids.', counters.held],
    ['gauge', 'connections_parked', 'Idle keep-alive connections, which hold no slot.', sum(({ parked }) => parked)],
    ['counter', 'connections_accepted_total', 'Connections that kids have accepted.', counters.accepted],
    ['counter', 'connections_completed_total', 'Connections that were completed.', counters.done],
    ['counter', 'connections_cut_total', 'Connections closed because they exceeded a limit.', counters.cut],
    ['counter', 'connections_skipped_total', 'Connections skipped because the client had already disconnected.', counters.skipped],
    ['counter', 'connections_lost_total', 'Connections lost because their kid died.', counters.lost],
    ['counter', 'connections_unanswered_total', 'Connections that a dead kid may have accepted without reporting it.', counters.unanswered],
    ['counter', 'connections_shed_total', 'Connections that the parent closed because of overload.', counters.shed],
    ['counter', 'connections_abandoned_total', 'Connections still queued when their listener was closed.', counters.abandoned],
    ['counter', 'http_requests_abandoned_total', 'Requests whose clients hung up before their response began.', counters.gaveUp],
    ['counter', 'orders_total', 'Orders to accept.', counters.orders],
    ['counter', 'orders_standing_total', 'Orders that were given ahead of time.', counters.standing],
    ['counter', 'orders_late_total', 'Orders that were answered late.', counters.late],
    ['counter', 'orders_empty_total', 'Orders that found no connection.', counters.empty],
    ['counter', 'orders_failed_total', 'Orders whose accept failed for lack of a resource.', counters.failed],
    ['counter', 'spawns_total', 'Kids that were spawned.', counters.spawns],
    ['counter', 'deaths_total', 'Kids that have exited.', counters.deaths],
    ['counter', 'crashes_total', 'Kids that have crashed or failed to start.', report.crashes?.count ?? 0],
    ['counter', 'kills_total', 'Kids that were killed, by reason.', seriesByLabel('reason', Object.entries({ ...zeroKillsByReason, ...counters.kills }))],
    ['counter', 'meddled_total', 'Times a kid was found to have tampered with a listener.', counters.meddled],
    ['counter', 'admin_clients_unanswered_total', 'Clients of the admin interface that were dropped or refused.', seriesByLabel('why', Object.entries(report.clients))],
    ['counter', 'log_lines_dropped_total', 'Log lines that were lost.', counters.logDropped],
    ['counter', 'reloads_total', 'Reloads by result.', seriesByLabel('result', [['ok', report.reloadsDone], ['failed', report.reloadsFailed], ['canceled', report.reloadsCanceled]])],
    ['gauge', 'canary', 'Whether a new release is being tried on real traffic.', Number(Boolean(report.canary))],
    ...(report.canary ? canaryMetrics(report.canary) : []),
    ['gauge', 'listen_queue', 'Connections queued at a listener.', byListener(({ waiting }) => waiting)],
    ['gauge', 'listen_queue_limit', 'Maximum length of the listen queue.', byListener(({ limit }) => limit)],
    ['counter', 'listen_overflows_total', 'Attempts to connect that were dropped because the queue was full.', byListener(({ overflows }) => overflows)],
    ['gauge', 'overloaded', 'Whether the server is overloaded: connections are waiting and no slot is free.', Number(report.overloadedSince > 0)],
    ['gauge', 'newest_first', 'Whether clients are giving up, so that the newest request is served first.', Number(report.newestFirst)],
    ['gauge', 'requests_waiting', 'Requests queued inside kids.', sum(({ waiting }) => waiting)],
    ['counter', 'overloaded_seconds_total', 'Total time spent overloaded.', report.overloadedFor / 1_000],
    ['gauge', 'resident_memory_bytes', 'Resident memory; shared pages are counted once per process.', seriesByLabel('process', [['parent', report.rss], ['kids', sum(({ rss }) => rss)]])],
    ['gauge', 'cpu_load', 'CPU cores used during the last second.', seriesByLabel('process', [['parent', report.load], ['kids', sum(({ load }) => load)]])],
    ...sources.flatMap((source) => source.metrics?.(report, kids) ?? []),
  ])
}

function canaryMetrics(canary: CanaryReport): Metric[] {
  const seriesPerRelease = (select: (release: ReleaseReport) => number | undefined) =>
    seriesByLabel('release', [
      ['new', select(canary.new)],
      ['old', select(canary.old)],
    ])
  const toSeconds = (milliseconds: number | null) =>
    milliseconds === null ? undefined : milliseconds / 1_000
  // biome-ignore format: one per line
  return [
    ['gauge', 'canary_generation', 'The generation of each release.', seriesPerRelease(({ generation }) => generation)],
    ['counter', 'canary_requests_total', 'Requests since the canary began.', seriesPerRelease(({ requests }) => requests)],
    ['counter', 'canary_errors_total', 'Requests that failed or timed out since the canary began.', seriesPerRelease(({ errors }) => errors)],
    ['gauge', 'canary_error_ratio', 'Errors as a fraction of requests.', seriesPerRelease(({ errorRate }) => errorRate)],
    ['counter', 'canary_crashes_total', 'Kids that crashed or hung since the canary began.', seriesPerRelease(({ crashes }) => crashes)],
    ['gauge', 'canary_response_p50_seconds', 'The median response time since the canary began.', seriesPerRelease(({ p50 }) => toSeconds(p50))],
    ['gauge', 'canary_response_p99_seconds', 'The 99th percentile of response time since the canary began.', seriesPerRelease(({ p99 }) => toSeconds(p99))],
    ['gauge', 'canary_kid_memory_bytes', 'The average resident memory of a kid.', seriesPerRelease(({ rssPerKid }) => rssPerKid)],
  ]
}
