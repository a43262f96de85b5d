/**
 * If a file or directory that the CLI needs was deleted, it reports that in one sentence and the
 * server keeps running.
 */

import { rmSync } from 'node:fs'
import { test } from 'tap'
import { DeployDirectory, handlerSource, ServerUnderLoad } from '../../support/harness/deploy.js'

test('reload and upgrade: a deleted configuration file is logged, and the server keeps running', async (t) => {
  const deploy = new DeployDirectory(t)
  const workDir = new DeployDirectory(t)
  const file = workDir.path('preforkd.config.json')
  const writeConfig = () =>
    workDir.write(JSON.stringify({ handler: deploy.handler, kids: 1 }), 'preforkd.config.json')
  writeConfig()
  const server = await ServerUnderLoad.ready(t, [], undefined, { cwd: workDir.directory })

  rmSync(file)
  server.signal('SIGHUP')
  await server.waitForLog(/^no reload: /)
  server.signal('SIGUSR2')
  await server.waitForLog(/^upgrade failed: /)
  t.strictSame(server.lines(/ was removed/), [
    `no reload: configuration file ${file} was removed after the server started`,
    `upgrade failed: ${file} was removed after the server started; this parent keeps serving`,
  ])

  writeConfig()
  deploy.write(handlerSource('two'))
  server.signal('SIGHUP')
  await server.waitForLog(/^reloaded: /)
  rmSync(workDir.directory, { recursive: true })
  server.signal('SIGHUP')
  await server.waitForLog(/^no reload: /, 2)
  t.match(await server.ask(), /^two /)
  await server.end(t)
})

test('deleted working directory: an upgrade fails, but the server keeps running and reloads', async (t) => {
  const deploy = new DeployDirectory(t)
  const workDir = new DeployDirectory(t)
  const server = await ServerUnderLoad.ready(
    t,
    ['--handler', deploy.handler, '--kids', '1'],
    undefined,
    {
      cwd: workDir.directory,
    },
  )
  rmSync(workDir.directory, { recursive: true })
  server.signal('SIGUSR2')
  t.match(
    await server.waitForLog(/^upgrade failed: /),
    /: the working directory no longer exists; /,
  )
  server.signal('SIGHUP')
  await server.waitForLog(/^reloaded: /)
  t.match(await server.ask(), /^one /)
  await server.end(t)
})
