/** `preforkd rollback`, and the library's `rollback()`. */

import { test } from 'tap'
import { waitUntil } from '../../support/harness/processes.js'
import { CliRun } from '../../support/harness/run.js'
import { withServer } from '../../support/harness/test-server.js'
import { appSource, Site } from './releases.js'

const releaseFiles = (name: string) => ({ 'server.js': appSource(`'${name}'`) })
const oneKid = ['--kids', '1', 'current/server.js']

test('rollback: fails unless a previous release exists in its own directory', async (t) => {
  const site = new Site(t)
  site.link('one', releaseFiles('one'))
  const run = await site.start(oneKid)
  t.match(await site.ctl('rollback'), /^1: cannot roll back: this parent has run no other release/)
  await site.ctl('reload')
  t.match(await site.ctl('rollback'), /^1: cannot roll back: .* from the same directory, .*one$/)
  site.link('two', releaseFiles('two'))
  await site.ctl('reload')
  site.prune('one')
  t.match(await site.ctl('rollback'), /^1: cannot roll back: .*one, has been deleted$/)
  t.equal(await run.exchange(), 'two')
  await run.stop(t)
})

test('rollback: during a reload that then fails, does not go back two releases', async (t) => {
  const site = new Site(t)
  site.link('one', releaseFiles('one'))
  const run = await site.start(oneKid)
  site.link('two', releaseFiles('two'))
  await site.ctl('reload')
  site.link('three', {
    'server.js': `setInterval(() => require('node:fs').existsSync(__dirname + '/fail') && process.exit(1), 10)`,
  })
  const reload = site.ctl('reload')
  await run.logged(/^reloads: starting generation 3/)
  const rollback = site.ctl('rollback')
  await run.logged(/^admin command: \/rollback/)
  site.write('three', { fail: '' })
  t.match(await reload, /^1: /)
  t.match(await rollback, `rolled back to ${site.path('two')};`)
  t.equal(await run.exchange(), 'two')
  await run.stop(t)
})

test('rollback: during a canary, aborts it and keeps the current release', async (t) => {
  const site = new Site(t)
  site.link('one', releaseFiles('one'))
  const run = await site.start(oneKid)
  site.link('two', releaseFiles('two'))
  const reload = new CliRun(t, ['reload', '--canary', '10m', '--control', site.path('control')])
  await waitUntil(async () => (await site.status()).states.idle === 2, 'the canary to be up')
  t.match(await site.ctl('rollback'), `ended the canary, and kept ${site.path('one')};`)
  t.equal(await reload.end(t), 1)
  await waitUntil(() => run.kids.length === 1, 'the canary to end')
  t.equal(await site.askReplacement(run), 'one')
  await run.stop(t)
})

let site: Site
withServer(
  'rollback(): the library restores a release that was given by its own path',
  (t) => {
    site = new Site(t)
    for (const name of ['one', 'two']) site.write(name, releaseFiles(name))
    return { app: site.path('one', 'server.js'), kids: 1 }
  },
  async (t, served) => {
    const { server } = served
    await server.reload({ app: site.path('two', 'server.js'), kids: 1, listen: '127.0.0.1:0' })
    t.equal((await served.exchange()).text, 'two')
    const releaseOnePath = site.path('one')
    t.same(await server.rollback(), {
      release: releaseOnePath,
      message: `rolled back to ${releaseOnePath}`,
    })
    t.equal((await served.exchange()).text, 'one')
  },
)
