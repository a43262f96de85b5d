/** The read-only (GET) admin routes. docs/steering.md describes each one. */

import { resolveOwnCommand } from '../../system/processes/own-command.js'
import { readPage } from './page.js'
import type { StatusCollector } from './report/collector.js'
import { apacheStatus, fpmJson, fpmStatus, fpmText } from './report/fpm-apache-status.js'
import { metricsContentType, renderMetrics } from './report/metrics.js'
import { redactKid, redactListener, redactReport } from './report/redact.js'
import {
  fetchKidDetails,
  listEffectiveOptions,
  oldestConnections,
  type ReportCache,
  type ServerReport,
} from './report/report.js'
import { type AdminRequest, HttpError, kidNotFound, type Routes } from './route.js'

const plainText = 'text/plain; charset=utf-8'

export function createReadRoutes(collector: StatusCollector, reports: ReportCache): Routes {
  const { server, samples, feed, inputs } = collector
  /** Creates a route whose response is cached for all clients with the same trust level. */
  const cachedRoute =
    (build: (report: ServerReport, full: boolean) => object) =>
    async ({ path, full }: AdminRequest) => {
      // Ping the kids first, so that a blocked kid is never reported as idle.
      await server.parent?.probeKids()
      const serializeReport = (report: ServerReport) => `${JSON.stringify(build(report, full))}\n`
      return { body: reports.cachedText(`${path} ${full}`, serializeReport) }
    }
  const page = readPage()
  return {
    '/': () => page,
    '/status': cachedRoute((report, full) =>
      full ? { ...report, options: listEffectiveOptions(server) } : redactReport(report),
    ),
    '/kids': cachedRoute(({ kids }, full) => (full ? kids : kids.map(redactKid))),
    '/kids/N': async ({ number, full }) => {
      await server.parent?.probeKids()
      const kid = reports.current().kids.find((each) => each.number === number)
      if (kid === undefined) throw kidNotFound(number)
      return { body: full ? await fetchKidDetails(collector, kid) : redactKid(kid) }
    },
    '/connections': ({ full }) => ({
      body: oldestConnections(server, reports.current()).map(({ label, ...connection }) =>
        full ? { ...connection, label } : connection,
      ),
    }),
    '/listeners': cachedRoute(({ listeners }, full) =>
      full ? listeners : listeners.map(redactListener),
    ),
    '/requests': cachedRoute(({ requests }, full) => {
      if (!full) throw new HttpError(403, 'request paths are shown only with statusFull')
      return { failed: requests?.failed ?? [], slow: requests?.slow ?? [] }
    }),
    '/options': ({ full }) => {
      if (!full) throw new HttpError(403, 'the options are shown only with statusFull')
      return { body: listEffectiveOptions(server) }
    },
    '/configuration': ({ full }) => {
      if (!full) throw new HttpError(403, 'the configuration files are shown only with statusFull')
      const { service } = server
      const { node } = resolveOwnCommand()
      return { body: { files: service?.files() ?? [], node, start: service?.startIdentity() } }
    },
    // ?since=MILLISECONDS
    '/drains': ({ query, full }) => {
      if (!full) throw new HttpError(403, 'unfinished work is shown only with statusFull')
      return { body: collector.drainCuts.report(Number(query.get('since'))) }
    },
    // ?kind=gone,kill&kid=3
    '/events': (request) => feed.subscribe(request),
    // One sample per second for the last 10 minutes, or ?per=minute for a day; ?after=MILLISECONDS.
    '/samples': ({ query }) => ({
      body: samples.since(Number(query.get('after')), query.get('per')),
    }),
    '/metrics': async ({ path, full }) => {
      const kidMetrics = await inputs.appMetrics()
      const body = reports.cachedText(`${path} ${full}`, (report) =>
        renderMetrics(report, full, inputs.sources),
      )
      return { type: metricsContentType, body: body + kidMetrics }
    },
    // ?full lists each kid; ?json returns JSON.
    '/fpm': ({ query, full }) => {
      const { peaks } = samples
      const status = fpmStatus(reports.current(), server.options, peaks, full && query.has('full'))
      return query.has('json')
        ? { body: fpmJson(status) }
        : { type: plainText, body: fpmText(status) }
    },
    '/server-status': () => ({ type: plainText, body: apacheStatus(reports.current()) }),
    // Liveness: succeeds as long as the parent is alive.
    '/healthz': () => ({ type: plainText, body: 'ok\n' }),
    // Readiness: whether the server should get connections, and if not, why.
    '/readyz': () => {
      const reason = collector.unreadyReason()
      if (reason === undefined) return { type: plainText, body: 'ready\n' }
      return { status: 503, type: plainText, body: `the server ${reason}\n` }
    },
  }
}
