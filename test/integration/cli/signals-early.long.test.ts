/**
 * Signals that arrive before the server is up: none is lost, and only stop signals end the process.
 */

import { existsSync } from 'node:fs'
import { test } from 'tap'
import { DeployDirectory, ServerUnderLoad } from '../../support/harness/deploy.js'
import { waitUntil } from '../../support/harness/processes.js'

/** A configuration that keeps loading until the file `go` exists. */
const slowConfiguration = `import { existsSync, writeFileSync } from 'node:fs'
import { setTimeout } from 'node:timers/promises'
export default async () => {
  writeFileSync('reading', '')
  while (!existsSync('go')) await setTimeout(10)
  return { handler: './handler.mjs', kids: 1 }
}\n`

test('signals: those sent while the configuration loads are handled once the server is up', async (t) => {
  const deploy = new DeployDirectory(t)
  deploy.write(slowConfiguration, 'preforkd.config.mjs')
  const server = new ServerUnderLoad(
    t,
    ['--config', deploy.path('preforkd.config.mjs')],
    undefined,
    {
      cwd: deploy.directory,
    },
  )
  await waitUntil(() => existsSync(deploy.path('reading')), 'the configuration to be read')
  for (const name of ['SIGUSR1', 'SIGHUP', 'SIGTTIN'] as const) server.signal(name, server.run.pid)
  deploy.write('', 'go')
  // Any thread may receive a signal, so they can arrive in any order.
  await server.waitForLog(/^reloaded: generation 2 is serving/)
  await server.waitForLog(/^resized: at most 2 kids/)
  t.notMatch(server.run.stderr, /Debugger/)
  t.match(await server.ask(), /^one /)
  await server.end(t)
})

test('signals: SIGTERM ends the CLI while its configuration loads', async (t) => {
  const deploy = new DeployDirectory(t)
  deploy.write(slowConfiguration, 'preforkd.config.mjs')
  const server = new ServerUnderLoad(t, [], undefined, { cwd: deploy.directory })
  await waitUntil(() => existsSync(deploy.path('reading')), 'the configuration to be read')
  server.signal('SIGTERM', server.run.pid)
  t.equal(await server.run.end(t), 'SIGTERM')
})
