/** A deploy updates preforkd, and repeats the start of a server that the previous release runs. */

import { test } from 'tap'
import { shortTempDirectory } from '../../support/harness/addresses.js'
import { Account, pidIn } from '../cli/account.js'
import { makeUserDirectory } from '../cli/user-session.js'
import { buildLastRelease, cliPathOf, install } from './releases.js'

test('--name: `npm start` finds a server of the previous release, also with another env file', async (t) => {
  const previous = shortTempDirectory(t)
  makeUserDirectory(previous)
  install(buildLastRelease(), previous)
  const account = new Account(t, { 'job.js': 'setInterval(() => {}, 1000)', a: '', b: '' })
  account.write('package.json', { scripts: { start: 'node job.js' } })
  const args = ['-d', '--config', 'c.json', '--name', 'queue', '--listen', 'off', 'npm', 'start']
  account.write('c.json', { envFile: 'a' })
  const pid = pidIn(await account.output(args, { program: cliPathOf(previous) }))
  account.write('c.json', { envFile: 'b' })
  t.match(await account.run(args), { exit: 0, stderr: `already running: queue (pid ${pid})` })
  await account.output(['kill'])
  await account.waitUntilEmpty()
})
