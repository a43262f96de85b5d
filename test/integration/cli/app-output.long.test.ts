/** The command with apps and hooks that print or throw whatever they like, and with a full log. */

import { execFileSync } from 'node:child_process'
import { appendFileSync, existsSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type Test, test } from 'tap'
import { shortTempDirectory } from '../../support/harness/addresses.js'
import { waitUntil, withTimeout } from '../../support/harness/processes.js'
import { CliRun, runForStdout } from '../../support/harness/run.js'

/** Prints each request's body. */
const printingApp = `
  require('node:http').createServer(async (request, response) => {
    console.log(await require('node:stream/consumers').text(request))
    response.end('ok')
  }).listen(0, '127.0.0.1')`

function startIn(t: Test, files: Record<string, string>, args: string[]) {
  const cwd = shortTempDirectory(t)
  for (const [name, text] of Object.entries(files)) writeFileSync(join(cwd, name), text)
  return { cwd, run: new CliRun(t, ['--kids', '1', ...args, 'app.cjs'], { cwd }) }
}

async function post(address: unknown, body: string): Promise<string> {
  const headers = { connection: 'close' }
  return (await fetch(`http://${address}/`, { method: 'POST', body, headers })).text()
}

test('kid output: an app that prints crafted JSON keeps serving, and each print is one log record', async (t) => {
  const { run } = startIn(t, { 'app.cjs': printingApp }, [])
  const { addresses } = await run.ready()
  const bodies = [
    '{"level":{"toString":1}}',
    '{"level":30,"err":{"message":"a","stack":{"toString":1},"cause":{"message":"b"}}}',
    '{"level":30,"constructor":"1}\\n{\\"level\\":60,\\"msg\\":\\"forged\\",\\"a\\":1"}',
    '{"level":30,"__proto__":1,"method":"GET","headers":{},"socket":1}',
    '{"severity":"ERROR","message":"last","id":9007199254740993}',
  ]
  for (const body of bodies) t.equal(await post(addresses[0], body), 'ok')
  t.has(await run.logged(/^last$/), { level: 50, severity: 'ERROR' })
  t.match(run.stderr, '"id":9007199254740993,')
  const lines = run.stderr.trimEnd().split('\n').slice(-bodies.length)
  for (const line of lines) t.has(JSON.parse(line), { kid: 1, stream: 'stdout' })
  await run.stop(t)
})

test('kidOutput raw: stdout and stderr have the same bytes as under node', async (t) => {
  const job = `
    process.stdout.write('{"a": 1.0}\\r\\n\\n\\x1b[2J\\x1b[31m' + 'x'.repeat(2_500_000) + '\\n')
    process.stdout.write(Buffer.from([0xff, 0, 10]))
    console.error('oh')`
  const args = ['--listen', 'off', '--auto-restart', 'off', '--log-level', 'silent']
  const { cwd, run } = startIn(t, { 'app.cjs': job }, [...args, '--kid-output', 'raw'])
  const expected = execFileSync(process.execPath, ['app.cjs'], {
    cwd,
    maxBuffer: 1e7,
    stdio: 'pipe',
  })
  t.equal(await run.ended, 0)
  t.ok(run.stdout === String(expected))
  t.equal(run.stderr, 'oh\n')

  const toFile = startIn(t, { 'app.cjs': job }, [...args, '--kid-output=raw', '--log-file=a.log'])
  t.equal(await toFile.run.ended, 0)
  const logged = readFileSync(join(toFile.cwd, 'a.log'), 'latin1')
  t.ok(logged.replace('oh\n', '') === expected.toString('latin1'), 'also in a log file')
})

test('kid output: nothing is lost if an app exits right after it has filled the pipe', async (t) => {
  const job = `
    for (let line = 0; line < 2_000; line++) console.log('x'.repeat(1_000))
    console.log('the last line')
    process.exit(0)`
  const args = ['--listen', 'off', '--auto-restart', 'off', '--log-level', 'silent']
  const { run } = startIn(t, { 'app.cjs': job }, [...args, '--kid-output', 'raw'])
  t.equal(await run.ended, 0)
  t.equal(run.stdout.slice(2_000 * 1_001), 'the last line\n')
})

for (const ending of ['', "throw new Error('failed')"]) {
  test(`kid output: the exit waits for a reader that lags, if the job ${ending ? 'throws' : 'ends'}`, async (t) => {
    const job = `for (let line = 0; line < 2_000; line++) console.log('x'.repeat(999)); ${ending}`
    const args = ['--listen', 'off', '--auto-restart', 'off', '--kid-output', 'raw']
    const { run } = startIn(t, { 'app.cjs': job }, args)
    const { stdout } = run.process
    // 64 KiB at most in each 100 ms.
    stdout?.on('data', () => {
      stdout.pause()
      setTimeout(() => stdout.resume(), 100)
    })
    await run.ended
    t.equal(run.stdout.length, 2_000_000)
  })
}

