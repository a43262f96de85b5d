/**
 * A server without clients (`listen: 'off'`), whose program processes a job queue. The queue is a
 * directory here.
 */

import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { test } from 'tap'
import { DeployDirectory } from '../../support/harness/deploy.js'
import { isAlive, waitUntil } from '../../support/harness/processes.js'
import { assertCheckFails, CliRun, runForStdout } from '../../support/harness/run.js'

/** A job worker that must be the only instance. On SIGTERM it finishes its current job. */
const workerSource = `import { appendFileSync, readdirSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { setTimeout as pass } from 'node:timers/promises'

writeFileSync('lock', '', { flag: 'wx' })
process.on('exit', () => rmSync('lock'))
let ends = false
process.on('SIGTERM', () => {
  ends = true
})
async function work() {
  while (!ends) {
    const [job] = readdirSync('queue')
    if (job !== undefined) {
      renameSync('queue/' + job, 'at-work')
      await pass(40)
      appendFileSync('done', job + '\\n')
    } else await pass(5)
  }
  process.exit()
}
void work()
`

const recordRunSource = `import { appendFileSync } from 'node:fs'
appendFileSync('done', 'ran\\n')`

/** Creates a queue directory with `count` jobs. */
function createJobs(deploy: DeployDirectory, count: number): readonly string[] {
  mkdirSync(deploy.path('queue'))
  const jobs = Array.from({ length: count }, (_, i) => `${1_000 + i}`)
  for (const job of jobs) writeFileSync(deploy.path(`queue/${job}`), '')
  return jobs
}

function finishedJobs(deploy: DeployDirectory): string[] {
  const path = deploy.path('done')
  return existsSync(path) ? readFileSync(path, 'utf8').trim().split('\n') : []
}

test('listen off: each job is done exactly once across reloads, recycling and an upgrade', async (t) => {
  const deploy = new DeployDirectory(t, workerSource)
  const jobs = createJobs(deploy, 100)
  const run = new CliRun(t, ['--listen', 'off', deploy.handler], { cwd: deploy.directory })
  await run.logged(/^ready: 1 kid without clients/)
  const parent = run.pid
  for (let reloadCount = 1; reloadCount <= 5; reloadCount++) {
    process.kill(parent, 'SIGHUP')
    await run.logged(/^reloaded: /, reloadCount)
  }
  const [kid = 0] = run.kids
  process.kill(kid, 'SIGTERM')
  await waitUntil(() => !isAlive(kid), 'the kid to end')
  process.kill(parent, 'SIGUSR2')
  await waitUntil(() => run.lines(/^ready: /).length === 2, 'the new parent')
  await waitUntil(() => !isAlive(parent), 'the old parent to end')
  await waitUntil(() => finishedJobs(deploy).length >= jobs.length, 'all jobs to be done')
  t.same(finishedJobs(deploy), jobs)
  t.same(run.lines(/EEXIST/), [], 'no two workers ran at once')
  const newParent = Number(/pid (\d+)/.exec(run.lines(/^ready/)[1] ?? '')?.[1])
  process.kill(newParent, 'SIGTERM')
  await run.end(t)
  t.notOk(existsSync(deploy.path('lock')))
})

test('listen off: --check does not run the app', async (t) => {
  const deploy = new DeployDirectory(t, workerSource)
  createJobs(deploy, 1)
  const checkArgs = ['--check', '--listen', 'off', deploy.handler]
  t.equal(await runForStdout(t, checkArgs, { cwd: deploy.directory }), 'configuration is valid\n')
  t.same(finishedJobs(deploy), [])
})

for (const [when, work] of [
  ['after its work', 'setTimeout(() => {}, 1_500)'],
  ['because its broker is down', "connect('no-broker.sock').on('error', () => {})"],
]) {
  test(`listen off: a worker whose event loop is empty ${when} exits and is replaced`, async (t) => {
    const deploy = new DeployDirectory(
      t,
      `import { connect } from 'node:net'\n${recordRunSource}\n${work}`,
    )
    const run = new CliRun(t, ['--listen', 'off', deploy.handler], { cwd: deploy.directory })
    await waitUntil(() => finishedJobs(deploy).length >= 2, 'the worker to run again')
    t.same(run.lines(/has run to its end/), [])
    await run.logged(/^kid 1 has exited with code 0.*'always'.*'off'/)
    await run.stop(t)
  })
}

test('listen off: a script that finishes while loading runs once per generation', async (t) => {
  const deploy = new DeployDirectory(
    t,
    `await new Promise((resolve) => setTimeout(resolve, 200))\n${recordRunSource}`,
  )
  const run = new CliRun(t, ['--listen', 'off', deploy.handler], { cwd: deploy.directory })
  await run.logged(/^the app has run to its end/)
  run.signal('SIGHUP')
  await run.logged(/^the app has run to its end/, 2)
  await run.stop(t)
  t.same(finishedJobs(deploy), ['ran', 'ran'])
})

test('listen off: --check finds missing files and directories', async (t) => {
  const deploy = new DeployDirectory(t, recordRunSource)
  const missing = deploy.path('missing')
  deploy.write(JSON.stringify({ envFile: 'missing' }), 'env.json')
  const cases: readonly (readonly [flags: string[], exitCode: number, message: RegExp])[] = [
    [[`${missing}.js`], 3, /missing\.js does not exist/],
    [['--chdir', missing, deploy.handler], 3, /^chdir .*missing is not a directory/],
    [['--log-file', `${missing}/log`, deploy.handler], 2, /its directory does not exist/],
    [['--config', deploy.path('env.json'), deploy.handler], 2, /^envFile .*missing does not exist/],
  ]
  for (const [flags, exitCode, message] of cases) {
    await assertCheckFails(t, ['--listen', 'off', ...flags], exitCode, message)
  }
})

test('listen off: an app that calls listen() anyway causes one warning', async (t) => {
  const deploy = new DeployDirectory(
    t,
    `import { createServer } from 'node:net'
    for (const name of ['a.sock', 'b.sock']) createServer().listen(name)`,
  )
  const run = new CliRun(t, ['--listen', 'off', deploy.handler], { cwd: deploy.directory })
  await run.ready()
  await run.stop(t)
  const warnings = run.log.filter(({ msg }) => msg.includes("although listen is 'off'"))
  t.match(warnings, [{ level: 40, msg: /^the app listens on .*a\.sock/ }])
  t.equal(warnings.length, 1)
})
