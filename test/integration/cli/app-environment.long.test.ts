/** An app gets the environment that it would get under `node`. */

import { mkdirSync, realpathSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'tap'
import { isAlive, waitUntil } from '../../support/harness/processes.js'
import { fixture, startServer } from '../../support/harness/run.js'
import { cliPath } from '../../support/harness/test-process.js'
import { noOtherUser } from '../process/another-user.js'
import { Account } from './account.js'
import { fetchReport, reportingApp, serverFlags, stopServers } from './reporting-app.js'

test('environment: an app gets its own LISTEN_ and WATCHDOG_ variables, PWD and umask', async (t) => {
  const values = 'env.LISTEN_HOST, env.WATCHDOG_INTERVAL, env.WATCHDOG_USEC, env.PWD'
  const account = new Account(t, {
    'server.js': reportingApp(`[${values}, process.umask().toString(8)]`),
  })
  mkdirSync(account.path('site'))
  const rest = `,${realpathSync(account.path('site'))},26`
  const env = { LISTEN_HOST: 'a', WATCHDOG_INTERVAL: '5', WATCHDOG_USEC: '9000000' }
  // This mask is 22 as a number, which is refused only as input.
  await account.output([...serverFlags, '--chdir', 'site', '--umask', '026', 'server.js'], { env })
  t.equal(await fetchReport(account), `a,5,${rest}`)
  await account.output(['restart', '--update-env'], {
    env: { ...env, LISTEN_HOST: 'b', WATCHDOG_INTERVAL: '7' },
  })
  t.equal(await fetchReport(account), `b,7,${rest}`)
  await stopServers(account)
})

test('environment: start NAME and startup keep TZ, also after --update-env', async (t) => {
  const account = new Account(t, { 'server.js': reportingApp('env.TZ') })
  const inZone = (TZ: string | undefined) => ({ env: { TZ } })
  await account.output([...serverFlags, 'server.js'], inZone('Asia/Tokyo'))
  await stopServers(account)
  await account.output(['start', 'a'], inZone('UTC'))
  t.equal(await fetchReport(account), 'Asia/Tokyo')
  await account.output(['restart', '--update-env'], inZone('Europe/Oslo'))
  t.match(await account.output(['startup'], inZone(undefined)), 'TZ=Europe/Oslo')
  await stopServers(account)
})

test('user: one warning names the withheld variables, without values or those of env', {
  skip: noOtherUser,
}, async (t) => {
  const handler = fixture('handlers/says-its-pid.js')
  const config = { handler, listen: '127.0.0.1:0', kids: 2, user: 'nobody', env: { XDG_SET: '1' } }
  const directory = t.testdir({ 'config.json': JSON.stringify(config) })
  const run = await startServer(t, ['--config', join(directory, 'config.json')], {
    env: { LD_SECRET_PATH: 'hidden', SSH_AUTH_SOCK: 'hidden', XDG_SET: '0' },
  })
  run.signal('SIGHUP')
  await run.logged(/^reloaded: /)
  await run.stop(t)
  const warnings = run.lines(/^kids run as another user/)
  t.equal(warnings.length, 1)
  t.match(warnings[0], /do not get .*LD_SECRET_PATH, .*SSH_AUTH_SOCK/)
  t.notMatch(warnings[0], /hidden|XDG_SET|\bHOME/)
})

test('killChildren: a daemon that the app has started outlives its kid', async (t) => {
  const command = JSON.stringify([cliPath, ...serverFlags, 'server.js'])
  const account = new Account(t, {
    // It stays a descendant of the hook until it listens, which is after the parent's next scan.
    'server.js': `setTimeout(() => { ${reportingApp("'up'")} }, 1_200)`,
    'hook.js': `const { execFile, spawn } = require('node:child_process')
      const { pid } = spawn('sleep', ['600'], { detached: true, stdio: 'ignore' })
      execFile(process.execPath, ${command}, (error) => console.log('deployed', pid, error))
      require('node:http').createServer().listen(0, '127.0.0.1')`,
  })
  const run = account.start(['--kids', '1', '--kill-children', 'on', 'hook.js'])
  const [, otherChild, error] = (await run.logged(/^deployed /)).msg.split(' ')
  t.equal(error, 'null')
  t.equal(await run.signalAndWait('SIGTERM'), 0)
  await waitUntil(() => !isAlive(Number(otherChild)), 'the other child to end')
  t.equal(await fetchReport(account), 'up')
  await stopServers(account)
})
