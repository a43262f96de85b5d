/**
 * The CLI with a configuration file, a log file and a pid file, and its --check and --print-config
 * modes.
 */

import { existsSync, readdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type Test, test } from 'tap'
import { defaultText, textNames } from '../../src/options/registry.js'
import { Client } from '../clients/tcp.js'
import { shortDirectory } from '../harness/places.js'
import { offspring, signal, until } from '../harness/processes.js'
import { printed, Run, type RunOptions, refused } from '../harness/run.js'

/**
 * A handler that responds with `word`, after logging a line that claims to come from another
 * server.
 */
const says = (word: string) => `export default (socket, kid) => {
  kid.log.info({ name: 'other', shoe: 43 }, 'said by the kid')
  console.error('said on standard error')
  socket.end('${word}')
}\n`

/**
 * Creates a directory with a handler that responds `one` and a configuration file with these
 * options.
 */
function place(t: Test, options: object = {}) {
  const cwd = shortDirectory(t)
  const at = (name: string) => join(cwd, name)
  const configure = (more: object) =>
    writeFileSync(
      at('preforkd.config.json'),
      JSON.stringify({ handler: 'h.mjs', listen: '127.0.0.1:0', kids: 1, ...options, ...more }),
    )
  writeFileSync(at('h.mjs'), says('one'))
  configure({})
  const run = (args: string[] = [], more: RunOptions = {}) => new Run(t, args, { cwd, ...more })
  return { cwd, at, configure, run }
}

function titleOf(pid: number): string {
  return readFileSync(`/proc/${pid}/cmdline`, 'latin1').replace(/\0+$/, '')
}

test('CLI: serves from the configuration file, and SIGHUP rereads it and logs what it cannot change', async (t) => {
  const { at, run, configure } = place(t)
  writeFileSync(at('other.mjs'), says('two'))
  const it = run()
  t.match(await it.ready(), { kids: 1 })
  t.equal(titleOf(it.pid), 'preforkd: parent')
  t.equal(await it.ask(), 'one')
  configure({
    handler: 'other.mjs',
    logLevel: 'debug',
    backlog: 5,
    scheduling: 'normal',
    pidFile: 'p',
  })
  it.signal('SIGHUP')
  await it.logged(
    /^a reload does not change backlog, scheduling, pidFile: that requires a restart$/,
  )
  await it.logged(/^reloaded: generation 2 is serving$/)
  t.equal(await it.ask(), 'two')
  for (const [wrong, reason] of [
    [
      { slots: -1 },
      `slots in ${at('preforkd.config.json')} must be a whole number from 1 to 10000, not -1`,
    ],
    [
      { name: 'shop' },
      'a reload cannot change name, from "none" to "shop": that requires a restart or an upgrade',
    ],
  ] as const) {
    configure(wrong)
    it.signal('SIGHUP')
    t.equal(
      (await it.logged(new RegExp(`^no reload: ${reason.slice(0, 9)}`))).msg,
      `no reload: ${reason}`,
    )
    t.equal(await it.ask(), 'two')
  }
  configure({ logLevel: 'debug' })
  it.signal('SIGHUP')
  await it.logged(/^kid \d+ is up$/)
  await it.stop(t)
  const named = it.log.filter((line) => 'name' in line)
  t.ok(named.length > 0 && named.every(({ name, shoe }) => name === 'other' && shoe === 43))
})

test('CLI: the pid file blocks a second server, stale files are reused, and a stop removes them', async (t) => {
  const { at, run, cwd } = place(t, { pidFile: 'p.pid' })
  const [pidFile, socket] = [at('p.pid'), at('s')]
  const listen = ['--listen', '127.0.0.1:0', '--listen', `unix:${socket}`]
  const first = run(listen)
  await first.ready()
  t.equal(readFileSync(pidFile, 'utf8'), `${first.pid}\n`)
  const config = ['--config', at('preforkd.config.json'), '--listen', '127.0.0.1:0']
  await refused(
    t,
    config,
    2,
    `pidFile ${pidFile} is locked by a running server, whose pid is ${first.pid}`,
  )
  await signal(first.pid, 'SIGKILL')
  t.equal(await first.end(t), 'SIGKILL')
  t.ok([pidFile, socket].every(existsSync), 'the killed server left its files behind')
  const second = run(listen)
  await second.ready()
  t.equal(readFileSync(pidFile, 'utf8'), `${second.pid}\n`)
  await second.stop(t)
  const files = readdirSync(cwd)
  t.strictSame(files.sort(), ['h.mjs', 'preforkd.config.json'])
  await refused(t, [...config, '--handler', at('nowhere.mjs')], 3, /does not exist$/)
  t.strictSame(
    readdirSync(cwd).sort(),
    files,
    'a server that fails to start leaves no files either',
  )
})

