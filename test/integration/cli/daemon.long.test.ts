/** `preforkd --daemon`, and `preforkd logs` on real servers. */

import {
  closeSync,
  existsSync,
  openSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  statSync,
} from 'node:fs'
import { join } from 'node:path'
import { test } from 'tap'
import { openFilesOf, readOrEmpty } from '../../../src/system/processes/proc.js'
import { isAlive, signal, waitUntil } from '../../support/harness/processes.js'
import { useRealTimeScale } from '../../support/harness/time-scale.js'
import { Account, appSource, pidIn } from './account.js'

const oneKid = ['--kids', '1']

/** Sends a request to the address in the line that `--daemon` prints. */
async function fetchFrom(summary: string): Promise<string> {
  const url = `http://${/on (\S+),/.exec(summary)?.[1]}`
  return (await fetch(url, { headers: { connection: 'close' } })).text()
}

test('--daemon: the server detaches, and survives a reload and an upgrade', async (t) => {
  const account = new Account(t, { 'server.js': appSource })
  const summary = await account.output(['start', '-d', ...oneKid, 'server.js', '-d'])
  t.match(summary, /^ready on 127\.0\.0\.1:\d+, pid \d+, log \S+\/logs\/shop-\w{8}\.log\n$/)
  const [pid, logPath] = [pidIn(summary), summary.trim().split(' ').at(-1)]
  const session = readFileSync(`/proc/${pid}/stat`, 'utf8').split(') ')[1]?.split(' ')[3]
  t.equal(Number(session), pid, 'it leads its own session')
  t.equal(statSync(account.logDirectory).mode & 0o077, 0, 'the logs are private')
  t.equal(await fetchFrom(summary), 'ok')
  const follower = account.start(['logs', '-f'])
  await follower.waitForOutput('kid 1 | args -d marker undefined')
  await account.output(['reload'])
  await account.output(['ctl', 'upgrade'])
  await waitUntil(() => !isAlive(pid), 'the old parent to exit')
  await follower.waitForOutput(' ready: 1 kid', 2)
  await follower.waitForOutput('the new parent is up')
  const newPid = Number(/the new parent is up, pid (\d+)/.exec(follower.stdout)?.[1])
  t.strictSame(
    [0, 1, 2].map((fd) => readlinkSync(`/proc/${newPid}/fd/${fd}`)),
    ['/dev/null', logPath, logPath],
    'the new parent is the server, and has not started another daemon',
  )
  await follower.waitForOutput('args -d marker undefined', 3)
  await account.output(['stop'])
  await follower.signalAndWait('SIGINT')
  await account.waitUntilEmpty()
  t.match(await account.output(['logs', '-n', '1']), /^[\d-]{10} [\d:]{8} info {2}stopped\n$/)
  const unit = await account.output(['startup'])
  t.match(unit, /^ExecStart=.*main\.js --kids 1 server\.js -d$/m, 'startup repeats the command')
})

test('startup command: uses the configuration file once a --no-config server has stopped', async (t) => {
  const config = JSON.stringify({ app: 'server.js' })
  const account = new Account(t, { 'server.js': appSource, 'preforkd.config.json': config })
  await account.output(['-d', '--no-config', '--name', 'side', ...oneKid, 'server.js'])
  t.match(await account.output(['startup']), /^ExecStart=.*main\.js --no-config --name side /m)
  await account.output(['stop', 'side'])
  await account.waitUntilEmpty()
  t.match(await account.output(['startup']), /^ExecStart=.*main\.js$/m)
})

test('--daemon: a failed start prints the error, and has the usual exit code', async (t) => {
  const account = new Account(t, { 'bad.js': "throw new Error('boom')", 'server.js': appSource })
  const crashed = await account.run(['-d', ...oneKid, 'bad.js'])
  t.match(crashed, { exit: 3, stderr: /bad\.js:1:7\)\n.*preforkd: no kid can start: .*boom/s })
  t.match(await account.output(['logs']), /error no kid can start: .*boom/)
  const invalid = await account.run(['-d', '--slots', 'x', 'server.js'])
  t.match(invalid, { exit: 2, stderr: /^preforkd: --slots must be .*\n$/ })
  const env = { XDG_STATE_HOME: join(account.project, 'server.js') }
  const homeless = await account.run(['-d', 'server.js'], { env })
  t.match(homeless, { exit: 2, stderr: /cannot create .* \(ENOTDIR\): set XDG_STATE_HOME/ })
  await account.waitUntilEmpty()
})

test('--daemon: with retryStart, prints the first failure and exits while the server keeps retrying', async (t) => {
  const account = new Account(t, { 'server.js': "throw new Error('no database')" })
  const run = await account.run(['-d', '--retry-start', 'on', ...oneKid, 'server.js'])
  t.match(run, { exit: 3, stderr: /no kid can start: .*no database.*\n.*retries continue/ })
  account.write('server.js', appSource)
  await waitUntil(() => account.readLog('shop').includes('"ready: '), 'a later try to succeed')
  await account.output(['stop'])
  await account.waitUntilEmpty()
})

test('--daemon: prints what a slow start waits for, and SIGINT aborts the start', async (t) => {
  useRealTimeScale(t)
  const account = new Account(t, { 'job.js': 'setInterval(() => {}, 1000)' })
  const run = account.start(['-d', ...oneKid, 'job.js'], { timeoutMs: 60_000 })
  await run.waitForOutput("listen: 'off'")
  t.equal(await run.signalAndWait('SIGINT'), 1)
  t.match(run.stderr, /the start was interrupted/)
  await account.waitUntilEmpty()
})

