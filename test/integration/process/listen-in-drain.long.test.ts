/** An app that closes its server and listens again, after its kid has closed the listeners. */

import { join } from 'node:path'
import { test } from 'tap'
import { fetchBody } from '../../support/clients/http.js'
import { shortTempDirectory } from '../../support/harness/addresses.js'
import { CliRun, fixture, freePorts } from '../../support/harness/run.js'
import { TestProcess } from '../../support/harness/test-process.js'

const app = fixture('listening/listens-again.cjs')

for (const [title, isUnix, variables] of [
  ['a port', false, {}],
  ['a port whose descriptor is in use again', false, { OPENS_FILE: '1' }],
  ['a Unix socket', true, {}],
] as const) {
  test(`reload: a draining kid can listen again on ${title}, as under node`, async (t) => {
    const target = isUnix ? join(shortTempDirectory(t), 'app.sock') : await freePorts()
    const env = { PORT: `${target}`, ...variables }
    const run = new CliRun(t, ['--kids', '1', app], { env })
    await run.ready()
    const answers = []
    // The first kid has asked the parent for its listener, and the second has inherited it.
    for (const count of [1, 2]) {
      const answer = fetchBody(target, '/drain')
      await run.logged(/^has a request/, count)
      run.signal('SIGHUP')
      answers.push(await answer)
      await run.logged(/^reloaded/, count)
    }
    answers.push(await fetchBody(target, '/'))
    await run.stop(t)

    const node = new TestProcess([process.execPath, app], { env })
    t.teardown(() => node.killAll())
    await node.waitUntilListening(target)
    t.strictSame(answers, new Array(3).fill(await fetchBody(target, '/')))
  })
}

test('reload: a draining kid that listens again keeps its sticky sessions', async (t) => {
  const port = await freePorts()
  const flags = ['--kids', '1', '--sticky', 'cookie:sid']
  const run = new CliRun(t, [...flags, app], { env: { PORT: `${port}` } })
  await run.ready()
  const owner = await fetchBody(port, '/login')
  const held = fetchBody(port, '/hold')
  await run.logged(/^has a request/)
  run.signal('SIGHUP')
  await run.logged(/^listens again/)
  t.equal(await fetchBody(port, { path: '/release', headers: { cookie: 'sid=abc123' } }), owner)
  t.match(JSON.parse(await held), { port })
  await run.stop(t)
})
