/** A user finds the client that holds the kids, and a limit outlasts an upgrade. */

import { type Test, test } from 'tap'
import { Visits } from '../../support/clients/visits.js'
import { ServerUnderLoad } from '../../support/harness/deploy.js'
import { waitUntil } from '../../support/harness/processes.js'
import { fixture, runForStdout } from '../../support/harness/run.js'
import { socketPath } from '../../support/harness/test-server.js'

const handler = ['--handler', fixture('handlers/greets-and-stays.js'), '--kids', '1']

function runCtl(t: Test, control: string, ...args: string[]): Promise<string> {
  return runForStdout(t, ['ctl', '--control', control, ...args])
}

test('overload: the warning and ctl kids name the client that holds the slots', async (t) => {
  const control = socketPath(t)
  const server = await ServerUnderLoad.ready(t, [...handler, '--slots', '2', '--control', control])
  const visits = new Visits(t, server.clients.address())
  await visits.countServed(2, '127.0.0.2')
  const waiting = visits.isServed('127.0.0.3')
  t.match(await runCtl(t, control, 'kids'), /clients +label\n.* 127\.0\.0\.2 \(2\)/)
  await server.waitForLog(/^overload .* of 2 busy slots, 127\.0\.0\.2 holds 2$/)
  visits.closeAll()
  await waiting
  await server.end(t)
})

test('maxPerClient: the kids of an old and a new parent count together', async (t) => {
  const control = socketPath(t)
  const flags = ['--slots', '8', '--max-per-client', '2', '--control', control, '--upgrade', 'on']
  const server = await ServerUnderLoad.ready(t, [...handler, ...flags])
  const visits = new Visits(t, server.clients.address())
  t.equal(await visits.countServed(1), 1)
  server.signal('SIGUSR2')
  await server.waitForLog(/^upgrade: the new parent is up/)
  await server.waitForLog(/^ready: /, 2)
  await server.waitForLog(/^hands over:/)
  t.equal(await visits.countServed(4), 1)
  const countRefused = async () =>
    JSON.parse(await runCtl(t, control, 'status', '--json')).refused.maxPerClient
  // The old kid may have taken those, and its refusals count in the old parent.
  const isCounted = async () => !(await visits.isServed()) && (await countRefused()) > 0
  await waitUntil(isCounted, 'a refusal to be counted')
  visits.closeAll()
  await server.end(t)
})
