/**
 * The CLI with a configuration file, a log file and a pid file, and its --check and --print-config
 * modes.
 */

import { existsSync, readdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type Test, test } from 'tap'
import { formatDefaultValue, textOptionNames } from '../../../src/options/registry.js'
import { Client } from '../../support/clients/tcp.js'
import { shortTempDirectory } from '../../support/harness/addresses.js'
import { childPids, signal, waitUntil } from '../../support/harness/processes.js'
import { assertCliFails, CliRun, type RunOptions, runForStdout } from '../../support/harness/run.js'

/**
 * A handler that responds with `word`, after logging a line that claims to come from another
 * server.
 */
const handlerSource = (word: string) => `export default (socket, kid) => {
  kid.log.info({ name: 'other', shoe: 43 }, 'said by the kid')
  console.error('said on standard error')
  socket.end('${word}')
}\n`

/**
 * Creates a directory with a handler that responds `one` and a configuration file with these
 * options.
 */
function createProject(t: Test, options: object = {}) {
  const cwd = shortTempDirectory(t)
  const pathOf = (name: string) => join(cwd, name)
  const writeConfig = (more: object) =>
    writeFileSync(
      pathOf('preforkd.config.json'),
      JSON.stringify({ handler: 'h.mjs', listen: '127.0.0.1:0', kids: 1, ...options, ...more }),
    )
  writeFileSync(pathOf('h.mjs'), handlerSource('one'))
  writeConfig({})
  const startCli = (args: string[] = [], more: RunOptions = {}) =>
    new CliRun(t, args, { cwd, ...more })
  return { cwd, at: pathOf, configure: writeConfig, run: startCli }
}

function processTitle(pid: number): string {
  return readFileSync(`/proc/${pid}/cmdline`, 'latin1').replace(/\0+$/, '')
}

test('reload: warns about a changed logFile, and logs still reads the file in use', async (t) => {
  const { at, run, configure } = createProject(t, { control: 'control', logFile: 'first.log' })
  const logText = () => (existsSync(at('first.log')) ? readFileSync(at('first.log'), 'utf8') : '')
  const ctl = (command: string) => runForStdout(t, [command, '--control', at('control')])
  const server = run()
  await waitUntil(() => logText().includes('ready:'), 'the server to be ready')
  configure({ logFile: 'second.log' })
  for (const generation of [2, 3]) {
    t.match(
      await ctl('reload'),
      /^a reload does not change logFile: that requires preforkd ctl upgrade, or a stop and a start$/m,
    )
    t.match(await ctl('logs'), `reloaded: generation ${generation}`)
  }
  t.notOk(existsSync(at('second.log')))
  server.signal('SIGTERM')
  t.equal(await server.ended, 0)
})

test('CLI: serves from the configuration file, and SIGHUP rereads it and logs what it cannot change', async (t) => {
  const { at, run, configure } = createProject(t)
  writeFileSync(at('other.mjs'), handlerSource('two'))
  const server = run()
  t.match(await server.ready(), { kids: 1 })
  t.equal(processTitle(server.pid), 'preforkd: parent')
  t.equal(await server.exchange(), 'one')
  configure({
    handler: 'other.mjs',
    logLevel: 'debug',
    backlog: 5,
    scheduling: 'normal',
    pidFile: 'p',
  })
  server.signal('SIGHUP')
  await server.logged(
    /^a reload does not change backlog, scheduling, pidFile: that requires a stop and a start$/,
  )
  await server.logged(/^reloaded: generation 2 is serving$/)
  t.equal(await server.exchange(), 'two')
  for (const [invalidOptions, reason] of [
    [
      { slots: -1 },
      `slots in ${at('preforkd.config.json')} must be a whole number from 1 to 10000, not -1`,
    ],
    [
      { name: 'shop' },
      'a reload cannot change name, from "none" to "shop": that requires preforkd ctl upgrade, or a stop and a start',
    ],
  ] as const) {
    configure(invalidOptions)
    server.signal('SIGHUP')
    t.equal(
      (await server.logged(new RegExp(`^no reload: ${reason.slice(0, 9)}`))).msg,
      `no reload: ${reason}`,
    )
    t.equal(await server.exchange(), 'two')
  }
  configure({ logLevel: 'debug' })
  server.signal('SIGHUP')
  await server.logged(/^kid \d+ is up$/)
  await server.stop(t)
  const namedLines = server.log.filter((line) => 'name' in line)
  t.ok(
    namedLines.length > 0 && namedLines.every(({ name, shoe }) => name === 'other' && shoe === 43),
  )
})

