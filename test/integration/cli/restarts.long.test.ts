/** Failed first starts (`retryStart`), and kids that are not replaced (`autoRestart`). */

import { readFileSync, rmSync } from 'node:fs'
import { type Test, test } from 'tap'
import { fetchBody } from '../../support/clients/http.js'
import { DeployDirectory } from '../../support/harness/deploy.js'
import { waitUntil } from '../../support/harness/processes.js'
import { CliRun } from '../../support/harness/run.js'

const recordRun = `import { appendFileSync, existsSync } from 'node:fs'
import { createServer } from 'node:http'
appendFileSync('runs', 'x')
`

/** An app that fails unless the file `database` exists. */
const needsDatabase = `if (!existsSync('database')) throw new Error('the database refuses')
createServer((request, response) => response.end('ok')).listen(0, '127.0.0.1')`

function runApp(t: Test, source: string, flags: readonly string[], hasDatabase = false) {
  const deploy = new DeployDirectory(t, recordRun + source)
  if (hasDatabase) deploy.write('', 'database')
  const run = new CliRun(t, ['--kids', '1', ...flags, deploy.handler], { cwd: deploy.directory })
  return { deploy, run, countRuns: () => readFileSync(deploy.path('runs')).length }
}

const retryFlags = ['--retry-start', 'on', '--retry-delay', '50ms']

test('failed start: an app with one kid is tried three times, and then the server exits with 3', async (t) => {
  const { run, countRuns } = runApp(t, needsDatabase, [])
  t.equal(await run.end(t), 3)
  t.equal(countRuns(), 3)
})

test('retryStart: logs each failure with its stack, and starts once the database is available', async (t) => {
  const { deploy, run } = runApp(t, needsDatabase, retryFlags)
  await run.logged(/^no kid can start: .*the database refuses.*; retrying in 50ms$/, 4)
  t.ok(run.lines(/^ +at .*handler\.mjs:4/).length >= 4, 'the stack')
  deploy.write('', 'database')
  await run.ready()
  t.match(await fetchBody(run), /ok$/)
  await run.stop(t)
})

test('retryStart: a stop during the pause exits with 0', async (t) => {
  const { run } = runApp(t, needsDatabase, ['--retry-start', 'on', '--retry-delay', '1h'])
  await run.logged(/retrying in 1h$/)
  await run.stop(t)
})

test('retryStart: a reload during the pause tries at once', async (t) => {
  const { deploy, run } = runApp(t, needsDatabase, ['--retry-start', 'on', '--retry-delay', '1h'])
  await run.logged(/retrying in 1h$/)
  deploy.write('', 'database')
  run.signal('SIGHUP')
  await run.ready()
  await run.stop(t)
})

test('retryStart: --check tries once, and exits with 3', async (t) => {
  const { run, countRuns } = runApp(t, needsDatabase, ['--check', ...retryFlags])
  t.equal(await run.end(t), 3)
  t.match(run.stderr, /preforkd: no kid can start: .*the database refuses/)
  t.equal(countRuns(), 1)
})

test('retryStart: does not apply to an upgrade, which fails while the old parent keeps serving', async (t) => {
  const { deploy, run } = runApp(t, needsDatabase, retryFlags, true)
  await run.ready()
  rmSync(deploy.path('database'))
  run.signal('SIGUSR2')
  await run.logged(/^upgrade failed: .*the database refuses/)
  t.same(run.lines(/retrying/), [])
  t.match(await fetchBody(run), /ok$/)
  await run.stop(t)
})

const jobs: readonly (readonly [title: string, source: string, exitCode: number])[] = [
  ['runs to its end', '', 0],
  ['calls process.exit(0) while it loads', 'process.exit(0)', 0],
  ['finishes after it is up', 'setTimeout(() => {}, 300)', 0],
  ['throws while it loads', "throw new Error('no table')", 125],
  ['fails after it is up', 'setTimeout(() => process.exit(7), 300)', 125],
]
for (const [title, source, exitCode] of jobs) {
  test(`autoRestart off: a job that ${title} runs once, and exits with ${exitCode}`, async (t) => {
    const { run, countRuns } = runApp(t, source, ['--listen', 'off', '--auto-restart', 'off'])
    t.equal(await run.end(t), exitCode, run.stderr)
    t.equal(countRuns(), 1)
  })
}

test('autoRestart off: a server is reloaded as usual, and stops when its kid crashes', async (t) => {
  const { run, countRuns } = runApp(t, needsDatabase, ['--auto-restart', 'off'], true)
  await run.ready()
  const [oldKid] = run.kids
  run.signal('SIGHUP')
  await run.logged(/^reloaded: /)
  await waitUntil(() => !run.kids.includes(oldKid as number), 'the old kid to exit')
  process.kill(run.kids[0] as number, 'SIGKILL')
  t.equal(await run.end(t), 125)
  t.match(run.stderr, /preforkd: a kid has failed, and autoRestart is off/)
  t.equal(countRuns(), 2)
})
