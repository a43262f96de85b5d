/** The status in the formats that monitors of PHP-FPM and Apache httpd parse. */

import { test } from 'tap'
import {
  apacheStatus,
  fpmJson,
  fpmStatus,
  fpmText,
} from '../../../../src/features/admin/report/fpm-apache-status.js'
import type { Options } from '../../../../src/options/registry.js'
import { kidReport, now, serverReport } from '../../../support/fakes/fixed-reports.js'

const kids = [
  kidReport(1),
  kidReport(2, { state: 'pending' }),
  kidReport(3, { state: 'busy', oldest: now - 20, label: 'GET /', load: 0.5 }),
  kidReport(4, { state: 'leaving' }),
  kidReport(5, { state: 'killed' }),
]
const report = serverReport({ kids, maxKids: 7 })
const statusWith = (options: object, active = 0, full = false, name = '') =>
  fpmStatus({ ...report, name }, options as Options, { waiting: 0, active }, full)

test('fpmStatus: names the pool and its kind, and counts starting kids as idle', async (t) => {
  t.has(statusWith({ fixed: true }), {
    pool: 'preforkd',
    'process manager': 'static',
    'idle processes': 2,
    'active processes': 3,
    'max active processes': 3,
  })
  t.has(statusWith({ minSpare: 0 }, 9, false, 'shop'), {
    pool: 'shop',
    'process manager': 'ondemand',
    'max active processes': 9,
  })
  t.has(statusWith({ minSpare: 1 }), { 'process manager': 'dynamic' })
  t.notOk('processes' in statusWith({}))
})

test("fpmStatus: the full status has each kid's request, as text and as JSON", async (t) => {
  const status = statusWith({}, 0, true)
  const [pool, idle, , busy] = fpmText(status).split(`\n${'*'.repeat(24)}\n`)
  t.match(pool, /^start time: +\d\d\/Jan\/2027:07:59:00 \+0000\nstart since: +60$/m)
  t.match(idle, /^request duration: +0\n.*\nrequest URI: +-$/m)
  t.match(busy, /^request duration: +20000\n.*\nrequest URI: +GET \/$/m)
  t.match(fpmJson(status), '"last request cpu":50.00,')
})

test('apacheStatus: the scoreboard has a letter for each kid and a dot for each unused place', async (t) => {
  t.match(apacheStatus(report), /Uptime: 60\n.*\nBusyWorkers: 2\nIdleWorkers: 1\n.*: _SWGI\.\.\n$/)
  t.match(apacheStatus({ ...report, startedAt: now, maxKids: 1 }), /Uptime: 1\n.*: _SWGI\n$/s)
})