test("CLI: logs to a file with the server's name and named levels, and SIGUSR1 reopens it", async (t) => {
  const { at, run, cwd } = place(t, { logFile: 'log', pidFile: 'p', logSeverity: 'on' })
  const logOf = (name: string) => {
    const lines = existsSync(at(name))
      ? readFileSync(at(name), 'utf8').split('\n').slice(0, -1)
      : []
    for (const line of lines) t.equal(line.match(/"name":/g)?.length, 1, 'one name')
    return lines.map((line) => JSON.parse(line))
  }
  const logged = async (pattern: RegExp) => {
    const find = () => logOf('log').find(({ msg }) => pattern.test(msg))
    await until(() => find() !== undefined, `a line like ${pattern}`)
    return find()
  }
  const it = run(['--name', 'shop no. 1'])
  const { addresses } = await logged(/^ready/)
  t.equal(titleOf(it.pid), 'preforkd shop no. 1: parent')
  const [kid = 0] = offspring(it.pid)
  await until(() => /^preforkd shop no\. 1: kid 1 (idle|pending)$/.test(titleOf(kid)), 'its title')
  t.equal((await new Client(addresses[0]).outcome).text, 'one')
  t.match(await logged(/^ready/), { level: 'info', severity: 'INFO', name: 'shop no. 1' })
  const said = { level: 'info', severity: 'INFO', shoe: 43, kid: 1, name: 'shop no. 1' }
  t.match(await logged(/^said by the kid/), said)
  t.match(await logged(/^said on standard error/), { level: 'warn', severity: 'WARNING' })

  t.comment('--check works next to the running server and leaves no files')
  const before = readdirSync(cwd)
  const check = run(['--check', '--listen', addresses[0]])
  t.equal(await check.end(t), 0)
  t.equal(check.stdout, 'configuration and handler are valid\n')
  const sentence =
    /^memory is enough for \d+ kids?(, fewer than maxKids \(\d+\))?: other processes use \d+ MB of \d+ MB, and each kid may need \d+ MB$/
  const [fitting = '', ...heaps] = check.stderr.trimEnd().split('\n')
  t.match(fitting, process.platform === 'linux' ? sentence : /^$/)
  t.ok(heaps.every((line) => line.startsWith('the heaps of')))
  t.strictSame(readdirSync(cwd), before)

  renameSync(at('log'), at('log.1'))
  it.signal('SIGUSR1')
  await logged(/^reopened log file /)
  it.signal('SIGTTIN')
  await logged(/^resized/)
  await it.stop(t)
  await logged(/^stopped$/)
  t.notMatch(
    logOf('log.1')
      .map(({ msg }) => msg)
      .join(),
    'resized',
  )
  t.strictSame([...new Set([...logOf('log'), ...logOf('log.1')].map(({ pid }) => pid))], [it.pid])
  t.equal(it.stderr, '', 'nothing is written to stderr, not even by a debugger')

  t.comment('a failed start is logged to the file too')
  writeFileSync(at('h.mjs'), `throw new Error('no socks')`)
  t.equal(await run(['--name', 'shop']).end(t), 3)
  t.match(await logged(/^no kid can start: .*no socks/), { level: 'error' })
  writeFileSync(at('pid'), 'no pid\n')
  t.equal(await run(['--name', 'shop', '--pid-file', 'pid']).end(t), 2)
  t.match(await logged(/^pidFile .* cannot be used/), { level: 'error' })
})

