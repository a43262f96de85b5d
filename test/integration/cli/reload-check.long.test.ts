/** `preforkd reload` checks the new release on real traffic. */

import { type Test, test } from 'tap'
import { Clients } from '../../suites/reloads/clients.js'
import { portOf } from '../../support/clients/tcp.js'
import { Traffic } from '../../support/clients/traffic.js'
import { waitUntil } from '../../support/harness/processes.js'
import { CliRun, runForStdout } from '../../support/harness/run.js'
import { useRealTimeScale } from '../../support/harness/time-scale.js'
import { appSource, Site } from './releases.js'

useRealTimeScale()

const releaseFiles = (body: string) => ({
  'server.js': `require('node:http').createServer((req, res) => { ${body} }).listen(0)`,
})
const goodRelease = (name: string) => releaseFiles(`res.end('${name}')`)
const badRelease = releaseFiles(
  "console.error(new Error('no DATABASE_URL')); res.statusCode = 500; res.end('bad')",
)

async function start(t: Test, flags: readonly string[] = [], keepAlive = false) {
  const site = new Site(t)
  site.link('one', goodRelease('one'))
  const run = await site.start(['--kids', '2', ...flags, 'current/server.js'])
  const traffic = new Traffic(run, { keepAlive })
  t.teardown(() => traffic.stop())
  await traffic.next()
  const stopTraffic = async () => {
    await traffic.stop()
    await run.stop(t)
  }
  return { site, run, traffic, stop: stopTraffic, control: ['--control', site.path('control')] }
}

test('reloadCheck: rejects a release that responds 500, with evidence; --force deploys it', async (t) => {
  const { site, run, traffic, stop, control } = await start(t)
  site.link('bad', badRelease)
  const reload = new CliRun(t, ['reload', ...control])
  t.equal(await reload.end(t), 1)
  t.match(
    reload.stderr,
    /reload failed: \/\S+bad failed the check, because \d+ of \d+ requests failed \(old release: 0 of \d+\), such as GET \/cart; last error: Error: no DATABASE_URL; generation 1 keeps serving; .* --force/,
  )
  t.same(await traffic.next(), ['one'])
  t.equal((await site.ctl('status')).match(/reload failed/g)?.length, 1)
  t.match(await site.status(), { release: { rejected: true }, counters: { lost: 0 } })
  run.signal('SIGHUP')
  await waitUntil(
    async () => (await site.status()).reloadsFailed === 2,
    'the SIGHUP reload to fail too',
  )
  t.match(
    await runForStdout(t, ['reload', '--force', ...control]),
    /^reloaded \(.*\); \S+bad was not checked: the reload was forced\n$/,
  )
  t.same(await traffic.next(), ['bad'])
  t.same([...new Set(traffic.texts)], ['one', 'bad'], 'no request is lost')
  await stop()
})

test('reloadCheck: rejects a release that crashes or blocks on requests', async (t) => {
  const { site, traffic, stop } = await start(t, ['--hang-timeout', '1s'])
  site.link('crashes', releaseFiles('setImmediate(() => req.user.name)'))
  t.match(
    await site.ctl('reload'),
    /^1: reload failed: .* because 2 new kids crashed or hung .* at: GET \/cart.*; last error: TypeError/,
  )
  site.link('hangs', releaseFiles('for (;;);'))
  t.match(await site.ctl('reload'), /^1: reload failed: .* because 2 new kids .* had to be killed/)
  t.same(await traffic.next(), ['one'])
  await stop()
})

test('reloadCheck: accepts a release that responds 503, and one that is slower than the check', async (t) => {
  const { site, traffic, stop, control } = await start(t, [
    '--leave-timeout',
    '1s',
    '--stop-timeout',
    '1s',
  ])
  site.link('closed', releaseFiles("res.statusCode = 503; res.end('closed')"))
  t.match(
    await site.ctl('reload'),
    /^reloaded \(.*\); \S+closed was not checked: no good response; .* got 503/,
  )
  t.same(await traffic.next(), ['closed'])
  site.link('slow', releaseFiles("setTimeout(() => res.end('slow'), 3500)"))
  const reload = new CliRun(t, ['reload', ...control])
  t.equal(await reload.end(t), 0)
  t.match(reload.stdout, /^reloaded \(.*\); \S+slow (passed the check|was not checked): /)
  await stop()
})

