/** Sequences of commands that must leave exactly one copy of the right release running. */

import { existsSync, readFileSync, rmSync, symlinkSync } from 'node:fs'
import { test } from 'tap'
import { signal, waitUntil, withTimeout } from '../../support/harness/processes.js'
import { Account, appSource, pidIn } from './account.js'

const file = 'preforkd.config.json'
const jobSource = 'setInterval(() => {}, 1000)'
const job = (name: string, options = {}) => ({ name, app: 'job.js', listen: 'off', ...options })

async function stopAll(account: Account): Promise<void> {
  await account.output(['stop', 'all', 'now'])
  await account.waitUntilEmpty()
}

/** Switches the symlink, and returns the options for a command in it. */
function linkRelease(account: Account, release: number) {
  const cwd = account.path('current')
  rmSync(cwd, { force: true })
  symlinkSync(`releases/${release}`, cwd)
  return { cwd, env: { PWD: cwd } }
}

test('repeated start: neither a new app in the file nor a paused parent leads to a twin', async (t) => {
  const account = new Account(t, {
    'releases/1/job.js': jobSource,
    [`releases/1/${file}`]: JSON.stringify(job('a')),
    'releases/2/new.js': jobSource,
    'releases/2/.env': 'A=1',
    [`releases/2/${file}`]: JSON.stringify(
      job('a', { app: 'new.js', appArgs: ['-v'], envFile: '.env' }),
    ),
    'job.js': jobSource,
    [file]: JSON.stringify(job('a')),
  })
  const pid = pidIn(await account.output(['-d'], linkRelease(account, 1)))
  const inLink = linkRelease(account, 2)
  t.match(await account.run(['-d'], inLink), { exit: 0, stderr: /already running/ })
  t.match(await account.output(['-d', '--env-file', '.env'], inLink), /^a: ready/, 'other flags')
  process.kill(pid, 'SIGSTOP')
  const [here, elsewhere] = await Promise.all([account.run(['-d'], inLink), account.run(['-d'])])
  process.kill(pid, 'SIGCONT')
  t.match(here, { exit: 3, stderr: /not responding.*no second copy/ })
  t.match(elsewhere, { exit: 0, stdout: /^a: ready/ })
  await stopAll(account)
})

test('stop waits for onStop and the pid file, and start finds a name with a dot', async (t) => {
  const account = new Account(t, {
    'job.js': jobSource,
    'preforkd.config.mjs': `export default {
      ...${JSON.stringify(job('example.com', { pidFile: 'pid' }))},
      onStop: () => new Promise((resolve) => setTimeout(resolve, 1000)),
    }`,
  })
  await account.output(['-d'])
  await account.output(['stop', 'example.com'])
  t.notOk(existsSync(account.path('pid')))
  t.match(await account.output(['start', 'example.com'], { cwd: '/' }), /ready/)
  t.match(await account.output(['start', 'example.com'], { cwd: '/' }), /^already running/)
  await stopAll(account)
})

test('during an upgrade, a name selects the old parent, and stop ends both', async (t) => {
  const account = new Account(t, { 'web.js': appSource })
  const pid = pidIn(await account.output(['-d', '--name', 'web', '--kids', '1', 'web.js']))
  account.write('web.js', `console.log('never listens'); ${jobSource}`)
  await signal(pid, 'SIGUSR2')
  await waitUntil(() => account.readLog('web').includes('never listens'), 'the new kid')
  for (const selector of [['web'], []])
    t.equal(JSON.parse(await account.output(['status', ...selector, '--json'])).pid, pid)
  await account.output(['stop', 'web', 'now'])
  t.match(await account.run(['list']), { exit: 3 })
  await account.waitUntilEmpty()
})

test('server list: a start waits for a server in its stopDelay', async (t) => {
  const account = new Account(t, { 'web.js': appSource })
  account.write(file, [{ name: 'web', app: 'web.js', kids: 1, stopDelay: '5m' }])
  const pid = pidIn(await account.output(['-d']))
  await signal(pid, 'SIGTERM')
  const second = account.start(['-d'])
  await waitUntil(() => second.stderr.includes('waiting for web'), 'the notice')
  await signal(pid, 'SIGQUIT')
  await withTimeout(second.ended, 'the second start')
  t.match(second.stdout, /^web: ready/, second.stderr)
  await stopAll(account)
})

test('server list: rollback skips a server that missed the release, or has no canary', async (t) => {
  const account = new Account(t)
  for (const release of [1, 2, 3]) {
    account.write(`releases/${release}/web/app.js`, release === 3 ? 'throw 1' : appSource)
    account.write(`releases/${release}/job.js`, jobSource)
    account.write(`releases/${release}/${file}`, [
      { name: 'web', app: 'web/app.js', kids: 1 },
      job('mail'),
    ])
  }
  const readReleases = async () =>
    (await account.output(['status', '--json'])).match(/(?<="current":"[^"]*releases\/)\d/g)?.join()
  await account.output(['-d'], linkRelease(account, 1))
  await account.output(['reload', '--force'], linkRelease(account, 2))
  t.match(await account.run(['reload'], linkRelease(account, 3)), { exit: 1 })
  t.match(
    await account.output(['rollback'], linkRelease(account, 2)),
    /^web: skipped, .*never took/m,
  )
  t.equal(await readReleases(), '2,2')
  await account.output(['rollback'])
  t.equal(await readReleases(), '2,3')
  const canary = account.start(['reload', 'web', '--canary', '5m'], linkRelease(account, 1))
  await waitUntil(() => canary.stdout.includes('cancels it'), 'the canary')
  t.match(await account.output(['rollback']), /^mail: skipped, because it has no canary/m)
  t.equal(await readReleases(), '2,3')
  await stopAll(account)
})

