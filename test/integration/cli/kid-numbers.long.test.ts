/** A kid's number is its cluster id in a program, so it must be unique within a server. */

import { test } from 'tap'
import { DeployDirectory, ServerUnderLoad } from '../../support/harness/deploy.js'
import { isAlive, waitUntil } from '../../support/harness/processes.js'

test("upgrade: the new parent's kids are numbered after the old parent's", async (t) => {
  const deploy = new DeployDirectory(t)
  deploy.write('export default (socket, kid) => socket.end(String(kid.number))')
  const server = new ServerUnderLoad(t, ['--handler', deploy.handler, '--kids', '1'])
  await server.waitForLog(/^ready: /)
  t.equal(await server.ask(), '1')
  const [old] = server.kids
  server.signal('SIGUSR2')
  await server.waitForLog(/^ready: /, 2)
  await waitUntil(() => !isAlive(old as number), 'the old kid to end')
  t.ok(Number(await server.ask()) > 1)
  await server.end(t)
})
