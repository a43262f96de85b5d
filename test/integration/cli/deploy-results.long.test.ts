/** What a deploy script can conclude from the exit code of a command. */

import { readFileSync } from 'node:fs'
import { test } from 'tap'
import { fetchBody, sendRequest } from '../../support/clients/http.js'
import { isAlive, waitUntil } from '../../support/harness/processes.js'
import { Account } from './account.js'
import { appSource, Site } from './releases.js'

const httpApp = (name: string) =>
  `require('node:http').createServer((_, response) => response.end('${name}')).listen(0, '127.0.0.1')`

test('reload --strict: keeps the old release without traffic, and deploys with it', async (t) => {
  const account = new Account(t, { 'server.js': httpApp('old') })
  const port = Number(/:(\d+),/.exec(await account.output(['-d', '--kids', '2', 'server.js']))?.[1])
  account.write('server.js', httpApp('new'))
  t.match(await account.run(['reload', '--strict']), {
    exit: 1,
    stderr: /was not checked: .*; generation 1 keeps serving/,
  })
  t.equal(await fetchBody(port, '/'), 'old')
  const statuses = new Set<number>()
  let isDone = false
  const client = (async () => {
    for (let i = 0; i < 100_000 && !isDone; i++) statuses.add((await sendRequest(port)).status)
  })()
  t.match(await account.output(['reload', '--strict']), 'passed the check')
  isDone = true
  await client
  t.strictSame([[...statuses], await fetchBody(port, '/')], [[200], 'new'])
  await account.output(['stop'])
  await account.waitUntilEmpty()
})

for (const way of ['a flag', 'NODE_OPTIONS'])
  test(`reload: follows a symlink that was switched while the server started (preload by ${way})`, async (t) => {
    const site = new Site(t)
    site.link('one', { 'app.cjs': appSource('1') })
    site.write('two', { 'app.cjs': appSource('2') })
    // The preload stands for the deploy, so that the switch precedes all code of the server.
    site.write('.', {
      'deploy.cjs': `const fs = require('node:fs')
        if (fs.readlinkSync('${site.current}') === 'one') {
          fs.rmSync('${site.current}')
          fs.symlinkSync('two', '${site.current}')
        }`,
    })
    const preload = `--require=${site.path('deploy.cjs')}`
    const env = { PWD: site.current, ...(way === 'NODE_OPTIONS' && { NODE_OPTIONS: preload }) }
    const flags = way === 'a flag' ? [preload] : []
    const run = await site.start(['--kids', '1', 'app.cjs'], { cwd: site.current, env, flags })
    site.link('three', { 'app.cjs': appSource('3') })
    t.match(await site.ctl('reload'), /^reloaded .*three was not checked.*\n$/)
    t.equal(await run.exchange(), '3')
    await run.stop(t)
  })

test('reload: warns if the symlink in PWD was switched before the start, and does not guess', async (t) => {
  const site = new Site(t)
  site.write('one', { 'app.cjs': appSource('1') })
  site.write('other/project', { 'app.cjs': appSource('0') })
  site.link('two', { 'app.cjs': appSource('2') })
  const start = (name: string) =>
    site.start(['--kids', '1', 'app.cjs'], { cwd: site.path(name), env: { PWD: site.current } })
  const warning = `stays ${site.path('one')}, although its PWD ${site.current} leads to ${site.path('two')}`
  const run = await start('one')
  t.has(await run.logged(RegExp(warning)), { event: 'release.directory_replaced' })
  t.match(await site.ctl('reload'), warning)
  t.equal(await run.exchange(), '1')
  await run.stop(t)

  const spawnedElsewhere = await start('other/project')
  t.notMatch(await site.ctl('reload'), 'PWD')
  t.equal(await spawnedElsewhere.exchange(), '0')
  await spawnedElsewhere.stop(t)
})

test('upgrade: a symlink that is switched while the new parent starts is still followed', async (t) => {
  const site = new Site(t)
  site.link('one', { 'app.cjs': appSource('1') })
  site.write('two', { 'app.cjs': appSource('2') })
  // The preload stands for the deploy, so that the switch precedes all code of the new parent.
  site.write('.', {
    'deploy.cjs': `const fs = require('node:fs')
      if (process.env.PREFORKD_BEQUEST) {
        fs.rmSync('${site.current}')
        fs.symlinkSync('two', '${site.current}')
      }`,
  })
  const env = { PWD: site.current, NODE_OPTIONS: `--require=${site.path('deploy.cjs')}` }
  const args = ['--kids', '1', '--pid-file', site.path('pid'), 'app.cjs']
  const run = await site.start(args, { cwd: site.current, env })
  t.match(await site.ctl('upgrade'), 'the new parent is up')
  const parent = Number(readFileSync(site.path('pid'), 'utf8'))
  await waitUntil(() => !isAlive(run.pid), 'the old parent to exit')
  site.link('three', { 'app.cjs': appSource('3') })
  t.match(await site.ctl('reload'), /^reloaded/)
  t.equal(await run.exchange(), '3')
  process.kill(parent, 'SIGTERM')
  await run.end(t)
})