test('CLI: the pid file blocks a second server, stale files are reused, and a stop removes them', async (t) => {
  const { at, run, cwd } = createProject(t, { pidFile: 'p.pid' })
  const [pidFile, socket] = [at('p.pid'), at('s')]
  const listenFlags = ['--listen', '127.0.0.1:0', '--listen', `unix:${socket}`]
  const first = run(listenFlags)
  await first.ready()
  t.equal(readFileSync(pidFile, 'utf8'), `${first.pid}\n`)
  const config = ['--config', at('preforkd.config.json'), '--listen', '127.0.0.1:0']
  await assertCliFails(
    t,
    config,
    2,
    `pidFile ${pidFile} is locked by a running server, whose pid is ${first.pid}`,
  )
  await signal(first.pid, 'SIGKILL')
  t.equal(await first.end(t), 'SIGKILL')
  t.ok([pidFile, socket].every(existsSync), 'the killed server left its files behind')
  const second = run(listenFlags)
  await second.ready()
  t.equal(readFileSync(pidFile, 'utf8'), `${second.pid}\n`)
  await second.stop(t)
  const files = readdirSync(cwd)
  t.strictSame(files.sort(), ['h.mjs', 'preforkd.config.json'])
  await assertCliFails(t, [...config, '--handler', at('nowhere.mjs')], 3, /does not exist$/)
  t.strictSame(
    readdirSync(cwd).sort(),
    files,
    'a server that fails to start leaves no files either',
  )
})

test("CLI: logs to a file with the server's name and named levels, and SIGUSR1 reopens it", async (t) => {
  const { at, run, cwd } = createProject(t, { logFile: 'log', pidFile: 'p', logSeverity: 'on' })
  const readLog = (name: string) => {
    const lines = existsSync(at(name))
      ? readFileSync(at(name), 'utf8').split('\n').slice(0, -1)
      : []
    for (const line of lines) t.equal(line.match(/"name":/g)?.length, 1, 'one name')
    return lines.map((line) => JSON.parse(line))
  }
  const waitForLog = async (pattern: RegExp) => {
    const findLogLine = () => readLog('log').find(({ msg }) => pattern.test(msg))
    await waitUntil(() => findLogLine() !== undefined, `a line like ${pattern}`)
    return findLogLine()
  }
  const server = run(['--name', 'shop no. 1'])
  const { addresses } = await waitForLog(/^ready/)
  t.equal(processTitle(server.pid), 'preforkd shop no. 1: parent')
  const [kid = 0] = childPids(server.pid)
  await waitUntil(
    () => /^preforkd shop no\. 1: kid 1 (idle|pending)$/.test(processTitle(kid)),
    'its title',
  )
  t.equal((await new Client(addresses[0]).outcome).text, 'one')
  t.match(await waitForLog(/^ready/), { level: 'info', severity: 'INFO', name: 'shop no. 1' })
  const expectedFields = { level: 'info', severity: 'INFO', shoe: 43, kid: 1, name: 'shop no. 1' }
  t.match(await waitForLog(/^said by the kid/), expectedFields)
  t.match(await waitForLog(/^said on standard error/), { level: 'warn', severity: 'WARNING' })

  t.comment('--check works next to the running server and leaves no files')
  const before = readdirSync(cwd)
  const checkRun = run(['--check', '--listen', addresses[0]])
  t.equal(await checkRun.end(t), 0)
  t.equal(checkRun.stdout, 'configuration and handler are valid\n')
  const advicePattern =
    /^memory is enough for \d+ kids?(, fewer than maxKids \(\d+\))?: other processes use [\d.]+ MB of \d+ MB, and each kid may need \d+ MB$/
  const [fitting = '', ...heaps] = checkRun.stderr.trimEnd().split('\n')
  t.match(fitting, process.platform === 'linux' ? advicePattern : /^$/)
  t.ok(heaps.every((line) => line.startsWith('the heaps of')))
  t.strictSame(readdirSync(cwd), before)

  renameSync(at('log'), at('log.1'))
  server.signal('SIGUSR1')
  await waitForLog(/^reopened log file /)
  server.signal('SIGTTIN')
  await waitForLog(/^resized/)
  await server.stop(t)
  await waitForLog(/^stopped$/)
  t.notMatch(
    readLog('log.1')
      .map(({ msg }) => msg)
      .join(),
    'resized',
  )
  t.strictSame(
    [...new Set([...readLog('log'), ...readLog('log.1')].map(({ pid }) => pid))],
    [server.pid],
  )
  t.equal(server.stderr, '', 'nothing is written to stderr, not even by a debugger')

  t.comment('a failed start is logged to the file too')
  writeFileSync(at('h.mjs'), `throw new Error('no socks')`)
  t.equal(await run(['--name', 'shop']).end(t), 3)
  t.match(await waitForLog(/^no kid can start: .*no socks/), { level: 'error' })
  writeFileSync(at('pid'), 'no pid\n')
  t.equal(await run(['--name', 'shop', '--pid-file', 'pid']).end(t), 2)
  t.match(await waitForLog(/^pidFile .* cannot be used/), { level: 'error' })
})

