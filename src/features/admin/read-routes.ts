/** The read-only (GET) admin routes. `npm run docs` puts their comments into admin.md. */

import { resolvePreforkdCommand } from '../../system/processes/preforkd-command.js'
import { readPage } from './page.js'
import type { StatusCollector } from './report/collector.js'
import { apacheStatus, fpmJson, fpmStatus, fpmText } from './report/fpm-apache-status.js'
import { metricsContentType, renderMetrics } from './report/metrics.js'
import { pickFields } from './report/pick-fields.js'
import {
  publicConnectionFields,
  publicKidFields,
  publicListenerFields,
  publicSampleFields,
} from './report/public-fields.js'
import { redactReport } from './report/redact.js'
import {
  fetchKidClients,
  fetchKidDetails,
  listEffectiveOptions,
  oldestConnections,
  type ReportCache,
  type ServerReport,
} from './report/report.js'
import { type AdminRequest, HttpError, kidNotFound, type Routes } from './route.js'

const plainText = 'text/plain; charset=utf-8'

export function createReadRoutes(collector: StatusCollector, reports: ReportCache): Routes {
  const { server, sampleHistory, eventFeed, inputs } = collector
  /** Creates a route whose response is cached for all clients with the same trust level. */
  const cachedRoute =
    (build: (report: ServerReport, full: boolean) => object) =>
    async ({ path, isTrusted }: AdminRequest) => {
      // Ping the kids first, so that a blocked kid is never reported as idle.
      await server.parent?.pingSilentKids()
      const serializeReport = (report: ServerReport) =>
        `${JSON.stringify(build(report, isTrusted))}\n`
      return { body: reports.cachedText(`${path} ${isTrusted}`, serializeReport) }
    }
  const listKids = cachedRoute(({ kids }, full) =>
    full ? kids : pickFields(kids, publicKidFields),
  )
  const page = readPage()
  return {
    '/': () => page, // The status page.
    '/status': cachedRoute((report, full) =>
      full ? { ...report, options: listEffectiveOptions(server) } : redactReport(report),
    ),
    // The kids. `?clients` adds the addresses that hold their slots, except for untrusted clients.
    '/kids': async (request) => {
      if (!request.isTrusted || !request.query.has('clients')) return listKids(request)
      await server.parent?.pingSilentKids()
      const { kids } = reports.currentReport()
      return { body: await Promise.all(kids.map((kid) => fetchKidClients(collector, kid))) }
    },
    '/kids/N': async ({ kidNumber, isTrusted }) => {
      await server.parent?.pingSilentKids()
      const kid = reports.currentReport().kids.find((each) => each.number === kidNumber)
      if (kid === undefined) throw kidNotFound(kidNumber)
      return {
        body: isTrusted ? await fetchKidDetails(collector, kid) : pickFields(kid, publicKidFields),
      }
    },
    // The oldest connections.
    '/connections': ({ isTrusted }) => {
      const connections = oldestConnections(server, reports.currentReport())
      return { body: isTrusted ? connections : pickFields(connections, publicConnectionFields) }
    },
    '/listeners': cachedRoute(({ listeners }, full) =>
      full ? listeners : pickFields(listeners, publicListenerFields),
    ),
    '/requests': cachedRoute(({ requests }, full) => {
      if (!full) throw new HttpError(403, 'request paths are shown only with statusFull')
      return { failed: requests?.failed ?? [], slow: requests?.slow ?? [] }
    }),
    '/options': ({ isTrusted }) => {
      if (!isTrusted) throw new HttpError(403, 'the options are shown only with statusFull')
      return { body: listEffectiveOptions(server) }
    },
    // Config and env files, Node.js path, hashes of the start, and the release's symlinks.
    '/configuration': ({ isTrusted }) => {
      if (!isTrusted)
        throw new HttpError(403, 'the configuration files are shown only with statusFull')
      const { service } = server
      const { nodePath } = resolvePreforkdCommand()
      return {
        body: {
          files: service?.configFiles() ?? [],
          node: nodePath,
          start: service?.startIdentity(),
          symlinks: server.listSymlinks(),
        },
      }
    },
    // Draining kids, their requests and time left, and work cut off since `?since=UNIX_MS`.
    '/drains': ({ query, isTrusted }) => {
      if (!isTrusted) throw new HttpError(403, 'unfinished work is shown only with statusFull')
      return { body: collector.drainCuts.report(Number(query.get('since'))) }
    },
    // Server-sent events. `?kind=kill,lost` selects some, and `?after=ID` replays recent ones.
    '/events': (request) => eventFeed.subscribe(request),
    // History per second for 10 minutes, or `?per=minute` for a day, with each minute's `peaks`.
    '/samples': ({ query, isTrusted }) => {
      const samples = sampleHistory.samplesSince(Number(query.get('after')), query.get('per'))
      return { body: isTrusted ? samples : pickFields(samples, publicSampleFields) }
    },
    // Prometheus metrics.
    '/metrics': async ({ path, isTrusted }) => {
      const kidMetrics = await inputs.appMetrics()
      const body = reports.cachedText(`${path} ${isTrusted}`, (report) =>
        renderMetrics(report, isTrusted, inputs.statusSources, server.state === 'starting'),
      )
      return { contentType: metricsContentType, body: body + kidMetrics }
    },
    // The status in PHP-FPM's format, with `?full` and `?json`.
    '/fpm': ({ query, isTrusted }) => {
      const { peakValues } = sampleHistory
      const status = fpmStatus(
        reports.currentReport(),
        server.options,
        peakValues,
        isTrusted && query.has('full'),
      )
      return query.has('json')
        ? { body: fpmJson(status) }
        : { contentType: plainText, body: fpmText(status) }
    },
    // The status in Apache's format.
    '/server-status': () => ({
      contentType: plainText,
      body: apacheStatus(reports.currentReport()),
    }),
    // The liveness probe returns 200 as long as the parent is alive.
    '/healthz': () => ({ contentType: plainText, body: 'ok\n' }),
    // The readiness probe returns 200, or 503 with the reason.
    '/readyz': () => {
      const reason = collector.unreadyReason()
      if (reason === undefined) return { contentType: plainText, body: 'ready\n' }
      return { status: 503, contentType: plainText, body: `the server ${reason}\n` }
    },
  }
}
