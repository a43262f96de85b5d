/** Connections that a primary sends to its worker, as for sticky sessions. */

import { once } from 'node:events'
import { test } from 'tap'
import { connectTo } from '../clients/tcp.js'
import { complaints } from '../harness/complaints.js'
import { within } from '../harness/processes.js'
import { fixture, freePorts, Run } from '../harness/run.js'

test('a stop does not wait for an answer from a client that the primary sent to a worker', async (t) => {
  const program = fixture('listening/sends-connections.cjs')
  const port = await freePorts()
  const run = new Run(t, ['--stop-timeout', '20s', program, `${port}`])
  await run.ready()
  const client = connectTo(run.address()).on('error', () => {})
  t.teardown(() => client.destroy())
  client.write('hello')
  // The worker has written last, as it would to a database.
  await within(once(client, 'data'), 'the greeting')
  await run.stop(t)
  t.strictSame(complaints(run.log), [])
})
