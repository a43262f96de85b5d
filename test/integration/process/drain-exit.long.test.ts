/** The log and the counters after an app has called `process.exit(0)` in its SIGTERM listener. */

import { test } from 'tap'
import { fixture, startServer } from '../../support/harness/run.js'
import { unexpectedWarnings } from '../../support/harness/unexpected-warnings.js'

for (const [listener, expected] of [
  ['ends streams', []],
  ['exits', ['40 kid 1 exited during its drain: 1 connection lost, at: GET /events']],
] as const) {
  test(`drain: an exit with code 0 is no death, if the listener ${listener}`, async (t) => {
    const args = ['--single', fixture('listening/shuts-down.js'), listener]
    const run = await startServer(t, args)
    const client = run.client()
    client.send('GET /events HTTP/1.1\r\nHost: localhost\r\n\r\n')
    await client.waitFor(/begun/)
    run.signal('SIGHUP')
    await run.logged(/^reloaded/)
    t.equal((await client.outcome).text.includes('ended'), expected.length === 0)
    t.strictSame(
      unexpectedWarnings(run.log).map(({ level, msg }) => `${level} ${msg}`),
      expected,
    )
    await run.stop(t)
  })
}