test('kid output: a child that outlives its kid is still logged, and survives a stop without delaying it', async (t) => {
  // At its end, the child prints more than the pipes hold.
  const worker = `
    const script = 'while [ -e app.cjs ]; do echo tick; sleep 0.1; done; seq 99999 && seq 99999 >&2 && touch done'
    if (!require('node:fs').existsSync('started'))
      require('node:child_process').spawn('sh', ['-c', script], { stdio: 'inherit' }).unref()
    require('node:fs').writeFileSync('started', '')
    setInterval(() => {}, 1_000)`
  const args = ['--listen', 'off', '--log-level', 'debug']
  const { run, cwd } = startIn(t, { 'app.cjs': worker }, args)
  await run.ready()
  run.signal('SIGHUP')
  await run.logged(/^kid 1 has gone/)
  const countTicks = () => run.stderr.split('"tick"').length
  const before = countTicks()
  await waitUntil(() => countTicks() > before + 15, 'lines of the child')
  t.equal(await run.signalAndWait('SIGTERM'), 0)
  rmSync(join(cwd, 'app.cjs'))
  await waitUntil(() => existsSync(join(cwd, 'done')), 'the child to finish')
})

test('hooks: an error that a hook leaves unhandled is logged, and any other crashes the parent', async (t) => {
  const configuration = `
    import { connect } from 'node:net'
    process.on('SIGURG', () => { throw new Error('not from a hook') })
    export default {
      onReady() {
        Promise.reject(new Error('rejected'))
        Promise.reject({ message: 'odd', stack: { toString: 1 }, cause: new Error() })
        setTimeout(() => { throw new Error('thrown later') })
        connect('no-such-socket')
      },
    }`
  const { run } = startIn(t, { 'app.cjs': printingApp, 'preforkd.config.mjs': configuration }, [])
  const { addresses } = await run.ready()
  await run.logged(/^unhandled rejection in the parent$/, 2)
  await run.logged(/^hook onReady failed$/, 2)
  for (const text of ['rejected', 'thrown later', 'ENOENT']) t.match(run.stderr, text)
  t.equal(await post(addresses[0], 'hello'), 'ok')
  t.equal(await run.signalAndWait('SIGURG'), 1)
  t.match(run.stderr, 'Error: not from a hook')
})

test('library: installs no process error handlers, and an exception in the core crashes the process', async (t) => {
  const cwd = shortTempDirectory(t)
  const program = join(cwd, 'main.mjs')
  writeFileSync(join(cwd, 'app.cjs'), printingApp)
  writeFileSync(
    program,
    `import { createPreforker } from '${import.meta.resolve('preforkd')}'
    const server = createPreforker({ app: 'app.cjs', kids: 1 })
    server.on('ready', () => {
      const names = ['unhandledRejection', 'uncaughtException', 'uncaughtExceptionMonitor']
      console.log('handlers', names.flatMap((name) => process.listeners(name)).length)
      const { step } = server.parent
      server.parent.step = () => {
        server.parent.step = step
        throw new Error('broken core')
      }
      server.park()
    })
    await server.start()`,
  )
  const run = new CliRun(t, [], { cwd, program })
  t.equal(await withTimeout(run.ended, 'the crash'), 1)
  t.match(run, { stdout: 'handlers 0\n', stderr: /^Error: broken core/m })
})

test('log file: a reload recreates a deleted one, and the count of lost lines survives an upgrade', async (t) => {
  const args = [
    '--log-file',
    'a.log',
    '--control',
    'control',
    '--upgrade',
    'on',
    '--pid-file',
    'pid',
  ]
  const { cwd, run } = startIn(t, { 'app.cjs': printingApp, 'a.log': '' }, args)
  const path = join(cwd, 'a.log')
  const readLog = () => readFileSync(path, 'utf8')
  const command = (...args: string[]) => runForStdout(t, [...args, '--control', 'control'], { cwd })
  const readPid = () => readFileSync(join(cwd, 'pid'), 'utf8').trim()
  const limitFileSize = (bytes: number | string) =>
    execFileSync('prlimit', ['--pid', readPid(), `--fsize=${bytes}:`])
  await waitUntil(() => readLog().includes('"ready: '), 'the start')
  const [, address] = /"addresses":\["(.+?)"/.exec(readLog()) ?? []
  rmSync(path)
  await command('reload')
  t.match(readLog(), 'reloads: starting generation 2')

  // As on a full disk, the next write ends within a line. The limit must exceed a kid's scoreboard.
  appendFileSync(path, '\n'.repeat(1_000_000))
  limitFileSize(statSync(path).size + 10)
  await post(address, Array(100).fill('order').join('\n'))
  const countLost = async () => Number(/^log +(\d+) lines lost/m.exec(await command('status'))?.[1])
  for (let tries = 0; tries < 50 && !((await countLost()) >= 100); tries++);
  await command('ctl', 'upgrade')
  await waitUntil(() => run.exit !== undefined, 'the old parent to exit')
  const lostCount = await countLost()
  t.ok(lostCount > 100, `the new parent shows ${lostCount} lost lines`)
  limitFileSize('unlimited')
  await post(address, 'first line')
  await waitUntil(() => readLog().includes('were lost'), 'the report')
  t.match(readLog(), /\n\{"level":30,"time":\d+,[^\n]*"first line"\}\n/)
  t.match(readLog(), `${lostCount} were lost (EFBIG)`)
  await command('stop')
})
