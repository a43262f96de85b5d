/** Raw connections that a child process serves, that resume in a full kid, or that never end. */

import { test } from 'tap'
import { hasFacility } from '../../../src/system/facilities.js'
import { fixture, startServer } from '../../support/harness/run.js'

const app = fixture('drain/app.js')

test('raw connections', { jobs: 3 }, async (t) => {
  void t.test("a socket as a child's stdio loses neither input nor late output", async (t) => {
    const run = await startServer(t, ['--handler', fixture('handlers/child-stdio.js')])
    const client = run.client()
    await client.answered
    client.socket.end('1\n2\n')
    t.equal((await client.outcome).text, 'hello\n1\n2\nbye\n')
    await run.stop(t)
  })

  const title = 'a parked connection resumes while a chatty one has the only slot'
  void t.test(title, { skip: !hasFacility('tcpInfo') && 'needs TCP_INFO' }, async (t) => {
    const run = await startServer(t, ['--slots', '1', app], { env: { ROW: 'chatty connection' } })
    const quiet = run.client({ send: 'hello' })
    await run.waitForOutput('holding')
    quiet.send('first')
    await quiet.waitFor(/first/)
    const chatty = run.client({ timeout: 120_000 })
    const interval = setInterval(() => chatty.send('.'), 200)
    t.teardown(() => clearInterval(interval))
    await chatty.answered
    for (const text of ['second', 'third']) {
      quiet.send(text)
      await quiet.waitFor(new RegExp(text))
    }
    clearInterval(interval)
    for (const { socket } of [quiet, chatty]) socket.destroy()
    await run.stop(t)
  })

  void t.test('a stop that cuts a connection with a heartbeat advises closing it', async (t) => {
    const env = { ROW: 'pinged connection', LISTENER: '1' }
    const run = await startServer(t, ['--stop-timeout', '8s', app], { env })
    await run.client({ send: 'hello' }).answered
    await run.stop(t)
    t.match(run.stderr, '(close long-lived connections in a SIGTERM listener)')
    t.notMatch(run.stderr, 'gives more time')
  })
})
