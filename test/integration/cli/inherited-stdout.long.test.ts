/** `kidOutput: 'inherit'`: which kids get the parent's stdout, and what a slow reader does to them. */

import { constants, readFileSync, readlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type Test, test } from 'tap'
import { shortTempDirectory } from '../../support/harness/addresses.js'
import { isAlive, waitForNewParent, waitUntil } from '../../support/harness/processes.js'
import { CliRun } from '../../support/harness/run.js'
import { cliPath, TestProcess } from '../../support/harness/test-process.js'
import { noTerminal, preforkdCommand, Terminal } from './pseudo-terminal.js'

/** Together far more than a pipe or a socket holds. */
const lineCount = 20
const line = `${'x'.repeat(50_000)}\n`

/** Prints a line for each request, and responds with its pid. */
const listener = (stream = 'stdout') => `(request, response) => {
  process.${stream}.write('x'.repeat(50_000) + '\\n')
  response.end(String(process.pid))
}`
const app = (stream?: string) =>
  `require('node:http').createServer(${listener(stream)}).listen(0, '127.0.0.1')`
const clusterApp = (settings: object, stream?: string) => `
  const cluster = require('node:cluster')
  if (cluster.isWorker) ${app(stream)}
  else {
    cluster.setupPrimary(${JSON.stringify(settings)})
    cluster.fork()
  }`

const inherit = ['--kids', '1', '--kid-output', 'inherit']
const notice = /^the option kidOutput has no effect/

function createProject(t: Test, source: string): string {
  const cwd = shortTempDirectory(t)
  writeFileSync(join(cwd, 'app.cjs'), source)
  return cwd
}

async function start(t: Test, source: string, args = ['app.cjs']): Promise<CliRun> {
  const run = new CliRun(t, [...inherit, ...args], { cwd: createProject(t, source) })
  await run.ready()
  return run
}

/** Returns the pid of the kid that has responded. */
async function request(run: TestProcess): Promise<number> {
  const { addresses } = await run.ready()
  const init = { headers: { connection: 'close' }, signal: AbortSignal.timeout(25_000) }
  return Number(await (await fetch(`http://${addresses[0]}/`, init)).text())
}

const stdoutOf = (pid: number) => readlinkSync(`/proc/${pid}/fd/1`)

function isStdoutNonBlocking(pid: number): boolean {
  const [, flags = ''] =
    /^flags:\s+(\d+)/m.exec(readFileSync(`/proc/${pid}/fdinfo/1`, 'utf8')) ?? []
  return (Number.parseInt(flags, 8) & constants.O_NONBLOCK) !== 0
}

/** Stalls the reader, and fills the buffer of the only kid. Returns its pid. */
async function fillBuffer(t: Test, run: CliRun): Promise<number> {
  run.process.stdout?.pause()
  const pids = new Set<number>()
  for (let count = 0; count < lineCount; count++) pids.add(await request(run))
  t.equal(pids.size, 1, 'one kid has served all requests')
  return [...pids][0] as number
}

const handlerArgs = ['--listen', '127.0.0.1:0', '--protocol', 'http', '--handler', 'app.cjs']

for (const [name, source, args] of [
  ['an app', app()],
  ['a handler', `module.exports = ${listener()}`, handlerArgs],
  ['a cluster worker', clusterApp({})],
  ['a worker whose stderr is stdout', clusterApp({ stdio: [0, 1, 1, 'ipc'] }, 'stderr')],
] as [string, string, string[]?][]) {
  test(`kidOutput inherit: ${name} keeps serving while the reader stalls, and loses no line`, async (t) => {
    const run = await start(t, source, args)
    t.equal(stdoutOf(await fillBuffer(t, run)), stdoutOf(run.pid))
    run.process.stdout?.resume()
    await waitUntil(() => run.stdout.length >= lineCount * line.length, 'all lines')
    await run.stop(t)
    t.ok(run.stdout === line.repeat(lineCount))
    t.strictSame(run.lines(notice), [])
  })
}

