/**
 * Some tools write a new release into the files of the old one, so keeping those files open is not
 * enough.
 */

import { writeFileSync } from 'node:fs'
import { test } from 'tap'
import { DeployDirectory, handlerSource, ServerUnderLoad } from '../../support/harness/deploy.js'
import { cliPathOf, currentCheckout, install } from './releases.js'

test('overwritten installation: kids still start after their bundle was overwritten in place', async (t) => {
  const deploy = new DeployDirectory(t)
  install(currentCheckout, deploy.path('release'))
  const args = ['--handler', deploy.handler, '--kids', '1']
  const server = new ServerUnderLoad(t, args, undefined, {
    program: cliPathOf(deploy.path('release')),
  })
  await server.waitForLog(/^ready: /)
  writeFileSync(deploy.path('release/dist/kid.cjs'), 'half of another release')
  deploy.write(handlerSource('two'))
  server.signal('SIGHUP')
  t.match(await server.waitForLog(/^reload(ed| failed): /), /^reloaded: /)
  await server.waitForVersion('two')
  await server.end(t)
})
