/** Untrusted clients see only the fields that are listed. */

import { test } from 'tap'
import { createReadRoutes } from '../../../../src/features/admin/read-routes.js'
import { pickFields } from '../../../../src/features/admin/report/pick-fields.js'
import type { AdminResponse } from '../../../../src/features/admin/route.js'
import { canaryReport, kidReport, now, serverReport } from '../../../support/fakes/fixed-reports.js'
import { FakeServer } from '../../../support/fakes/status-page/reports.js'
import { adminRequest, createCollector } from './scripted-collector.js'

test('pickFields: keeps what is listed, and nothing else', async (t) => {
  for (const [name, data, list, expected] of [
    ['a field', { a: 1, b: 2 }, { a: true }, { a: 1 }],
    ['a nested field', { a: { b: 1, c: 2 } }, { a: { b: true } }, { a: { b: 1 } }],
    ['items', [{ a: 1, b: 2 }, { b: 3 }], { a: true }, [{ a: 1 }, {}]],
    ['primitive items', { a: [1, 2] }, { a: true }, { a: [1, 2] }],
    ['null', { a: null, b: null }, { a: true, b: { c: true } }, { a: null, b: null }],
    ['a primitive that became an object', { a: { b: 1 } }, { a: true }, {}],
    ['an object that became a text', { a: 'path' }, { a: { b: true } }, {}],
    ['a name of Object.prototype', { constructor: { name: 'x' } }, {}, {}],
  ] as const)
    t.equal(
      JSON.stringify(pickFields(data as never, list as never)),
      JSON.stringify(expected),
      name,
    )
})

const traffic = { messages: 1, bytes: 2 }

/** Has every optional part of a report. */
const richReport = serverReport({
  ...new FakeServer({ scene: 'trouble', kids: 3, requests: true }).status(now),
  kids: [
    kidReport(1, {
      oldest: now,
      eventLoop: { utilization: 0.5, delay: 1, busy: 2 },
      requests: { total: 1, perSecond: 2 },
      recent: { total: 2, failed: 1 },
    }),
  ],
  canary: canaryReport(),
  crashes: { count: 1, last: { at: now, kid: 2 } },
  upgrade: { state: 'failed', at: now },
  predrain: { kid: 1, leftMs: 5 },
  lastKill: { at: now, kid: 2, reason: 'hangs' },
  failedConnections: { total: 1, share: 0.5 },
  refused: { allowFrom: 1, maxPerClient: 2 },
  messages: { received: traffic, sent: traffic, waiting: 0, dropped: 0 },
  leak: { at: now, kid: 1 },
  schedule: {
    expression: '@daily',
    timeZone: 'UTC',
    nextAt: now,
    runningSince: undefined,
    lastRun: { startedAt: now, durationMs: 1, outcome: 'ok', code: 0, signal: null },
  },
})

/** Adds a field to every object in `value`. */
function addUnknownFields(value: unknown): unknown {
  if (typeof value !== 'object' || value === null) return value
  if (Array.isArray(value)) return value.map(addUnknownFields)
  const fields = Object.entries(value).map(([name, field]) => [name, addUnknownFields(field)])
  return { ...Object.fromEntries(fields), unknown: 'secret' }
}

test('admin routes: an unknown field at any depth is hidden from untrusted clients', async (t) => {
  const { collector } = createCollector(t)
  collector.takeSample()
  const samples = collector.sampleHistory
    .samplesSince(0, null)
    .map((sample) => ({ ...sample, requests: richReport.requests, peaks: { held: 1 } }))
  const call = async (url: string, isTrusted: boolean, change = (value: unknown) => value) => {
    const report = change(richReport)
    const cache = {
      currentReport: () => report,
      cachedText: (_: string, render: (report: unknown) => string) => render(report),
    }
    Object.assign(collector.sampleHistory, { samplesSince: () => change(samples) })
    const route = createReadRoutes(collector, cache as never)[url]
    const response = await route?.(adminRequest(url, { isTrusted }))
    const { body } = response as AdminResponse
    return typeof body === 'string' ? body : JSON.stringify(body)
  }
  Object.assign(collector.server, { requestConnectionReport: async () => undefined })
  for (const url of ['/status', '/kids', '/kids/N', '/listeners', '/samples']) {
    t.match(await call(url, true, addUnknownFields), '"unknown":"secret"', url)
    t.equal(await call(url, false, addUnknownFields), await call(url, false), url)
  }
})
