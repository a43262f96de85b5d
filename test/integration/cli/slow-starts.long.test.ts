/** What the log and `--check` say about an app that never listens, or has the wrong protocol. */

import { type Test, test } from 'tap'
import { DeployDirectory } from '../../support/harness/deploy.js'
import { CliRun } from '../../support/harness/run.js'
import { useRealTimeScale } from '../../support/harness/time-scale.js'

useRealTimeScale()

/** Listens only once the file `listen` exists. */
const lateSource = `import { existsSync } from 'node:fs'
import { createServer } from 'node:http'
import { setTimeout as sleep } from 'node:timers/promises'
while (!existsSync('listen')) await sleep(20)
createServer().listen(0, '127.0.0.1')`

function runLateApp(t: Test, flags: readonly string[]) {
  const deploy = new DeployDirectory(t, lateSource)
  const options = { cwd: deploy.directory, timeoutMs: 60_000 }
  return { deploy, run: new CliRun(t, ['--kids', '1', ...flags, deploy.handler], options) }
}

test('slow start: after 10 s the server and --check say what they wait for', async (t) => {
  // Side by side, so that the test waits only once.
  const server = runLateApp(t, [])
  const check = runLateApp(t, ['--check'])
  await server.run.logged(/^kid 1 is not up yet, because its app has not called listen\(\): /)
  await check.run.waitForOutput('has not called listen(): waiting for the app to start; ')
  for (const { deploy } of [server, check]) deploy.write('', 'listen')
  await server.run.ready()
  await server.run.stop(t)
  t.equal(await check.run.end(t), 0)
  t.notMatch(server.run.stderr + check.run.stderr, /stuck|still waiting/)
  for (const { run } of [server, check]) t.match(run.stderr, /if it never listens.*listen: 'off'/)
  t.equal(check.run.stdout, 'configuration and handler are valid\n')
})

test("slow start: --check fails after readyTimeout, and suggests listen: 'off'", async (t) => {
  const { run } = runLateApp(t, ['--check', '--ready-timeout', '500ms'])
  t.equal(await run.end(t), 3)
  t.match(run.stderr, /did not start within readyTimeout \(500 ms\); .* set listen: 'off'/)
})

test('--check: suggests --protocol http for a TCP handler that takes (req, res)', async (t) => {
  const deploy = new DeployDirectory(t, 'export default (req, res) => res.end()')
  const run = new CliRun(t, ['--check', '--handler', deploy.handler])
  t.equal(await run.end(t), 0)
  t.match(run.stderr, /^handler .* add --protocol http$/m)
})
