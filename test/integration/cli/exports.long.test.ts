/** `preforkd FILE` never serves an export, and says how to serve one. */

import { appendFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'tap'
import { sendRequest } from '../../support/clients/http.js'
import { shortTempDirectory } from '../../support/harness/addresses.js'
import { assertCliFails, CliRun, freePorts } from '../../support/harness/run.js'
import { startSite } from './app-releases.js'

test('export', async (t) => {
  t.jobs = 4

  void t.test('export: the start fails, and the line that it shows serves localhost', async (t) => {
    const file = join(shortTempDirectory(t), 'app.cjs')
    writeFileSync(
      file,
      "const http = require('node:http'), app = module.exports = (req, res) => res.end('app')\n",
    )
    const args = ['--kids', '1', file]
    const { stderr } = await assertCliFails(t, args, 3, /exited without calling listen.*--handler/)
    const port = await freePorts()
    const [, line = ''] = /such as (.*?), or use/.exec(stderr) ?? []
    appendFileSync(file, line.replace('8000', `${port}`))
    const run = new CliRun(t, args)
    t.match((await run.ready()).addresses.join(), /^(127\.0\.0\.1|\[::1\]):\d+$/)
    t.equal((await sendRequest(run, '/')).text, 'app')
    await run.stop(t)
  })

  void t.test('export: with a teardown, the failed start names only --handler', async (t) => {
    const file = join(shortTempDirectory(t), 'app.mjs')
    writeFileSync(file, 'export default (req, res) => res.end(); export function teardown() {}')
    await assertCliFails(t, ['--kids', '1', file], 3, /listen\(\); [^(]* --handler$/)
  })

  for (const flags of [
    ['--kids', '1'],
    ['--single', '--listen', '127.0.0.1:PORT'],
  ])
    void t.test(`export: gets no client before a slow app listens [${flags}]`, async (t) => {
      const site = await startSite(t, 'module.exports = app; open(port)', flags)
      site.deploy(
        'new',
        `module.exports = (req, res) => res.end('without a login')
        whenReleased(() => open(port))`,
      )
      const reload = site.command('reload')
      await site.run.logged(/^waiting for the app to listen; an export is not served/)
      const answer = site.ask()
      if (flags.includes('--kids')) t.equal(await answer, 'old')
      site.release()
      t.match(await answer, /^(old|new)$/)
      t.match(await reload, { code: 0 })
      await site.waitForAnswer('new')
      t.equal(site.run.lines(/an export is not served/).length, 1, 'only the slow one gets advice')
      await site.stop()
    })

  void t.test("export: a failed reload shows the app's own error before the advice", async (t) => {
    const site = await startSite(t, 'open(port)', ['--kids', '1'])
    site.deploy('new', "module.exports = app; console.error('Error: no database')")
    t.match(await site.command('reload'), {
      code: 1,
      stderr: 'exited without calling listen(); it last printed: Error: no database; an export',
    })
    t.equal(await site.ask(), 'old')
    await site.stop()
  })
})