test('--daemon: fails if another command stops a server before it is up, but not if a job finishes', async (t) => {
  const job = { name: 'job', app: 'job.js', listen: 'off', autoRestart: 'off' }
  const slow = { name: 'slow', app: 'slow.js' }
  for (const config of [slow, [job, slow]]) {
    const account = new Account(t, {
      'job.js': 'process.exit()',
      'slow.js': "require('node:fs').writeFileSync('began', ''); setInterval(() => {}, 1000)",
      'preforkd.config.json': JSON.stringify(config),
    })
    const run = account.start(['-d'])
    await waitUntil(() => existsSync(account.path('began')), 'the start to begin')
    await account.output(['stop', 'slow'])
    t.equal(await run.ended, 1)
    t.strictSame(run.stderr.match(/.*before it was up/g), [
      'preforkd: slow: the server was stopped before it was up',
    ])
    await account.waitUntilEmpty()
    account.write('preforkd.config.json', job)
    await account.output(['-d'])
    await account.waitUntilEmpty()
  }
})

test('--daemon: a crash of the parent reaches the log, also after a rotation', async (t) => {
  const account = new Account(t, {
    'server.js': `
      require('node:http').createServer((_, response) => {
        for (let i = 0; i < 15; i++) console.log('x'.repeat(100_000))
        console.log('last line')
        response.end()
      }).listen(0, '127.0.0.1')`,
    'preforkd.config.mjs': `
      process.on('SIGURG', () => { throw new Error('parent crash') })
      export default { name: 'api', app: 'server.js', kids: 1, logFile: 'a.log', logMaxSize: '1MB' }`,
  })
  const summary = await account.output(['--daemon'])
  const pid = pidIn(summary)
  await fetchFrom(summary)
  const logPath = join(account.project, 'a.log')
  const hasLastLine = (suffix: string) => readOrEmpty(`${logPath}${suffix}`).includes('last line')
  await waitUntil(() => ['', '.1', '.2'].some(hasLastLine), 'the output of the app')
  // A rotation needs a write after the large ones, which a reopen provides.
  await account.output(['ctl', 'reopen'])
  await waitUntil(() => existsSync(`${logPath}.1`) && existsSync(logPath), 'a rotation')
  await waitUntil(() => readlinkSync(`/proc/${pid}/fd/2`) === logPath, 'stderr to follow')
  await signal(pid, 'SIGURG')
  await account.waitUntilEmpty()
  t.notOk(existsSync(account.logDirectory), 'logFile replaces the default log')
  const text = await account.output(['logs', 'api', '--level', 'error'], { cwd: '/' })
  t.match(text, /^Error: parent crash\n {4}at process\.<anonymous> /m)
  t.notMatch(text, 'last line')
})

test('--daemon: a server list has one log per server, and reports a server that fails', async (t) => {
  const servers = (names: string[]) =>
    JSON.stringify(names.map((name) => ({ name, app: `${name}.js`, kids: 1 })))
  const account = new Account(t, {
    'api.js': appSource,
    'web.js': appSource,
    'bad.js': "throw new Error('boom')",
    'preforkd.config.json': servers(['api', 'web']),
  })
  const summary = await account.output(['-d'])
  t.match(summary.trim().split('\n').sort(), [/^api: ready on /, /^web: ready on /])
  const labels = readdirSync(account.logDirectory).map((name) => name.split('-', 1)[0])
  t.strictSame(labels.sort(), ['api', 'supervisor', 'web'])
  t.match(await account.run(['-d']), { exit: 0, stderr: /already running/ })
  await signal(pidIn(/^api: .*/m.exec(summary)?.[0] ?? ''), 'SIGKILL')
  await waitUntil(() => account.readLog('api').split('"ready: ').length === 3, 'a restart')
  await account.output(['stop'])
  await account.waitUntilEmpty()
  const apiLog = await account.output(['logs', 'api'])
  t.match(apiLog, /ready: .*error api has ended by SIGKILL.*ready: /s)
  t.notMatch(apiLog, /web/)
  const allLogs = await account.output(['logs'])
  for (const line of [/ api +ready: /, / web +ready: /, / preforkd up: /]) t.match(allLogs, line)

  account.write('preforkd.config.json', servers(['api', 'bad']))
  const partial = await account.run(['-d'])
  t.match(partial, { exit: 3, stdout: /^api: ready/, stderr: /boom.*bad is not up; retries/s })
  await account.output(['stop'])
  await account.waitUntilEmpty()
})

test('logs command: for a server that logs to a pipe, explains where to find the log', async (t) => {
  const account = new Account(t, { 'server.js': appSource })
  const server = account.start([...oneKid, 'server.js'])
  await server.ready()
  t.match(await account.run(['logs']), {
    exit: 1,
    stderr: new RegExp(`standard error of pid ${server.pid}: ask the program that started it`),
  })
  await server.stop(t)
  t.notOk(existsSync(join(account.home, '.local')), 'such a server writes no state')
  t.match(await account.run(['logs']), { exit: 3, stderr: /no server is running or has left/ })
})

test('--daemon: the server keeps only the descriptors that its arguments name', async (t) => {
  const account = new Account(t, { 'server.js': appSource, 'deploy.lock': '', vars: 'A=1' })
  const [lockPath, varsPath] = ['deploy.lock', 'vars'].map((name) => join(account.project, name))
  const inherits = { 200: openSync(`${lockPath}`, 'r'), 63: openSync(`${varsPath}`, 'r') }
  t.teardown(() => Object.values(inherits).forEach(closeSync))
  const args = ['--daemon', ...oneKid, '--env-file', '/dev/fd/63', 'server.js']
  const files = openFilesOf(pidIn(await account.output(args, { inherits }))).map(([, path]) => path)
  t.strictSame(
    files.filter((path) => path.startsWith(account.project)),
    [varsPath],
  )
  await account.output(['stop'])
  await account.waitUntilEmpty()
})
