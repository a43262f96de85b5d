/** In an upgrade, kids that start one after another may miss the old parent's deadline. */

import { test } from 'tap'
import { DeployDirectory } from '../../support/harness/deploy.js'
import { isAlive, waitUntil } from '../../support/harness/processes.js'
import { CliRun } from '../../support/harness/run.js'
import { useRealTimeScale } from '../../support/harness/time-scale.js'

useRealTimeScale()

const appPrelude = `import { createServer } from 'node:http'
const listen = () => createServer((request, response) => response.end('ok')).listen(8000)\n`

test('upgrade: the new parent takes over with its first kid if the others start slowly', async (t) => {
  const deploy = new DeployDirectory(t, `${appPrelude}listen()`)
  const flags = ['--kids', '2', '--listen', '127.0.0.1:0', '--upgrade', 'on']
  const run = new CliRun(t, [...flags, deploy.handler], { cwd: deploy.directory })
  await run.ready()
  const parent = run.pid
  deploy.write(`${appPrelude}if (process.env.NODE_APP_INSTANCE === '0') listen()
  else setInterval(() => {}, 1_000)`)
  process.kill(parent, 'SIGUSR2')
  await waitUntil(() => run.lines(/^ready: 1 kid/).length === 1, 'the new parent', 60_000)
  await waitUntil(() => !isAlive(parent), 'the old parent to end')
  t.same(run.lines(/^upgrade failed/), [])
  process.kill(Number(/pid (\d+)/.exec(run.lines(/^ready/)[1] ?? '')?.[1]), 'SIGTERM')
  await run.end(t)
})
