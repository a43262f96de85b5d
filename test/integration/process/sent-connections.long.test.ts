/** Connections that a primary sends to its worker, as for sticky sessions. */

import { once } from 'node:events'
import { test } from 'tap'
import { connectTo } from '../../support/clients/tcp.js'
import { withTimeout } from '../../support/harness/processes.js'
import { CliRun, fixture, freePorts } from '../../support/harness/run.js'
import { unexpectedWarnings } from '../../support/harness/unexpected-warnings.js'

test('stop: a client socket that the cluster primary sent to a worker is not pending work', async (t) => {
  const program = fixture('listening/sends-connections.cjs')
  const port = await freePorts()
  const run = new CliRun(t, ['--stop-timeout', '20s', program, `${port}`])
  await run.ready()
  const client = connectTo(run.address()).on('error', () => {})
  t.teardown(() => client.destroy())
  client.write('hello')
  // The worker has written last, as it would to a database.
  await withTimeout(once(client, 'data'), 'the greeting')
  await run.stop(t)
  t.strictSame(unexpectedWarnings(run.log), [])
})
