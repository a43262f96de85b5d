/** `preforkd reload --canary`, and every way in which a canary ends. */

import { connect } from 'node:http2'
import { text } from 'node:stream/consumers'
import { type Test, test } from 'tap'
import { sendRequest } from '../../support/clients/http.js'
import { Traffic } from '../../support/clients/traffic.js'
import { waitUntil } from '../../support/harness/processes.js'
import { assertCheckFails, CliRun, freePorts, runForStdout } from '../../support/harness/run.js'
import { useRealTimeScale } from '../../support/harness/time-scale.js'
import { Site } from './releases.js'

useRealTimeScale()

/** A release that responds with its name and instance number. Every `nth` request fails. */
const releaseFiles = (name: string, nth = 0) => ({
  'server.js': `let count = 0
    require('node:http').createServer((req, res) => {
      if (++count % ${nth} === 0) res.statusCode = 500
      res.end('${name}/' + process.env.NODE_APP_INSTANCE)
    }).listen(0)`,
})

async function start(t: Test, flags: readonly string[] = []) {
  const site = new Site(t)
  site.link('one', releaseFiles('one'))
  const run = await site.start(['--kids', '2', ...flags, 'current/server.js'])
  const controlFlags = ['--control', site.path('control')]
  const canary = async (name: string, nth = 0, duration = '10m') => {
    site.link(name, releaseFiles(name, nth))
    const command = new CliRun(t, ['reload', '--canary', duration, ...controlFlags])
    await waitUntil(async () => Boolean((await site.status()).canary?.since), 'the canary')
    return command
  }
  const kids = async () =>
    (await site.status()).kids
      .filter(({ state }) => state !== 'leaving')
      .map(({ generation, index }) => `${generation}/${index}`)
      .sort()
  return { site, run, control: controlFlags, canary, kids }
}

test('canary: appears in status and metrics, survives Ctrl-C of the CLI, and can be promoted', async (t) => {
  const port = await freePorts(1)
  const { site, run, control, canary, kids } = await start(t, ['--status', `127.0.0.1:${port}`])
  const traffic = new Traffic(run, { keepAlive: true })
  t.teardown(() => traffic.stop())
  await traffic.next()
  const command = await canary('two')
  await waitUntil(
    () => /canary: generation 2 has run for .* left; 0 of/.test(command.stdout),
    'progress',
  )
  command.signal('SIGINT')
  await command.ended
  await waitUntil(
    async () => ((await site.status()).canary?.new.rssPerKid ?? 0) > 0,
    "the canary's memory to be sampled",
  )
  await waitUntil(
    () => traffic.texts.includes('two/2'),
    'a keep-alive connection to reach the canary',
  )
  await waitUntil(
    () => traffic.texts.at(-1)?.startsWith('one') === true,
    'traffic to reach the old kids again',
  )
  await waitUntil(
    async () => typeof (await site.status()).canary?.new.p99 === 'number',
    "the canary's responses to be sampled",
  )

  const status = await site.ctl('status')
  t.match(status, /^canary +generation 2 has run for \d+s, \d+m left; .*two$/m)
  t.match(status, /^ +new +2 +1 +\d+ +0% +0 +[\d.]+ ms +[\d.]+ ms +[\d.]+[KM]$/im)
  t.match(status, /^ +old +1 +2 +\d+ +0% +0 /m)
  const { text: metrics } = await sendRequest(port, '/metrics')
  t.match(metrics, /^preforkd_canary_requests_total\{release="new"\} [1-9]/m)
  t.match(metrics, /^preforkd_canary_response_p99_seconds\{release="old"\} /m)
  const { text: publicStatus } = await sendRequest(port, '/status')
  t.match(JSON.parse(publicStatus).canary, { new: { generation: 2 }, old: { generation: 1 } })
  t.notMatch(publicStatus, site.root)

  t.match(await runForStdout(t, ['promote', ...control]), /^promoted/)
  t.same(await kids(), ['2/0', '2/1'])
  t.match(await site.ctl('promote'), /^1: nothing to promote/)
  await traffic.stop()
  t.same(
    traffic.answers.filter(({ status }) => status !== 200),
    [],
  )
  await run.stop(t)
})