for (const ending of ['', 'process.stdout.end()'])
  test(`kidOutput inherit: the exit of a kid waits for a reader that lags${ending && `, after ${ending}`}`, async (t) => {
    const source = `module.exports = ${listener()}
    module.exports.teardown = () => {
      ${ending}
      console.error('teardown')
    }`
    const run = await start(t, source, handlerArgs)
    await fillBuffer(t, run)
    run.signal('SIGTERM')
    await run.waitForOutput('teardown\n')
    run.process.stdout?.resume()
    t.equal(await run.end(t), 0)
    t.equal(run.stdout.length, lineCount * line.length)
  })

for (const [stream, source] of [
  ['stdout', app()],
  ['stderr', clusterApp({ stdio: [0, 1, 1, 'ipc'] }, 'stderr')],
])
  test(`kidOutput inherit: process.${stream}.end() ends only that kid's output`, async (t) => {
    const ending = `
      if (${stream === 'stdout'} || cluster.isWorker)
        process.on('SIGTERM', () => process.${stream}.end(() => process.exit()))`
    const run = await start(t, source + ending)
    t.match(stdoutOf(run.pid), /^socket:/)
    const oldPid = await request(run)
    run.signal('SIGHUP')
    await waitUntil(() => !isAlive(oldPid), 'the old kid to exit')
    await request(run)
    await waitUntil(() => run.stdout === line.repeat(2), "the new kid's line")
    await run.stop(t)
  })

test('kidOutput inherit: a reader that never returns does not get a draining kid killed', async (t) => {
  const run = await start(t, app(), ['--stop-timeout', '5s', 'app.cjs'])
  await fillBuffer(t, run)
  run.signal('SIGTERM')
  await waitUntil(() => run.exit !== undefined, 'the exit')
  t.equal(await run.end(t), 0)
  t.strictSame(run.lines(/kill/), [])
})

test('kidOutput inherit: stdout stays non-blocking after a fork, a reload and an upgrade', async (t) => {
  // It never uses process.stdout, which would set the flag too.
  const source = `
    const cluster = require('node:cluster')
    if (cluster.isPrimary) {
      cluster.fork()
      console.error(require('node:fs').readFileSync('/proc/self/fdinfo/1', 'utf8'))
    } else ${app('stderr')}`
  const run = await start(t, source, ['--upgrade', 'on', 'app.cjs'])
  const flagsAfterFork = Number.parseInt(/^flags:\s+(\d+)/m.exec(run.stderr)?.[1] ?? '', 8)
  t.ok(flagsAfterFork & constants.O_NONBLOCK, 'after the fork')
  run.signal('SIGHUP')
  await run.logged(/^reloaded:/)
  t.ok(isStdoutNonBlocking(run.pid), 'after the reload')
  run.signal('SIGUSR2')
  const parent = await waitForNewParent(run.pid)
  await waitUntil(() => !isAlive(run.pid), 'the old parent to exit')
  await waitUntil(() => isStdoutNonBlocking(parent), 'O_NONBLOCK after the upgrade')
  t.equal(stdoutOf(await request(run)), stdoutOf(parent))
  process.kill(parent, 'SIGTERM')
  await run.end(t)
})

test("kidOutput inherit: an app's child process keeps a blocking stdout, as under node", async (t) => {
  // The child outlasts a tick of the parent.
  const source = `require('node:http').createServer((_, response) => {
    const script = 'sleep 1.5; grep flags /proc/self/fdinfo/1'
    require('node:child_process').spawn('sh', ['-c', script], { stdio: 'inherit' })
    response.end(String(process.pid))
  }).listen(0, '127.0.0.1')`
  const run = await start(t, source)
  await request(run)
  await run.waitForOutput('flags')
  t.equal(Number.parseInt(/\d+/.exec(run.stdout)?.[0] ?? '4000', 8) & constants.O_NONBLOCK, 0)
  await run.stop(t)
})

