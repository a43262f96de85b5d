/** Which Node.js flags kids get: those that the parent was started with, and those in nodeArgs. */

import { spawnSync } from 'node:child_process'
import { chmodSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { type Test, test } from 'tap'
import { shortTempDirectory } from '../../support/harness/addresses.js'
import { assertCliFails, CliRun, fixture, startServer } from '../../support/harness/run.js'
import { noOtherUser } from '../process/another-user.js'

const tsx = fileURLToPath(import.meta.resolve('tsx'))

const reportingHandler = `import http from 'node:http'
export default function handle(socket) {
  const { maxHeaderSize } = http
  const marks = globalThis.marks ?? []
  socket.end(JSON.stringify({ execArgv: process.execArgv, maxHeaderSize, marks, cwd: process.cwd() }))
}`
const markSource = (name: string) => `(globalThis.marks ??= []).push('${name}')\n`

/**
 * Creates a world-readable directory with preload modules that leave marks, and a handler that
 * reports them.
 */
function createAppDirectory(t: Test): string {
  const cwd = shortTempDirectory(t)
  chmodSync(cwd, 0o755)
  writeFileSync(join(cwd, 'h.mjs'), reportingHandler)
  writeFileSync(join(cwd, 'a.mjs'), markSource('a'))
  writeFileSync(join(cwd, 'b.cjs'), markSource('b'))
  return cwd
}

test("Node.js flags: a kid gets the parent's flags and nodeArgs, except debugger and test flags", async (t) => {
  const cwd = createAppDirectory(t)
  const writeConfig = (...nodeArgs: string[]) =>
    writeFileSync(join(cwd, 'c.json'), JSON.stringify({ handler: 'h.mjs', nodeArgs }))
  writeConfig('--stack-trace-limit=7', '--cpu-prof', '--cpu-prof-dir=p')
  const parentFlags = ['--max-http-header-size=65536', '--import', './a.mjs', '-r', './b.cjs']
  const notInherited = ['--inspect-port', '9230', '--inspect-publish-uid=http', '--test-only']
  // Preloaded modules are resolved from the parent's starting directory.
  const server = await startServer(t, ['--config', 'c.json', '--chdir', '/usr'], {
    cwd,
    flags: [...parentFlags, ...notInherited],
  })
  const inheritedFlags = [
    '--max-http-header-size=65536',
    '--import',
    `file://${cwd}/a.mjs`,
    '-r',
    `${cwd}/b.cjs`,
  ]
  t.match(JSON.parse(await server.exchange()), {
    execArgv: [...inheritedFlags, '--stack-trace-limit=7', '--cpu-prof', `--cpu-prof-dir=${cwd}/p`],
    maxHeaderSize: 65_536,
    marks: ['b', 'a'],
    cwd: '/usr',
  })
  writeConfig('--stack-trace-limit=2')
  server.signal('SIGHUP')
  await server.logged(/^reloaded: /)
  const { execArgv } = JSON.parse(await server.exchange())
  t.strictSame(execArgv, [...inheritedFlags, '--stack-trace-limit=2'], 'new kids get the new flags')
  await server.stop(t)
  t.match(readdirSync(join(cwd, 'p')), [/\.cpuprofile$/])
})

test('Node.js flags: reach every kid that preforkd runs with Node.js, and nothing else', async (t) => {
  const cwd = createAppDirectory(t)
  const files = {
    'server.cjs':
      'require("node:net").createServer((s) => s.end(marks + process.execArgv.at(-1))).listen(0)',
    'typed.ts':
      "enum Answer { yes = 'typed' }\nexport default (socket: any) => socket.end(Answer.yes)",
    'p.mjs': 'process.stdout.write(JSON.stringify(process.execArgv))',
    'says.mjs': "process.stderr.write('in kid: ' + process.title + '\\n')",
  }
  for (const [name, text] of Object.entries(files)) writeFileSync(join(cwd, name), text)
  const onCommandLine = ['-r', './b.cjs', '--import=./a.mjs', '--enable-source-maps']
  const program = ['--program', `${process.execPath} p.mjs`]
  for (const [args, flags, answer] of [
    [[...onCommandLine, 'server.cjs'], [], 'b,a--enable-source-maps'],
    [['--handler', 'typed.ts', '--chdir', '/usr'], [`--import=${tsx}`], 'typed'],
    [program, ['--import=./says.mjs', '--title=flagged'], '[]'],
  ] as const) {
    const server = await startServer(t, args, { cwd, flags })
    t.equal(await server.exchange(), answer)
    if (args === program) await server.logged(/^in kid: flagged$/)
    await server.stop(t)
  }

  const kid = `${process.execPath} ${fixture('kids/behaves.js')}`
  const server = await startServer(t, ['--kid', kid], {
    cwd,
    flags: ['--import=./a.mjs', '--no-warnings'],
  })
  const commandLine = readFileSync(`/proc/${server.kids[0]}/cmdline`, 'utf8')
    .split('\0')
    .filter(Boolean)
  t.equal(commandLine.join(' '), kid, 'a --kid command gets only its own arguments')
  await server.stop(t)
})

test('Node.js flags: kids of another user get them too, and an unreadable module is reported', {
  skip: noOtherUser,
}, async (t) => {
  const cwd = createAppDirectory(t)
  const args = ['--handler', 'h.mjs', '--user', 'nobody']
  const options = { cwd, flags: ['--import=./a.mjs', '--max-http-header-size=65536'] }
  for (const name of ['h.mjs', 'a.mjs']) chmodSync(join(cwd, name), 0o644)
  const server = await startServer(t, args, options)
  t.match(JSON.parse(await server.exchange()), { marks: ['a'], maxHeaderSize: 65_536 })
  await server.stop(t)
  chmodSync(join(cwd, 'a.mjs'), 0o600)
  const message = /^no kid can start: .*user \d+ cannot read \/.*\/a\.mjs; make the file/
  await assertCliFails(t, args, 3, message, options)
})

test('under the permission model, the error names the flag that a kid lacks', async (t) => {
  const isKnown = (flag: string) => process.allowedNodeEnvironmentFlags.has(flag)
  const permissionFlag = isKnown('--permission') ? '--permission' : '--experimental-permission'
  const cwd = shortTempDirectory(t)
  const program = 'require("node:net").createServer((s) => s.end("served")).listen(0)'
  writeFileSync(join(cwd, 'server.cjs'), program)
  const baseFlags = [permissionFlag, `--allow-fs-read=${cwd}`, ...['--allow-net'].filter(isKnown)]
  const requiredFlags = ['--allow-addons', '--allow-fs-read=/proc/self/fd']
  for (const missingFlag of requiredFlags) {
    const flags = [...baseFlags, ...requiredFlags.filter((flag) => flag !== missingFlag)]
    const run = new CliRun(t, ['--kids', '1', ...flags, 'server.cjs'], { cwd })
    t.equal(await run.end(t), 3)
    t.ok(run.stderr.endsWith(`the permission model forbids: add ${missingFlag}\n`), run.stderr)
  }
  const run = await startServer(t, [...baseFlags, ...requiredFlags, 'server.cjs'], { cwd })
  t.equal(await run.exchange(), 'served')
  await run.stop(t)
})

const lacksFlag = (flag: string) =>
  spawnSync(process.execPath, [flag, '--version']).status !== 0 && `this Node.js has no ${flag}`

function createServerDirectory(t: Test, source = ''): string {
  const cwd = shortTempDirectory(t)
  const server = "require('node:net').createServer((s) => s.end('served')).listen(0, '127.0.0.1')"
  writeFileSync(join(cwd, 'server.cjs'), source + server)
  return cwd
}

for (const [flag, ...dependentFlags] of [
  ['--permission-audit'],
  ['--process-timeout=10m', '--report-on-process-timeout'],
] as const) {
  test(`Node.js flags: an app serves with ${flag}`, { skip: lacksFlag(flag) }, async (t) => {
    const cwd = createServerDirectory(t)
    const run = await startServer(t, [flag, ...dependentFlags, 'server.cjs'], { cwd })
    t.equal(await run.exchange(), 'served')
    await run.stop(t)
  })
}

test('Node.js flags: a cluster worker serves with a --process-timeout of its own', {
  skip: lacksFlag('--process-timeout=10m'),
}, async (t) => {
  const primary = `const cluster = require('node:cluster')
if (cluster.isPrimary) {
  cluster.setupPrimary({ execArgv: ['--process-timeout=10m'] })
  cluster.fork()
} else `
  const run = await startServer(t, ['server.cjs'], { cwd: createServerDirectory(t, primary) })
  t.equal(await run.exchange(), 'served')
  await run.stop(t)
})

test("Node.js flags: the ESM hooks of a config file's import apply to a CommonJS entry", {
  skip:
    !/config-file/.test(spawnSync(process.execPath, ['--help'], { encoding: 'utf8' }).stdout) &&
    'this Node.js has no config files',
}, async (t) => {
  const cwd = createServerDirectory(t)
  const hook = `export const resolve = (specifier, context, next) =>
    next(specifier.replace('server.cjs', 'hooked.cjs'), context)`
  const files = {
    'node.config.json': JSON.stringify({ nodeOptions: { import: ['./register.mjs'] } }),
    'register.mjs': `import { register } from 'node:module'
      if (process.argv[1].endsWith('server.cjs')) register('./hook.mjs', import.meta.url)`,
    'hook.mjs': hook,
    'hooked.cjs': readFileSync(join(cwd, 'server.cjs'), 'utf8').replace('served', 'hooked'),
  }
  for (const [name, text] of Object.entries(files)) writeFileSync(join(cwd, name), text)
  const args = ['--experimental-config-file=node.config.json', 'server.cjs']
  const run = await startServer(t, args, { cwd, env: { NODE_NO_WARNINGS: '1' } })
  t.equal(await run.exchange(), 'hooked')
  await run.stop(t)
})
