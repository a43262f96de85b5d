/** Workers and lists that come back after a failure, and what their owner learns of it. */

import { existsSync, mkdirSync, readFileSync } from 'node:fs'
import { createServer } from 'node:net'
import { type Test, test } from 'tap'
import { DeployDirectory } from '../../support/harness/deploy.js'
import { waitUntil } from '../../support/harness/processes.js'
import { assertCliFails, CliRun } from '../../support/harness/run.js'

/** Starts an app without clients. In `source`, `run` is the number of its run, from 1. */
function startJob(t: Test, source: string, ...flags: string[]) {
  const deploy = new DeployDirectory(
    t,
    `import fs from 'node:fs'
import net from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
fs.appendFileSync('runs', 'x')
const run = fs.statSync('runs').size
${source}`,
  )
  deploy.write('', 'runs')
  const database = createServer((socket) => socket.end()).listen(deploy.path('db.sock'))
  t.teardown(() => void database.close())
  const args = ['--listen', 'off', ...flags, deploy.handler]
  const cli = new CliRun(t, args, { cwd: deploy.directory })
  return { cli, deploy, countRuns: () => readFileSync(deploy.path('runs')).length }
}

const workers = {
  'sets a failing exit code': 'process.exitCode = 1',
  'fails to connect after it has loaded':
    "setTimeout(() => new net.Socket().on('error', () => {}).connect('no.sock'), 20)",
  'ends at once, but has run before': `if (run === 1) {
  const start = performance.nodeTiming.idleTime
  // One stall of the machine can use up that time before the kid's own timer has run.
  let ticks = 0
  setInterval(() => performance.nodeTiming.idleTime - start > 2_500 && ++ticks > 3 && process.exit(1), 300)
}`,
}

const scripts: Record<string, readonly [source: string, runs: number]> = {
  'fails and then succeeds': ['if (run === 1) process.exitCode = 1', 2],
  'connects to a fallback': [
    `const use = (path) => new Promise((resolve, reject) => new net.Socket().on('error', reject).on('close', resolve).connect(path).resume())
await use('no.sock').catch(() => use('db.sock'))`,
    1,
  ],
  'lingers after its failure': ['if (run === 1) { process.exitCode = 1; sleep(2_000) }', 2],
  'awaits its work for more than 10 s': ['await sleep(11_000)', 1],
}

const endingWorkers = {
  'reaches the end of its loop': "for await (const _ of net.connect('db.sock'));",
  'exits while it loads': 'process.exit(0)',
}

const alwaysFlags = '--auto-restart always --retry-start on --restart-delay 2s'.split(' ')

/** It ends only when it is up, because an earlier exit can count as a failed start. */
async function checkForkingWorker(t: Test): Promise<void> {
  const source = `import cluster from 'node:cluster'
if (cluster.isPrimary) cluster.fork()
else setInterval(() => fs.existsSync('end-' + run) && process.exit(), 50)`
  const { cli, deploy } = startJob(t, source, ...alwaysFlags, '--log-level', 'debug')
  for (const primary of [1, 3]) {
    await cli.logged(new RegExp(`^kid ${primary} is up`))
    deploy.write('', `end-${primary + 1}`)
    await cli.logged(new RegExp(`^kid ${primary} is replaced in 2 s`))
  }
  await cli.stop(t)
  t.strictSame(cli.lines(/autoRestart|ended/), [], 'with always, a worker that forks')
}

async function checkSlowFailure(t: Test): Promise<void> {
  const { cli, countRuns } = startJob(
    t,
    `if (run === 2) await sleep(10_000).then(() => Promise.reject(new Error('ETIMEDOUT')))
setInterval(() => {}, 1_000)`,
  )
  await cli.logged(/^ready: /)
  cli.signal('SIGHUP')
  await cli.logged(/^reload failed.*ETIMEDOUT/)
  await waitUntil(() => countRuns() === 3, 'the worker to run again after its failed reload')
  await cli.stop(t)
}

test('listen off: workers come back, and scripts succeed once', async (t) => {
  const workerChecks = Object.entries(workers).map(async ([title, source]) => {
    const { cli, countRuns } = startJob(t, source)
    await waitUntil(() => countRuns() >= 3, `the third run of a worker that ${title}`)
    await cli.stop(t)
  })
  const scriptChecks = Object.entries(scripts).map(async ([title, [source, runs]]) => {
    const { cli, countRuns } = startJob(t, source)
    await cli.logged(/^the app has run to its end.*'always'.*'off'/)
    await cli.stop(t)
    t.equal(countRuns(), runs, `a script that ${title}`)
  })
  const loopChecks = [[], ['--wait-ready', 'on']].map(async (flags) => {
    const { cli } = startJob(t, "process.send('ready')\nfor (;;) await sleep(500)", ...flags)
    await cli.logged(/^ready: /)
    await cli.stop(t)
  })
  const alwaysChecks = Object.entries(endingWorkers).map(async ([title, source]) => {
    const { cli } = startJob(t, source, ...alwaysFlags)
    await cli.logged(/^kid \d+ is replaced in 2 s/, 2)
    await cli.stop(t)
    t.strictSame(cli.lines(/autoRestart|ended/), [], `with always, a worker that ${title}`)
  })
  await Promise.all([
    ...workerChecks,
    ...scriptChecks,
    ...loopChecks,
    ...alwaysChecks,
    checkForkingWorker(t),
    checkSlowFailure(t),
  ])
})

test("onCrash: gets the app's error, and the parent waits for it, but not for ever", async (t) => {
  const deploy = new DeployDirectory(
    t,
    `import net from 'node:net'
net.createServer(() => net.connect('db.sock')).listen(0)`,
  )
  deploy.write(
    `import { setTimeout as sleep } from 'node:timers/promises'
export default {
  app: './handler.mjs', listen: '127.0.0.1:0', kids: 1, autoRestart: 'off',
  onCrash: (crash) => sleep(1_000).then(() => console.log(JSON.stringify(crash))),
  onStop: () => new Promise(() => {}),
}`,
    'preforkd.config.mjs',
  )
  const cli = new CliRun(t, [], { cwd: deploy.directory })
  await cli.ready()
  await cli.exchange()
  t.equal(await cli.end(t), 125)
  t.has(JSON.parse(cli.stdout), {
    kid: 1,
    ending: 'crashed',
    how: 'with exit code 1',
    error: 'Error: connect ENOENT db.sock',
    lost: 1,
  })
})

test('failed start: quotes the error that the app has printed, and --daemon names --retry-start', async (t) => {
  const { handler, directory } = new DeployDirectory(t, "console.error(new Error('no database'))")
  const options = { env: { XDG_STATE_HOME: directory } }
  const cli = await assertCliFails(t, ['--daemon', handler], 3, /add --retry-start$/, options)
  t.match(cli.stderr, 'exited without calling listen(); it last printed: Error: no database')
})

test('list: a server starts once the disk with its files is mounted', async (t) => {
  const deploy = new DeployDirectory(t)
  const server = { name: 'shop', handler: deploy.handler, listen: '127.0.0.1:0', kids: 1 }
  deploy.write(JSON.stringify([{ ...server, logFile: 'disk/log' }]), 'list.json')
  const cli = new CliRun(t, ['--config', 'list.json'], { cwd: deploy.directory })
  await cli.logged(/^shop has ended by exit code 2: restarting it/)
  mkdirSync(deploy.path('disk'))
  const log = deploy.path('disk/log')
  await waitUntil(() => existsSync(log) && readFileSync(log, 'utf8').includes('ready: '), 'shop')
  await cli.stop(t)
})