test('server list: a scheduled run that follows the symlink does not misdirect a rollback', async (t) => {
  const account = new Account(t)
  for (const release of [1, 2]) {
    account.write(`releases/${release}/web.js`, appSource)
    account.write(`releases/${release}/job.js`, `console.log('ran in ${release}')`)
    account.write(`releases/${release}/${file}`, [
      { name: 'web', app: 'web.js', kids: 1 },
      { name: 'cron', app: 'job.js', listen: 'off', schedule: '* * * * * *' },
    ])
  }
  await account.output(['-d'], linkRelease(account, 1))
  await account.output(['reload', '--force'], linkRelease(account, 2))
  await waitUntil(() => account.readLog('cron').includes('ran in 2'), 'a run of release 2')
  linkRelease(account, 1)
  await waitUntil(() => /ran in 2.*ran in 1/s.test(account.readLog('cron')), 'a run of release 1')
  t.match((await account.run(['rollback'])).stdout, /^web: rolled back to \S*releases\/1/m)
  t.notMatch(await account.output(['status', '--json']), /"current":"[^"]*releases\/2/)
  await stopAll(account)
})

test('server list: a server follows a symlink that was switched during its start', async (t) => {
  const account = new Account(t, {
    // Runs before any code of the server's parent.
    'deploy.cjs': `if (process.env.PREFORKD_SUPERVISED)
      require('node:child_process').execSync('ln -sfn releases/2 current', { cwd: __dirname })`,
  })
  for (const release of [1, 2]) {
    account.write(`releases/${release}/web.js`, appSource)
    account.write(`releases/${release}/${file}`, [{ name: 'web', app: 'web.js', kids: 1 }])
  }
  const flags = ['--require', account.path('deploy.cjs')]
  await account.output(['-d'], { ...linkRelease(account, 1), flags })
  await account.output(['reload', 'web'])
  t.match(await account.output(['status', 'web', '--json']), /"current":"[^"]*releases\/2/)
  await stopAll(account)
})

test('server list: exit code 125 starts no kid or server, and status --json shows that', async (t) => {
  const account = new Account(t, {
    'job.js': jobSource,
    'web.js': `require('node:fs').appendFileSync('starts', 'x')
      require('node:http').createServer(() => process.exit(125)).listen(0, '127.0.0.1')`,
  })
  account.write(file, [{ name: 'web', app: 'web.js', kids: 1 }, job('mail')])
  const [address] = /127\.0\.0\.1:\d+/.exec(await account.output(['-d'])) ?? []
  await t.rejects(fetch(`http://${address}`))
  await waitUntil(() => account.readLog('supervisor').includes('web has ended'), 'the exit')
  t.match(await account.output(['status', '--json']), /^{"name":"web","pid":null,"phase":"failed"/)
  t.equal(readFileSync(account.path('starts'), 'utf8'), 'x')
  await stopAll(account)
})

test('server list: SIGHUP does not duplicate a server that --only has started', async (t) => {
  const account = new Account(t, { 'job.js': jobSource })
  account.write(file, [job('a'), job('b')])
  await account.output(['-d', '--only', 'a'])
  const list = account.start([])
  await list.logged(/^up: b$/)
  await signal(list.pid, 'SIGHUP')
  await list.logged(/^reloaded/)
  t.equal(JSON.parse(await account.output(['list', '--json'])).length, 2)
  await list.logged(/^a runs outside this list/)
  await stopAll(account)
})

test('flags before ctl: a selector counts, and the others cause a warning', async (t) => {
  const account = new Account(t, { 'job.js': jobSource })
  account.write(file, [job('a'), job('b')])
  await account.output(['-d'])
  t.match(await account.run(['--name', 'a', 'ctl', 'stop', '--name', 'b']), { exit: 2 })
  t.match(await account.run(['--only', 'a', '--kids', '2', '--no-config', 'ctl', 'stop']), {
    stdout: /^stopped \(server a, .*\n$/,
    stderr: /ignoring --kids, --no-config before ctl/,
  })
  await stopAll(account)
})

test('start NAME: fails while the first start is being retried', async (t) => {
  const account = new Account(t, { 'job.js': 'throw 1' })
  account.write(file, job('a', { retryStart: 'on', retryDelay: '5m' }))
  t.match(await account.run(['-d']), { exit: 3 })
  t.match(await account.run(['start', 'a']), { exit: 1, stderr: /keeps trying/ })
  await stopAll(account)
})

test('startup: warns about a missing app, but not about a server of a list', async (t) => {
  const account = new Account(t, { 'job.js': jobSource })
  account.write(file, job('website'))
  t.match(await account.run(['startup', 'website']), {
    exit: 0,
    stderr: /website, but there is no such/,
  })
  t.notMatch((await account.run(['startup', 'job'])).stderr, 'no such')
  account.write(file, [job('website')])
  t.notMatch((await account.run(['startup', 'website'])).stderr, 'no such')
})