test('CLI: hooks run only for the server, and --print-config hides the values of variables', async (t) => {
  const { at, run, cwd } = createProject(t)
  const names = ['onReady', 'onSpawn', 'onIdle', 'onGone', 'onStop']
  const hooks = names.map((name) => `${name}: (told) => appendFileSync(file, '${name}\\n')`)
  writeFileSync(
    at('c.mjs'),
    `import { appendFileSync } from 'node:fs'
    const file = new URL('told', import.meta.url)
    export default async () => ({ handler: 'h.mjs', listen: '127.0.0.1:0', kids: 1,
      env: { TOKEN: 's3cret' }, onRound() { throw new Error('never mind') }, ${hooks.join(', ')} })`,
  )
  const config = ['--config', 'c.mjs']
  const printedConfig = await runForStdout(t, ['--print-config', ...config], { cwd })
  t.match(printedConfig, /\nenv +\["TOKEN"\] +file\n/)
  t.match(printedConfig, /\nonReady +a function +file\n/)
  t.notMatch(printedConfig, 's3cret')
  await runForStdout(t, ['--check', ...config], { cwd })
  t.notOk(existsSync(at('told')))
  const server = run(config)
  await server.ready()
  await server.stop(t)
  t.strictSame(readFileSync(at('told'), 'utf8').trimEnd().split('\n'), [
    'onSpawn',
    'onIdle',
    'onReady',
    'onGone',
    'onStop',
  ])
  const hookFailureLine = { level: 50, msg: 'hook onRound failed', err: { message: 'never mind' } }
  t.match(
    server.log.find(({ level }) => level === 50),
    hookFailureLine,
  )
})

test('--print-config shows the effective values and their sources', async (t) => {
  const { at, run, cwd } = createProject(t, {
    maxRss: '300MB',
    umask: '027',
    connectionTimeout: 90_000,
  })
  const server = run(['--print-config', '--slots', '3', '--overload-reply', 'no\\r\\n'], {
    env: { PREFORKD_OVERLOAD: 'abrupt' },
  })
  t.equal(await server.end(t), 0)
  t.equal(server.stderr, '')
  const [table = '', policies] = server.stdout.split('\n\n')
  t.match(policies, /^# policies.*^killsBlockedKids +no$.*^suggestsSlots +no$/ms)
  const [heading, ...lines] = table.replaceAll(cwd, 'CWD').split('\n')
  t.equal(heading, '# configuration file: CWD/preforkd.config.json')
  const oneFileText = '1 file'
  const explicitValues: Readonly<Record<string, string>> = {
    handler: '"CWD/h.mjs" file',
    listen: '["127.0.0.1:0"] file',
    kids: oneFileText,
    startKids: oneFileText,
    minSpare: oneFileText,
    maxSpare: oneFileText,
    maxKids: oneFileText,
    maxRss: '300MB file',
    umask: '027 file',
    connectionTimeout: '90s file',
    slots: '3 flag',
    overloadReply: '"no\\r\\n" flag',
    overload: 'abrupt environment',
  }
  /** The defaults for this kind of server, where the manual lists several. */
  const specificDefaults: Readonly<Record<string, string>> = {
    trustedProxies: '["loopback"]',
    skipGone: 'off',
    firstByteTimeout: 'off',
    messages: 'off',
    control: 'on',
  }
  const shownNames = lines.map((line) => line.split(' ', 1)[0])
  t.ok(shownNames.includes('allowHalfOpen') && !shownNames.includes('keepAliveTimeout'))
  t.strictSame(
    lines.map((line) => line.replaceAll(/ +/g, ' ')),
    textOptionNames
      .filter((name) => name in explicitValues || shownNames.includes(name))
      .map((name) => {
        const defaultValue = specificDefaults[name] ?? (formatDefaultValue(name) || 'none')
        return `${name} ${explicitValues[name] ?? `${defaultValue} default`}`
      }),
  )
  const columns = table.split('\n').slice(1)
  t.equal(new Set(columns.map((line) => line.search(/\S+$/))).size, 1, 'the columns are aligned')
  const args = ['--print-config', '--no-config', '--kid', 'k', '--min-spare', '0']
  const otherOutput = (await runForStdout(t, args, { cwd: at('.') })).replaceAll(/ +/g, ' ')
  t.match(otherOutput, /^# no configuration file was read\nkid /)
  t.match(otherOutput, '\nkid "k" flag\n')
  t.match(otherOutput, '\nstartKids 0 default\nminSpare 0 flag\nmaxSpare 4 default\n')
  const appArgs = ['--print-config', '--no-config', 'h.mjs']
  const appOutput = (await runForStdout(t, appArgs, { cwd: at('.') })).replaceAll(/ +/g, ' ')
  t.match(appOutput, '\nlisten ["program"] default\n')
  t.match(appOutput, '\nreadyTimeout no limit default\n')
  t.notMatch(appOutput, /^(keepAliveTimeout|tlsCert|protocol|handler) /m, 'an app refuses these')
})

test("--check warns if V8 may let the kids' heaps outgrow the memory", async (t) => {
  const { run } = createProject(t)
  const heapWarningPattern =
    /^the heaps of 900 kids may each grow to \d+ MB, but total memory is \d+ MB: /m
  // No machine has enough memory for so many kids.
  const largerHeapFlags = ['--node-args', '--max-old-space-size=999']
  for (const [flags, warning] of [
    [[], heapWarningPattern],
    [largerHeapFlags, / may each grow to 1\d\d\d MB, /],
  ] as const) {
    const server = run(['--check', '--kids', '900', ...flags])
    t.equal(await server.end(t), 0)
    t.match(server.stderr, process.platform === 'linux' ? warning : /^$/)
  }
})
