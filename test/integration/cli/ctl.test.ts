/** `preforkd ctl` with a real server. ctl.long.test.ts covers every command. */

import { test } from 'tap'
import { runForStdout } from '../../support/harness/run.js'
import { appSource, Site } from './releases.js'

test('ctl: resizes a running server, reports its status, and stops it', async (t) => {
  const site = new Site(t)
  site.link('one', { 'server.js': appSource("'one'") })
  const run = await site.start(['--kids', '1', 'current/server.js'])
  const ctl = (...args: string[]) =>
    runForStdout(t, ['ctl', ...args, '--control', site.path('control')])
  await ctl('resize', '+1')
  t.match(JSON.parse(await ctl('status', '--json')), { pid: run.pid, maxKids: 2 })
  t.equal(await run.exchange(), 'one')
  t.match(await ctl('stop'), /^stopped/)
  t.equal(await run.end(t), 0)
})

test('ctl resize: says that it changes only the maximum of an autoscaling pool', async (t) => {
  const site = new Site(t)
  const run = await site.start(['--kid', 'false', '--min-spare', '0', '--max-kids', '3'])
  t.match(await site.ctl('resize +1'), /^resized \(.*\)\n.* only its maximum: maxKids is now 4;/)
  await run.stop(t)
})
