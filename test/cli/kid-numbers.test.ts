/** A kid's number is its cluster id in a program, so it must be unique within a server. */

import { test } from 'tap'
import { isAlive, until } from '../harness/processes.js'
import { Deploy, Signalled } from '../process/deploy.js'

test("upgrade: the new parent's kids are numbered after the old parent's", async (t) => {
  const deploy = new Deploy(t)
  deploy.write('export default (socket, kid) => socket.end(String(kid.number))')
  const server = new Signalled(t, ['--handler', deploy.handler, '--kids', '1'])
  await server.said(/^ready: /)
  t.equal(await server.ask(), '1')
  const [old] = server.kids
  server.signal('SIGUSR2')
  await server.said(/^ready: /, 2)
  await until(() => !isAlive(old as number), 'the old kid to end')
  t.ok(Number(await server.ask()) > 1)
  await server.end(t)
})
