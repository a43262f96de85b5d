/**
 * A generation stays pinned to its release when the symlink moves, a reload fails, or code changes
 * in place.
 */

import { test } from 'tap'
import { waitUntil } from '../../support/harness/processes.js'
import { CliRun } from '../../support/harness/run.js'
import { appSource, Site } from './releases.js'

const releaseFiles = (name: string) => ({ 'server.js': appSource(`'${name}'`) })
const brokenRelease = { 'server.js': 'this failed to load' }
const oneKid = ['--kids', '1', 'current/server.js']
const onDemand = ['--min-spare', '0', '--idle-timeout', '100ms', 'current/server.js']

test('pinRelease: after a failed reload, replacement kids start from the old release', async (t) => {
  const site = new Site(t)
  site.link('one', releaseFiles('one'))
  const run = await site.start(oneKid)
  site.link('two', brokenRelease)
  t.match(await site.ctl('reload'), /^1: reload failed/)
  t.equal(await site.askReplacement(run), 'one')
  const [current, next] = [site.path('one'), site.path('two')]
  t.match((await site.status()).release, { current, next, rejected: true, frozen: false })
  t.match(await site.ctl('status'), `the code on disk was rejected`)
  await run.stop(t)
})

test('pinRelease: SIGHUP logs why it rejects a release that lacks the app', async (t) => {
  const site = new Site(t)
  site.link('one', releaseFiles('one'))
  const run = new CliRun(t, ['--control', site.path('control'), ...oneKid], { cwd: site.root })
  await run.ready()
  site.link('two', { 'other.js': '' })
  run.signal('SIGHUP')
  await run.logged(/^no reload: .*server\.js /)
  t.match(await site.status(), { reloadsFailed: 1, release: { rejected: true } })
  await run.stop(t)
})

test('pinRelease: after a failed upgrade with reloadStep 0, the old release restarts', async (t) => {
  const site = new Site(t)
  site.link('one', releaseFiles('one'))
  const run = await site.start(['--reload-step', '0', '--upgrade', 'on', ...oneKid])
  site.link('two', brokenRelease)
  t.match(await site.ctl('upgrade'), /^1: /)
  await run.logged(/^reloaded: /)
  t.equal(await run.exchange(), 'one')
  await run.stop(t)
})

test('pinRelease: a moved symlink is logged once, and followed when the release is deleted', async (t) => {
  const site = new Site(t)
  site.link('one', releaseFiles('one'))
  const run = await site.start(oneKid)
  site.link('two', releaseFiles('two'))
  const movedPattern = /current now points to .*two: a reload will deploy it/
  await run.logged(movedPattern)
  t.equal(await site.askReplacement(run), 'one')
  t.equal(run.lines(movedPattern).length, 1)
  site.prune('one')
  t.equal(await site.askReplacement(run), 'two')
  await run.logged(/^generation 1 follows .*current to .*two: .*one has been deleted$/)
  await run.stop(t)
})

test('pinRelease off: each new kid follows the symlink', async (t) => {
  const site = new Site(t)
  site.link('one', releaseFiles('one'))
  const run = await site.start(['--pin-release', 'off', ...oneKid])
  site.link('two', releaseFiles('two'))
  t.equal(await site.askReplacement(run), 'two')
  await run.stop(t)
})

test('pinRelease: an empty on-demand pool follows the symlink, but not to a rejected release', async (t) => {
  const site = new Site(t)
  site.link('one', releaseFiles('one'))
  const run = await site.start(onDemand)
  const askEmptyPool = async () => {
    await waitUntil(() => run.kids.length === 0, 'an empty pool')
    return run.exchange()
  }
  t.equal(await run.exchange(), 'one')
  site.link('two', releaseFiles('two'))
  t.equal(await askEmptyPool(), 'two')
  site.link('three', brokenRelease)
  t.match(await site.ctl('reload'), /^1: reload failed/)
  t.equal(await askEmptyPool(), 'two')
  await run.stop(t)
})

test("pinRelease: in a symlinked directory, argv[1] is the main module's real path", async (t) => {
  const site = new Site(t)
  site.link('one', {
    'server.mjs': `import { createServer } from 'node:net'
      const paths = [process.argv[1], new URL(import.meta.url).pathname, process.env.PWD]
      createServer((socket) => socket.end(paths.join())).listen(0)`,
  })
  const run = await site.start(['--kids', '1', 'server.mjs'], site.inside)
  const main = site.path('one', 'server.mjs')
  t.equal(await run.exchange(), [main, main, site.path('one')].join())
  await run.stop(t)
})

test('pinRelease: after a failed in-place deploy, the kids are kept until a reload succeeds', async (t) => {
  const site = new Site(t)
  site.write('shop', releaseFiles('one'))
  const run = await site.start(['--kids', '1', '--max-connections', '3', 'shop/server.js'])
  site.write('shop', brokenRelease)
  t.match(await site.ctl('reload'), /^1: reload failed/)
  await run.logged(/^the code in .*shop was rejected/)
  for (let request = 0; request < 10; request++) t.equal(await run.exchange(), 'one')
  t.match(await site.status(), { release: { frozen: true }, kids: [{ number: 1 }] })
  t.match(await site.ctl('status'), /the code on disk was rejected: the running kids are kept/)

  site.write('shop', releaseFiles('two'))
  t.match(await site.ctl('reload'), /^reloaded/)
  t.match((await site.status()).release, { rejected: false, frozen: false })
  for (let request = 0; request < 4; request++) t.equal(await run.exchange(), 'two')
  await run.logged(/leaves: maxConnections; /)
  await run.stop(t)
})