test('reloadCheck: counts the crashes of a server that does not speak HTTP', async (t) => {
  const site = new Site(t)
  site.link('one', { 'server.js': appSource("'one'") })
  const run = await site.start(['--kids', '1', 'current/server.js'])
  site.link('two', { 'server.js': appSource('process.exit(0)') })
  for (let count = 0; count < 10; count++) await run.exchange()
  let result: string | undefined
  void site.ctl('reload').then((text) => {
    result = text
  })
  await waitUntil(
    async () => (await run.exchange()) === 'one' && result !== undefined,
    'the verdict',
  )
  t.match(result, /^1: reload failed: .* because 2 new kids crashed/)
  await run.stop(t)
})

test('reloadCheck off: deploys a release that responds 500', async (t) => {
  const { site, stop } = await start(t, ['--reload-check', 'off'])
  site.link('bad', badRelease)
  t.match(await site.ctl('reload'), /^reloaded/)
  await stop()
})

test("reloadCheck: a failure with reloadStep 'all' rolls back if possible", async (t) => {
  const { site, traffic, stop } = await start(t, ['--reload-step', 'all'], true)
  site.link('bad', badRelease)
  t.match(
    await site.ctl('reload'),
    /^1: reload failed: .*; rolled back to .*one; .* was not changed/,
  )
  t.same(await traffic.next(), ['one'])
  t.same(
    traffic.texts.filter((text, at, all) => text !== all[at - 1]),
    ['one', 'bad', 'one'],
    'the releases never serve together',
  )
  t.match(await site.ctl('rollback'), /^1: cannot roll back: .*one has already been restored$/)
  t.same(await traffic.next(), ['one'])
  site.link('two', goodRelease('two'))
  t.match(await site.ctl('reload'), /^reloaded/)
  site.write('two', badRelease)
  t.match(await site.ctl('reload'), /; cannot roll back: .* same directory, .* keeps serving;/)
  t.match(await site.ctl('rollback'), /^rolled back to .*one;/, 'only on request')
  await stop()
})

test('reloadCheck: a failure with reloadStep 0 halts the reload and never rolls back', async (t) => {
  const { site, stop } = await start(t, ['--reload-step', '0'])
  site.link('bad', badRelease)
  t.match(await site.ctl('reload'), /^1: reload failed: .*; generation 2 keeps serving beside/)
  t.match(await site.status(), { reloading: false, kids: [{ generation: 1 }, { generation: 2 }] })
  site.link('two', goodRelease('two'))
  t.match(await site.ctl('reload'), /^reloaded/)
  t.match(await site.status(), { release: { previous: site.path('one') } })
  await stop()
})

test('reloadCheck with --single: rejects a release that starts slowly and responds 500', async (t) => {
  const site = new Site(t)
  site.link('one', goodRelease('one'))
  const run = await site.start(['--single', 'current/server.js'])
  const traffic = new Traffic(run)
  t.teardown(() => traffic.stop())
  await traffic.next()
  site.link('bad', { 'server.js': `setTimeout(() => { ${badRelease['server.js']} }, 2500)` })
  t.match(await site.ctl('reload'), /^1: reload failed: \S+bad failed the check/)
  await traffic.stop()
  await run.stop(t)
})

test('rollback: never returns to a release that failed its check with reloadStep 0', async (t) => {
  const { site, traffic, stop } = await start(t, ['--reload-step', '0', '--kids', '1'])
  site.link('bad', badRelease)
  t.match(await site.ctl('reload'), /^1: reload failed/)
  t.match(await site.ctl('rollback'), /^rolled back to .*one;/)
  t.match(await site.ctl('rollback'), /^1: cannot roll back: .*one has already been restored$/)
  t.same(await traffic.next(), ['one'])
  await stop()
})

