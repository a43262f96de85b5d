/** The counts of an app that exits by itself. */

import { ask } from '../../support/clients/admin.js'
import { fetchBody } from '../../support/clients/http.js'
import { waitUntil } from '../../support/harness/processes.js'
import { fixture, socketPath, withServer } from '../../support/harness/test-server.js'

withServer(
  'shareMetrics: several registries count once, up to process.exit()',
  (t) => ({
    app: fixture('listening/counts-and-exits.js'),
    kids: 1,
    control: socketPath(t),
    mayLog: [/^could not send the metrics to the parent/],
  }),
  async (t, served) => {
    const waitForCounts = (orders: number, visits: number) =>
      waitUntil(async () => {
        const { text } = await ask(served.server.options.control as string, '/metrics')
        return (
          text.includes(`\nshop_orders ${orders}\n`) && text.includes(`\nshop_visits ${visits}\n`)
        )
      }, `${orders} orders and ${visits} visits`)
    for (const count of [1, 2, 3]) {
      await fetchBody(served)
      await waitForCounts(count, count)
    }
    await fetchBody(served)
    const gone = served.event('gone', ({ kid }) => kid === 1)
    await served.server.reload()
    await gone
    await t.resolves(waitForCounts(104, 4), 'the counts of the SIGTERM listener arrive too')
  },
)
