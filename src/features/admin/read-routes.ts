/** The read-only (GET) admin routes. docs/reference/admin.md describes each one. */

import { resolvePreforkdCommand } from '../../system/processes/preforkd-command.js'
import { readPage } from './page.js'
import type { StatusCollector } from './report/collector.js'
import { apacheStatus, fpmJson, fpmStatus, fpmText } from './report/fpm-apache-status.js'
import { metricsContentType, renderMetrics } from './report/metrics.js'
import { redactKid, redactListener, redactReport } from './report/redact.js'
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
  const listKids = cachedRoute(({ kids }, full) => (full ? kids : kids.map(redactKid)))
  const page = readPage()
  return {
    '/': () => page,
    '/status': cachedRoute((report, full) =>
      full ? { ...report, options: listEffectiveOptions(server) } : redactReport(report),
    ),
    // ?clients asks the busy kids for the addresses of their clients.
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
      return { body: isTrusted ? await fetchKidDetails(collector, kid) : redactKid(kid) }
    },
    '/connections': ({ isTrusted }) => ({
      body: oldestConnections(server, reports.currentReport()).map(({ label, ...connection }) =>
        isTrusted ? { ...connection, label } : connection,
      ),
    }),
    '/listeners': cachedRoute(({ listeners }, full) =>
      full ? listeners : listeners.map(redactListener),
    ),
    '/requests': cachedRoute(({ requests }, full) => {
      if (!full) throw new HttpError(403, 'request paths are shown only with statusFull')
      return { failed: requests?.failed ?? [], slow: requests?.slow ?? [] }
    }),
    '/options': ({ isTrusted }) => {
      if (!isTrusted) throw new HttpError(403, 'the options are shown only with statusFull')
      return { body: listEffectiveOptions(server) }
    },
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
    // ?since=MILLISECONDS
    '/drains': ({ query, isTrusted }) => {
      if (!isTrusted) throw new HttpError(403, 'unfinished work is shown only with statusFull')
      return { body: collector.drainCuts.report(Number(query.get('since'))) }
    },
    // ?kind=gone,kill&kid=3
    '/events': (request) => eventFeed.subscribe(request),
    // One sample per second for the last 10 minutes, or ?per=minute for a day; ?after=MILLISECONDS.
    '/samples': ({ query }) => ({
      body: sampleHistory.samplesSince(Number(query.get('after')), query.get('per')),
    }),
    '/metrics': async ({ path, isTrusted }) => {
      const kidMetrics = await inputs.appMetrics()
      const body = reports.cachedText(`${path} ${isTrusted}`, (report) =>
        renderMetrics(report, isTrusted, inputs.statusSources, server.state === 'starting'),
      )
      return { contentType: metricsContentType, body: body + kidMetrics }
    },
    // ?full lists each kid; ?json returns JSON.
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
    '/server-status': () => ({
      contentType: plainText,
      body: apacheStatus(reports.currentReport()),
    }),
    // Liveness: succeeds as long as the parent is alive.
    '/healthz': () => ({ contentType: plainText, body: 'ok\n' }),
    // Readiness: whether the server should get connections, and if not, why.
    '/readyz': () => {
      const reason = collector.unreadyReason()
      if (reason === undefined) return { contentType: plainText, body: 'ready\n' }
      return { status: 503, contentType: plainText, body: `the server ${reason}\n` }
    },
  }
}