test('rollback: refuses the previous release once a reload of it has failed', async (t) => {
  const { site, traffic, stop, control } = await start(t)
  site.link('bad', badRelease)
  t.match(await runForStdout(t, ['reload', '--force', ...control]), /^reloaded/)
  t.match(await site.ctl('rollback'), /^rolled back to .*one;/)
  await traffic.next()
  t.match(await site.ctl('reload'), /^1: reload failed/)
  t.match(await site.ctl('rollback'), /^1: cannot roll back: .*bad, was rejected$/)
  t.same(await traffic.next(), ['one'])
  await stop()
})

test('reloadCheck: rejects a release that closes its server on an error and exits later', async (t) => {
  const { site, run, traffic, stop } = await start(t)
  // The pending request keeps the server open until the kid has begun to drain.
  site.link('closes', {
    'server.js': `const server = require('node:http').createServer((req, res) => {
      server.close(() => process.exit(1))
      setTimeout(() => res.destroy(), 600)
    }).listen(0)`,
  })
  t.match(await site.ctl('reload'), /^1: reload failed: .* because 2 new kids crashed/)
  await run.logged(/^kid \d+ leaves: recycle/)
  t.same(await traffic.next(), ['one'])
  await stop()
})

test('reloadCheck: rejects a release that responds 502, resets its connections or cuts its responses', async (t) => {
  const { site, traffic, stop } = await start(t)
  for (const [name, body] of [
    ['gateway', "res.statusCode = 502; res.end('bad')"],
    ['resets', 'req.socket.destroy()'],
    ['short', "res.setHeader('Content-Length', 9); res.end('bad')"],
    ['cuts', "res.write('b', () => res.destroy(new Error('no template')))"],
  ] as const) {
    site.link(name, releaseFiles(body))
    t.match(
      await site.ctl('reload'),
      /^1: reload failed: .* because \d+ of \d+ requests failed .*GET \/cart/,
      name,
    )
  }
  t.same(await traffic.next(), ['one'])
  await stop()
})

test('reloadCheck: shows its progress, and rejects a release that never answers', async (t) => {
  const site = new Site(t)
  site.link('one', goodRelease('one'))
  const run = await site.start(['--kids', '1', '--stop-timeout', '1s', 'current/server.js'])
  const clients = new Clients(portOf(run))
  t.teardown(() => clients.stop())
  clients.repeat(20, () => clients.request('/cart', 1_500))
  await waitUntil(async () => (await clients.request('/')) === true, 'a response')
  site.link('silent', releaseFiles(''))
  const reload = new CliRun(t, ['reload', '--control', site.path('control')])
  t.equal(await reload.end(t), 1)
  t.match(reload.stderr, /generation 2 is being checked on real traffic, for .* still unanswered/)
  t.match(
    reload.stderr,
    /because \d+ of \d+ requests got no response\b.*GET \/cart.* --wait-ready.* --force/,
  )
  await clients.stop()
})

test('frozen pool: unfreezes when a kid starts after a failed start, but not after a failed check', async (t) => {
  const { site, run, traffic, stop } = await start(t)
  const { 'server.js': source } = goodRelease('one')
  site.write('one', { 'server.js': `throw new Error('ECONNREFUSED')` })
  t.match(await site.ctl('reload'), /^1: reload failed/)
  t.match(await site.status(), { release: { frozen: true, thawsOnStart: true } })
  site.write('one', { 'server.js': source })
  await site.ctl('kill 2')
  await run.logged(/^the pool is no longer frozen/)
  t.match(await site.status(), { release: { frozen: false, rejected: false } })

  await traffic.next()
  for (const files of [badRelease, { 'server.js': 'const a = 1\n\nconst b = {{' }]) {
    site.write('one', files)
    const output = await site.ctl('reload')
    t.match(output, files === badRelease ? /failed the check/ : /SyntaxError.*server\.js:3;/)
    t.match(await site.status(), { release: { frozen: true, thawsOnStart: false } })
    t.match(await site.ctl('recycle 1'), /^1: the code on disk was rejected/)
  }
  await stop()
})
