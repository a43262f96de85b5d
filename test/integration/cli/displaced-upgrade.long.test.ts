/** One copy has drained for an upgrade that hangs, and the user's next change ends that upgrade. */

import { type Test, test } from 'tap'
import { CliRun } from '../../support/harness/run.js'
import { keepsRunning, startSite } from './app-releases.js'

async function startHangingUpgrade(t: Test) {
  const site = await startSite(t, 'open(port)', ['--upgrade', 'on'])
  site.deploy('current-release', 'open(port)')
  t.match(await site.command('reload'), { code: 0 })
  site.deploy('hangs', `console.log('hanging'); ${keepsRunning}`)
  const upgrade = site.startCommand('upgrade')
  await site.run.logged(/^hanging/)
  return { site, upgrade }
}

test('displaced upgrade', async (t) => {
  t.jobs = 2

  void t.test('displaced upgrade: a rollback is not followed by the broken release', async (t) => {
    const { site, upgrade } = await startHangingUpgrade(t)
    t.match(await site.command('rollback'), { code: 0 })
    t.equal(await upgrade.end(t), 1)
    await site.waitForAnswer('old')
    await site.stop()
    t.equal(site.run.lines(/^reloads: starting generation/).length, 2, 'a reload and the rollback')
  })

  void t.test('displaced upgrade: a reload keeps its --update-env', async (t) => {
    const { site, upgrade } = await startHangingUpgrade(t)
    site.deploy(
      'fixed',
      "require('node:http').createServer((req, res) => res.end(process.env.FLAVOR)).listen(port, '127.0.0.1')",
    )
    const args = ['reload', ...site.control, '--update-env']
    const reload = new CliRun(t, args, { env: { ...process.env, FLAVOR: 'mint' } })
    t.strictSame([await reload.end(t), await upgrade.end(t)], [0, 1])
    t.equal(await site.ask(), 'mint')
    await site.stop()
  })
})
