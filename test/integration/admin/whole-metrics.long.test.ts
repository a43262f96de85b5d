/** An app's metrics on /metrics, compared with the text of its own prom-client registry. */

import { ask } from '../../support/clients/admin.js'
import { fetchBody } from '../../support/clients/http.js'
import { waitUntil } from '../../support/harness/processes.js'
import { fixture, socketPath, withServer } from '../../support/harness/test-server.js'

/** prom-client writes a bucket for Infinity in addition to the one for +Inf. */
function samplesOf(page: string): string[] {
  return page
    .split('\n')
    .filter((line) => line.startsWith('shop_') && !line.includes('le="Infinity"'))
    .map((line) => line.replace(/(?<={).*(?=})/, (labels) => labels.split(',').sort().join()))
    .sort()
}

for (const type of ['PROMETHEUS_CONTENT_TYPE', 'OPENMETRICS_CONTENT_TYPE']) {
  withServer(
    `shareMetrics: /metrics has every sample of a registry with ${type}`,
    (t) => ({
      app: fixture('listening/unusual-metrics.js'),
      env: { CONTENT_TYPE: type },
      control: socketPath(t),
      logs: [/^\/metrics lacks values of preforkd_mine from kid 1: the prefix preforkd_ is/],
      mayLog: [/^kid 1 /],
    }),
    async (t, served) => {
      const scrape = async () =>
        samplesOf((await ask(served.server.options.control as string, '/metrics')).text)
      const own = samplesOf(await fetchBody(served))
      t.equal(own.length, 24)
      t.strictSame(await scrape(), own)

      await fetchBody(served, '/exit')
      const logins = type.startsWith('OPEN') ? 'shop_logins_total' : 'shop_logins'
      const totals = [logins, 'shop_orders_total'].map((name) => `${name}{app="shop",le="1"} 4`)
      const hasTotals = async () => {
        const samples = await scrape()
        return totals.every((total) => samples.includes(total))
      }
      await t.resolves(waitUntil(hasTotals, 'the counts at the exit and those of the next kid'))
      t.equal(served.log.filter(({ event }) => event === 'metrics.refused').length, 1)
    },
  )
}