test('kidOutput inherit: a reload turns it on and off, and stderr is passed through', async (t) => {
  const cwd = createProject(t, `console.error('loaded'); ${app()}`)
  const configure = (kidOutput: string) =>
    writeFileSync(join(cwd, 'options.json'), JSON.stringify({ app: 'app.cjs', kids: 1, kidOutput }))
  configure('log')
  const run = new CliRun(t, ['--config', 'options.json'], { cwd })
  await run.ready()
  t.notOk(isStdoutNonBlocking(run.pid), 'stdout is left alone by default')
  for (const [index, kidOutput] of ['inherit', 'log'].entries()) {
    configure(kidOutput)
    run.signal('SIGHUP')
    await run.logged(/^reloaded:/, index + 1)
    if (kidOutput === 'inherit') t.ok(isStdoutNonBlocking(run.pid), 'before any output')
    t.equal(stdoutOf(await request(run)) === stdoutOf(run.pid), kidOutput === 'inherit', kidOutput)
  }
  await run.stop(t)
  t.ok(run.stdout === line)
  t.equal(run.stderr.match(/^loaded$/gm)?.length, 1)
})

for (const [reason, args, skip] of [
  ['the kids run a command', ['--server', 'echo hello; sleep 60'], false],
  [
    'the kids run as another user',
    ['--user', 'nobody', '--server', 'echo hello; sleep 60'],
    process.getuid?.() !== 0 && 'needs root',
  ],
] as const) {
  test(`kidOutput inherit: acts as raw, with one warning, if ${reason}`, { skip }, async (t) => {
    const run = new CliRun(t, [...inherit, '--listen', '127.0.0.1:0', ...args], { cwd: '/' })
    await run.ready()
    t.not(stdoutOf(run.kids[0] as number), stdoutOf(run.pid))
    run.signal('SIGHUP')
    await run.waitForOutput('hello\n', 2)
    t.match(run.lines(notice), [reason])
    t.equal(run.lines(notice).length, 1)
    t.equal(run.stdout, 'hello\nhello\n')
  })
}

const jobArgs = [...inherit, '--listen', 'off', '--auto-restart', 'off']

for (const [ending, destination, reason] of [
  ['>out 2>err', 'out', undefined],
  ['--log-file - >out', 'out', undefined],
  ['--log-file out', 'out', 'the log goes to a file'],
  ['>&- 2>out', undefined, 'stdout is not a file, a pipe or a socket'],
] as const) {
  test(`kidOutput inherit: a job with ${ending} ${reason ? 'acts as with raw' : 'inherits stdout'}`, async (t) => {
    const cwd = createProject(t, "console.log('a file:', require('node:fs').fstatSync(1).isFile())")
    const command = [process.execPath, cliPath, ...jobArgs]
    const run = new TestProcess(['sh', '-c', `exec "$0" "$@" ${ending} app.cjs`, ...command], {
      cwd,
    })
    t.equal(await run.ended, 0)
    const text = readFileSync(join(cwd, 'out'), 'utf8')
    t.equal(text.split('\n').includes(`a file: ${reason === undefined}`), destination !== undefined)
    t.equal(/kidOutput has no effect.* because ([^"]+)/.exec(text)?.[1], reason)
  })
}

test('kidOutput inherit: kids never get a terminal, and that causes no warning', {
  skip: noTerminal,
}, async (t) => {
  const job = "console.log('on a terminal: ' + require('node:tty').isatty(1))"
  const terminal = new Terminal(
    t,
    `${preforkdCommand} ${jobArgs.join(' ')} app.cjs`,
    createProject(t, job),
  )
  t.equal(await terminal.ended, 0)
  t.match(terminal.shown, /^on a terminal: false/m)
  t.notMatch(terminal.shown, 'kidOutput')
})
