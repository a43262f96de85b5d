/** Scheduled jobs, as their user sees them. The job records its own starts and ends. */

import { existsSync, mkdirSync, readFileSync, renameSync, rmSync, symlinkSync } from 'node:fs'
import { test } from 'tap'
import { waitUntil } from '../../support/harness/processes.js'
import { UserSession } from './user-session.js'

const file = 'preforkd.config.json'
const job = (schedule: string, more = {}) => ({
  name: 'job',
  app: './job.cjs',
  listen: 'off',
  schedule,
  ...more,
})
const onLeapDays = '0 3 29 2 *'

/** A job that ends when the file `go` exists. */
const waitingJob = (version: string) => `const fs = require('node:fs')
fs.appendFileSync('runs', '${version}(')
const timer = setInterval(() => {
  if (!fs.existsSync('go')) return
  clearInterval(timer)
  fs.appendFileSync('runs', ')')
}, 10)`

function readRuns(user: UserSession): string {
  return existsSync(user.path('runs')) ? readFileSync(user.path('runs'), 'utf8') : ''
}

test('schedule: runs never overlap, and neither a reload nor an upgrade interrupts one', async (t) => {
  const user = new UserSession(t, {
    'job.cjs': waitingJob('a'),
    [file]: job('* * * * * *', { pidFile: 'pid' }),
  })
  const server = user.start('')
  await waitUntil(() => readRuns(user) === 'a(', 'the first run')
  user.write('job.cjs', waitingJob('b'))
  await user.run('reload')
  server.signal('SIGUSR2')
  await server.logged(/^upgrade: waiting for the current run/)
  await server.logged(/^run skipped/, server.lines(/^run skipped/).length + 1)
  t.equal(readRuns(user), 'a(')
  user.write('go', '')
  await server.logged(/^run finished/, 3)
  t.equal(server.lines(/^upgrade: the new parent is up/).length, 1)
  t.match(readRuns(user), /^a\(\)(b\(\)){2,}(b\()?$/)
  await user.run('stop')
  await server.end(t)
})

test('schedule: the start command runs the job now, and list shows its exit code or signal', async (t) => {
  const user = new UserSession(t, {
    'job.js': 'throw 1',
    'job.cjs': '',
    [file]: job(onLeapDays, { timeZone: 'UTC' }),
  })
  const server = user.start('', { WEB_CONCURRENCY: '4' })
  await server.logged(/^next run at \d+-02-29T03:00:00/)
  t.match((await user.run('list', 0, { TZ: 'UTC' })).stdout, / - +\d+-02-29 03:00:00 \(in /)
  const forks = `const cluster = require('node:cluster')
    if (cluster.isPrimary) cluster.fork().on('exit', () => (process.exitCode = 5))
    else cluster.worker.disconnect()`
  for (const [index, [source, result]] of (
    [
      ['process.exit(125)', 'failed with exit code 125'],
      ["require('missing')", 'failed with exit code 1'],
      ["process.kill(process.pid, 'SIGKILL')", 'failed by SIGKILL'],
      [forks, 'failed with exit code 5'],
      ['setTimeout(() => {}, 10)', 'ok'],
    ] as const
  ).entries()) {
    user.write('job.cjs', source)
    t.match((await user.run('start job')).stdout, /^run started/)
    await server.logged(/^run (finished|failed|was)/, index + 1)
    const health = result === 'ok' ? 'Waiting for the next run' : 'The last run failed'
    t.match(
      (await user.run('list')).stdout,
      new RegExp(` scheduled .* ${health} +${result} at \\d`),
    )
  }
  t.match(server.lines(/^run failed/)[0], /it ended with exit code 125$/)
  await user.run('ctl upgrade')
  t.match((await user.run('status')).stdout, /^last run +ok at /m, 'the new parent knows it')
  t.equal(server.lines(/^run started/).length, 5)
  await user.run('stop')
  await server.end(t)
})

test('schedule: a run starts from the current release, and a stop interrupts it', async (t) => {
  const user = new UserSession(t, { [file]: job(onLeapDays, { app: './current/job.cjs' }) })
  for (const version of ['a', 'b']) {
    mkdirSync(user.path(version))
    user.write(
      `${version}/job.cjs`,
      `process.on('SIGTERM', () => process.exit())\n${waitingJob(version)}`,
    )
  }
  symlinkSync('a', user.path('current'))
  const server = user.start('')
  await server.logged(/^next run at/)
  symlinkSync('b', user.path('next'))
  renameSync(user.path('next'), user.path('current'))
  await user.run('start job')
  await waitUntil(() => readRuns(user) === 'b(', 'a run of the new release')
  t.match((await user.run('start job')).stdout, /^already running/)

  user.write(file, job('off', { app: './current/job.cjs' }))
  t.match((await user.run('reload', 1)).stderr, /a reload cannot add or remove schedule/)
  user.write(file, job(onLeapDays, { app: './current/job.cjs' }))
  rmSync(user.path('b/job.cjs'))
  t.match((await user.run('reload', 1)).stderr, /job\.cjs does not exist/)
  await server.stop(t)
  t.equal(server.lines(/^run was interrupted/).length, 1)
})

test('schedule: the job runs once if the wall clock jumps past its scheduled time', async (t) => {
  // Node.js has no way to set the clock of one process, and its timers do not follow Date.
  const config = `const { now } = Date
    Date.now = () => now() + (require('node:fs').existsSync('jump') ? 3000 * 86400000 : 0)
    module.exports = ${JSON.stringify(job(onLeapDays))}`
  const user = new UserSession(t, { 'job.cjs': '', 'preforkd.config.cjs': config })
  const server = user.start('')
  await server.logged(/^next run at/)
  user.write('jump', '')
  await server.logged(/^run finished/)
  await server.stop(t)
  t.equal(server.lines(/^run (started|skipped)/).length, 1)
})

test('schedule: croner is loaded only by a server that has a schedule', async (t) => {
  const config = `module.exports = {
    app: './job.cjs',
    listen: 'off',
    autoRestart: 'off',
    onReady: () => console.log(Object.keys(require.cache).some((file) => file.includes('croner'))),
  }`
  const user = new UserSession(t, { 'job.cjs': '', 'preforkd.config.cjs': config })
  t.equal((await user.run('')).stdout, 'false\n')
  const server = user.start('--schedule @yearly')
  await waitUntil(() => server.stdout === 'true\n', 'the hook')
  await server.stop(t)
})

test('schedule: no warning if TZ in env is a name of the local time zone', async (t) => {
  const zones = [
    ['Asia/Kolkata', 'Asia/Calcutta'],
    ['Etc/UTC', 'UTC'],
  ]
  for (const [TZ, localZone] of zones) {
    const user = new UserSession(t, { 'job.cjs': '', [file]: job(onLeapDays, { env: { TZ } }) })
    const server = user.start('', { TZ: localZone })
    await server.logged(/^next run at /)
    t.strictSame(server.lines(/^the schedule follows the local time/), [])
    await server.stop(t)
  }
})

test('schedule: warns that TZ in env does not apply to it, unless timeZone is set', async (t) => {
  const env = { TZ: 'Asia/Tokyo' }
  const user = new UserSession(t, { 'job.cjs': '', [file]: job(onLeapDays, { env }) })
  const server = user.start('', { TZ: 'UTC' })
  await server.logged(/^next run at \d+-02-29T03:00:00/)
  user.write(file, job(onLeapDays, { env, timeZone: env.TZ }))
  await user.run('reload')
  await server.logged(/^next run at \d+-02-28T18:00:00/)
  t.equal(server.lines(/^the schedule follows the local time: .*Asia\/Tokyo/).length, 1)
  await user.run('stop')
  await server.end(t)
})