test('CLI: hooks run only for the server, and --print-config hides the values of variables', async (t) => {
  const { at, run, cwd } = place(t)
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
  const shown = await printed(t, ['--print-config', ...config], { cwd })
  t.match(shown, /\nenv +\["TOKEN"\] +file\n/)
  t.match(shown, /\nonReady +a function +file\n/)
  t.notMatch(shown, 's3cret')
  await printed(t, ['--check', ...config], { cwd })
  t.notOk(existsSync(at('told')))
  const it = run(config)
  await it.ready()
  await it.stop(t)
  t.strictSame(readFileSync(at('told'), 'utf8').trimEnd().split('\n'), [
    ...['onSpawn', 'onIdle', 'onReady', 'onGone', 'onStop'],
  ])
  const failed = { level: 50, msg: 'hook onRound failed', err: { message: 'never mind' } }
  t.match(
    it.log.find(({ level }) => level === 50),
    failed,
  )
})

test('--print-config shows the effective values and their sources', async (t) => {
  const { at, run, cwd } = place(t, { maxRss: '300MB', umask: '027', connectionTimeout: 90_000 })
  const it = run(['--print-config', '--slots', '3', '--overload-reply', 'no\\r\\n'], {
    env: { PREFORKD_OVERLOAD: 'abrupt' },
  })
  t.equal(await it.end(t), 0)
  t.equal(it.stderr, '')
  const [heading, ...lines] = it.stdout.replaceAll(cwd, 'CWD').trimEnd().split('\n')
  t.equal(heading, '# configuration file: CWD/preforkd.config.json')
  const one = '1 file'
  const given: Readonly<Record<string, string>> = {
    ...{ handler: '"CWD/h.mjs" file', listen: '["127.0.0.1:0"] file' },
    ...{ kids: one, startKids: one, minSpare: one, maxSpare: one, maxKids: one },
    ...{ maxRss: '300MB file', umask: '027 file', connectionTimeout: '90s file' },
    ...{ slots: '3 flag', overloadReply: '"no\\r\\n" flag', overload: 'abrupt environment' },
  }
  /** The defaults for this kind of server, where the manual lists several. */
  const chosen: Readonly<Record<string, string>> = {
    ...{ trustedProxies: '["loopback"]', skipGone: 'off', messages: 'off', control: 'on' },
  }
  // Request timeouts are off for plain connections.
  const isOff = /^((firstByte|headers|request|send|keepAlive)Timeout|drainGrace)$/
  t.strictSame(
    lines.map((line) => line.replaceAll(/ +/g, ' ')),
    textNames.map((name) => {
      const standard = isOff.test(name) ? 'off' : (chosen[name] ?? (defaultText(name) || 'none'))
      return `${name} ${given[name] ?? `${standard} default`}`
    }),
  )
  const columns = it.stdout.trimEnd().split('\n').slice(1)
  t.equal(new Set(columns.map((line) => line.search(/\S+$/))).size, 1, 'the columns are aligned')
  const args = ['--print-config', '--no-config', '--kid', 'k', '--min-spare', '0']
  const other = (await printed(t, args, { cwd: at('.') })).replaceAll(/ +/g, ' ')
  t.match(other, /^# no configuration file was read\nhandler none default\n/)
  t.match(other, '\nkid "k" flag\n')
  t.match(other, '\nstartKids 0 default\nminSpare 0 flag\nmaxSpare 4 default\n')
})

test("--check warns if V8 may let the kids' heaps outgrow the memory", async (t) => {
  const { run } = place(t)
  const heaps = /^the heaps of 900 kids may each grow to \d+ MB, but total memory is \d+ MB: /m
  // No machine has enough memory for so many kids.
  const larger = ['--node-args', '--max-old-space-size=999']
  for (const [flags, warning] of [
    [[], heaps],
    [larger, / may each grow to 1\d\d\d MB, /],
  ] as const) {
    const it = run(['--check', '--kids', '900', ...flags])
    t.equal(await it.end(t), 0)
    t.match(it.stderr, process.platform === 'linux' ? warning : /^$/)
  }
})