test('canary: is aborted early if 5 % of its requests fail', async (t) => {
  const { run, canary, kids } = await start(t)
  const command = await canary('two', 20)
  const traffic = new Traffic(run)
  t.teardown(() => traffic.stop())
  t.equal(await command.end(t), 1)
  t.match(command.stderr, /the check, because \d+ of \d+ requests failed \(old release: 0 of \d+\)/)
  t.same(await kids(), ['1/0', '1/1'])
  await traffic.stop()
  await run.stop(t)
})

test('canary: the option applies to SIGHUP, and the reload completes when its time is up', async (t) => {
  const { site, run, kids } = await start(t, ['--canary', '500ms'])
  site.link('two', releaseFiles('two'))
  run.signal('SIGHUP')
  await run.logged(/^canary: generation 2 runs on kid \d+ for 500ms/)
  await run.logged(/^generation 2 was not checked: the reload saw no request that it can judge/)
  await run.logged(/^reloaded/)
  t.same(await kids(), ['2/0', '2/1'])
  await run.stop(t)
})

test('canary: a rollback, a new reload and a stop each abort it immediately', async (t) => {
  const { site, run, canary, kids } = await start(t)
  const assertAborted = async (command: CliRun, reason: RegExp) => {
    t.equal(await command.end(t), 1)
    t.match(command.stderr, reason)
  }
  const canaryTwo = await canary('two')
  t.match(await site.ctl('rollback'), /^ended the canary, and kept .*one; .* still points to .*two/)
  await assertAborted(canaryTwo, /because a rollback was requested/)
  t.same(await kids(), ['1/0', '1/1'])

  const canaryThree = await canary('three')
  site.link('hotfix', releaseFiles('hotfix'))
  t.match(await site.ctl('reload'), /^reloaded/)
  await assertAborted(canaryThree, /because another reload or an upgrade was requested/)
  t.same(await kids(), ['4/0', '4/1'])
  t.match(await site.status(), { release: { previous: site.path('one') } })

  const canaryFive = await canary('five')
  await run.stop(t)
  await assertAborted(canaryFive, /the server (is stopping|has stopped)/)
})

test('canary: an upgrade aborts it immediately', async (t) => {
  const { site, run, canary } = await start(t, ['--upgrade', 'on'])
  const command = await canary('two')
  t.match(await site.ctl('upgrade'), /^the new parent is up/)
  t.equal(await command.end(t), 1)
  t.match(await site.ctl('stop'), /^stopped/)
  await run.end(t)
})

test('canary: is rejected if two releases cannot share the traffic', async (t) => {
  const { site, run, control } = await start(t, ['--reload-step', 'all'])
  for (const [flags, code, message] of [
    [['reload', '--canary', '1m'], 1, /canary is not possible: with reloadStep "all"/],
    [['reload', '--canary', 'soon'], 2, /canary must be/],
    [['reload', '--canary', '1m', '--force'], 2, /force and canary cannot be combined/],
    [['stop', '--force'], 2, /--force is only for reload/],
  ] as const) {
    const command = new CliRun(t, [...flags, ...control])
    t.equal(await command.end(t), code)
    t.match(command.stderr, message)
  }
  await run.stop(t)
  for (const flag of ['--reload-step=0', '--reload-step=all', '--listen=off']) {
    const args = ['--canary=1m', flag, site.path('current', 'server.js')]
    await assertCheckFails(t, args, 2, /^canary is not possible: with /)
  }
})

test('canary: a rollback does not announce the variables of the canary that it ends', async (t) => {
  const { site, run } = await start(t)
  const args = ['reload', '--update-env', '--canary', '10m', '--control', site.path('control')]
  const reload = new CliRun(t, args, { env: { KEY: 'new' } })
  await run.logged(/^canary: generation 2 runs/)
  t.match(await site.ctl('rollback'), /^ended the canary(?!.*--update-env)/)
  t.equal(await reload.end(t), 1)
  await run.stop(t)
})

test('reload check: does not deny the traffic of an HTTP/2 stream app, such as gRPC', async (t) => {
  const site = new Site(t)
  site.link('one', {
    'server.js': `require('node:http2').createServer().listen(0).on('stream', (stream) => {
      stream.respond()
      stream.end('ok')
    })`,
  })
  const run = await site.start(['--kids', '1', 'current/server.js'])
  const { port } = new URL((await site.status()).url)
  const session = connect(`http://127.0.0.1:${port}`)
  for (let i = 0; i < 20; i++) await text(session.request())
  t.match(await site.ctl('reload'), 'was not checked: the reload saw no request that it can judge')
  session.destroy()
  await run.stop(t)
})
