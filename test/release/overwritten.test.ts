/**
 * Some tools write a new release into the files of the old one, so keeping those files open is not
 * enough.
 */

import { writeFileSync } from 'node:fs'
import { test } from 'tap'
import { Deploy, Signalled, version } from '../process/deploy.js'
import { commandOf, install, today } from './releases.js'

test('overwritten installation: kids still start after their bundle was overwritten in place', async (t) => {
  const deploy = new Deploy(t)
  install(today, deploy.path('release'))
  const args = ['--handler', deploy.handler, '--kids', '1']
  const server = new Signalled(t, args, undefined, { program: commandOf(deploy.path('release')) })
  await server.said(/^ready: /)
  writeFileSync(deploy.path('release/dist/kid.cjs'), 'half of another release')
  deploy.write(version('two'))
  server.signal('SIGHUP')
  t.match(await server.said(/^reload(ed| failed): /), /^reloaded: /)
  await server.serves('two')
  await server.end(t)
})
