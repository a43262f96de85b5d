/** The read-only (GET) admin routes. docs/steering.md describes each one. */

import { MetricsOfKids } from '../metrics/in-parent.js'
import { Timings } from '../timings/in-parent.js'
import { readPage } from './page.js'
import { apacheStatus, fpmJson, fpmStatus, fpmText } from './report/as-elsewhere.js'
import type { Collected } from './report/collected.js'
import { forStrangers, kidForStrangers, listenerForStrangers } from './report/for-strangers.js'
import { metricsOf, metricsType } from './report/metrics.js'
import {
  kidInFull,
  oldestConnections,
  optionsOf,
  type Reports,
  type ServerReport,
} from './report/report.js'
import { type Asked, gone, Refusal, type Resources } from './resource.js'

const plain = 'text/plain; charset=utf-8'

export function showingResources(collected: Collected, reports: Reports): Resources {
  const { server, samples, feed } = collected
  /** Creates a route whose response is cached for all clients with the same trust level. */
  const shared =
    (make: (report: ServerReport, full: boolean) => object) =>
    async ({ path, full }: Asked) => {
      // Ping the kids first, so that a blocked kid is never reported as idle.
      await server.parent?.rollCall()
      const write = (report: ServerReport) => `${JSON.stringify(make(report, full))}\n`
      return { body: reports.textOf(`${path} ${full}`, write) }
    }
  const page = readPage()
  return {
    '/': () => page,
    '/status': shared((report, full) =>
      full ? { ...report, options: optionsOf(server) } : forStrangers(report),
    ),
    '/kids': shared(({ kids }, full) => (full ? kids : kids.map(kidForStrangers))),
    '/kids/N': async ({ number, full }) => {
      await server.parent?.rollCall()
      const kid = reports.now().kids.find((each) => each.number === number)
      if (kid === undefined) throw gone(number)
      return { body: full ? await kidInFull(server, kid) : kidForStrangers(kid) }
    },
    '/connections': ({ full }) => ({
      body: oldestConnections(server, reports.now()).map(({ label, ...connection }) =>
        full ? { ...connection, label } : connection,
      ),
    }),
    '/listeners': shared(({ listeners }, full) =>
      full ? listeners : listeners.map(listenerForStrangers),
    ),
    '/requests': shared(({ requests }, full) => {
      if (!full) throw new Refusal(403, 'request paths are shown only with statusFull')
      return { failed: requests?.failed ?? [], slow: requests?.slow ?? [] }
    }),
    '/options': ({ full }) => {
      if (!full) throw new Refusal(403, 'the options are shown only with statusFull')
      return { body: optionsOf(server) }
    },
    // ?kind=gone,kill&kid=3
    '/events': (asked) => feed.subscribe(asked),
    // One sample per second for the last 10 minutes, or ?per=minute for a day; ?after=MILLISECONDS.
    '/samples': ({ query }) => ({
      body: samples.since(Number(query.get('after')), query.get('per')),
    }),
    '/metrics': async ({ path, full }) => {
      const ofKids = (await server.part(MetricsOfKids)?.text()) ?? ''
      const body = reports.textOf(`${path} ${full}`, (report) =>
        metricsOf(report, full, server.part(Timings), collected.requests.sums),
      )
      return { type: metricsType, body: body + ofKids }
    },
    // ?full lists each kid; ?json returns JSON.
    '/fpm': ({ query, full }) => {
      const { peaks } = samples
      const status = fpmStatus(reports.now(), server.options, peaks, full && query.has('full'))
      return query.has('json') ? { body: fpmJson(status) } : { type: plain, body: fpmText(status) }
    },
    '/server-status': () => ({ type: plain, body: apacheStatus(reports.now()) }),
    // Liveness: succeeds as long as the parent is alive.
    '/healthz': () => ({ type: plain, body: 'ok\n' }),
    // Readiness: whether the server should get connections, and if not, why.
    '/readyz': () => {
      const why = collected.whyUnready()
      if (why === undefined) return { type: plain, body: 'ready\n' }
      return { status: 503, type: plain, body: `the server ${why}\n` }
    },
  }
}
