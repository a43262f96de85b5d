/** The manual lists the routes of the admin interface. */

import { readFileSync } from 'node:fs'
import { test } from 'tap'
import { createControlRoutes } from '../../../../src/features/admin/control-routes.js'
import { createReadRoutes } from '../../../../src/features/admin/read-routes.js'
import { ReportCache } from '../../../../src/features/admin/report/report.js'
import { createCollector } from './scripted-collector.js'

void test('docs/reference/admin.md lists every admin route', async (t) => {
  const page = readFileSync(new URL('../../../../docs/reference/admin.md', import.meta.url), 'utf8')
  const { server, inputs, collector } = createCollector(t)
  const routes = {
    ...createReadRoutes(collector, new ReportCache(collector)),
    ...createControlRoutes(server.view, inputs, collector.drainCuts, () => {}),
  }
  // The inspector route is internal to `preforkd ctl profile`, `heap` and `record`.
  const rows = Object.keys(routes).filter((path) => !path.startsWith('/kids/N/inspector'))
  t.ok(rows.length > 20, `${rows.length} resources`)
  const undocumentedPaths = rows.filter((path) => !new RegExp(`\`${path}[\`?]`).test(page))
  t.strictSame(undocumentedPaths, [])
})
