/**
 * Startup errors of the CLI: one plain sentence on stderr, the right exit code, and nothing left
 * behind.
 */

import {
  chmodSync,
  mkdirSync,
  readdirSync,
  realpathSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { dirname, join } from 'node:path'
import { type Test, test } from 'tap'
import { shortTempDirectory } from '../../support/harness/addresses.js'
import {
  assertCheckFails,
  assertCliFails,
  CliRun,
  fixture,
  startServer,
} from '../../support/harness/run.js'
import { noOtherUser } from '../process/another-user.js'

/** Mistakes that a user might make, by file name. */
const faultyFiles: Readonly<Record<string, string>> = {
  'good.mjs': 'export default () => {}',
  'syntax.mjs': 'export default function (\n',
  'throws.mjs': "throw new Error('I throw')",
  'lacks.mjs': "import './nowhere.js'",
  'named.mjs': 'export const handle = () => {}',
  'text.mjs': "export default 'handle'",
  'listens.cjs': "require('node:net').createServer().listen(0, '127.0.0.1')",
  'express.mjs': 'export default Object.assign((q, s) => s.end(), { listen() {} })',
  'setup.mjs': 'export const setup = 42\nexport default () => {}',
  'base.mjs': "export const setup = () => { throw new Error('no base') }\nexport default () => {}",
  'exits.mjs': 'process.exit(0)',
  'ends.mjs': 'process.exitCode = 7',
  'mistake.mjs': 'let a\n\na.b',
  'late.cjs': "console.log('hi')\nsetTimeout(() => { throw new Error('no base') })",
  'package.mjs': "import 'not-there'",
  'file.cjs': "require('./not-there')",
  'away.cjs': "require('node:http').createServer().listen(8000, '192.0.2.1')",
  'never.cjs': 'setInterval(() => {}, 1_000)',
  'unbuilt/package.json': '{ "main": "dist/server.js" }',
  'form/package.json': '{ "type": "commonjs" }',
  'form/m.js': 'export default (socket) => socket.end()',
  'form/m.ts': 'export default (socket: object) => {}',
}

/** Creates a directory with these files. Its name has spaces and a non-ASCII letter. */
function createTestDirectory(t: Test): string {
  const path = join(shortTempDirectory(t), 'a \u0142 b')
  for (const [name, text] of Object.entries(faultyFiles)) {
    mkdirSync(dirname(join(path, name)), { recursive: true })
    writeFileSync(join(path, name), text)
  }
  mkdirSync(join(path, 'empty'))
  for (const linkTarget of ['loop.mjs', 'good.mjs'])
    symlinkSync(linkTarget, join(path, `to-${linkTarget}`))
  symlinkSync('loop.mjs', join(path, 'loop.mjs'))
  return path
}

/** The expected error for each command line. `./` stands for the test directory. */
type ExpectedErrors = Readonly<Record<string, string | RegExp>>

const usageErrors: ExpectedErrors = {
  '': /^nothing to serve: run `preforkd server\.js` for an app that calls listen\(\), or /,
  '--kid 4 server.js':
    '--kid takes a command that implements the kid protocol, did you mean --kids 4?',
  '--listen off --handler ./good.mjs': /listen off requires app/,
  '--config ./loop.mjs': 'configuration file ./loop.mjs is a symbolic link loop',
  '--handler ./good.mjs --log-file ./to-good.mjs':
    'logFile ./to-good.mjs cannot be used: it is a symbolic link',
  '--handler ./good.mjs --pid-file ./no/p':
    'pidFile ./no/p cannot be used: its directory does not exist',
  '--handler ./good.mjs --listen 0?tls --tls-cert ./a.pem': 'tlsCert ./a.pem does not exist',
}

const handlerErrors: ExpectedErrors = {
  './nowhere.js': 'handler ./nowhere.js does not exist',
  './empty': 'handler ./empty is a directory',
  './loop.mjs': 'handler ./loop.mjs is a symbolic link loop',
  './throws.mjs': 'handler ./throws.mjs failed to load: Error: I throw',
  './lacks.mjs': / failed to load: .*lacks\.mjs:1 imports .*\/nowhere\.js, which does not exist$/,
  './named.mjs': / has no default export; it exports handle; .* without --handler /,
  './text.mjs': / has a default export that is not a function: string; /,
  './listens.cjs':
    / exports nothing; .*"module.exports = handle"; if it is an app that calls listen\(\), start it without --handler /,
  './express.mjs': / exports an HTTP app, which needs --protocol http; .* without --handler /,
  './setup.mjs': /exports setup, but it is not a function: number$/,
  './base.mjs': 'setup failed: Error: no base',
  './exits.mjs': /: kid \d ended with exit code 0 before it was up, and said nothing$/,
  './form/m.js': /m\.js is an ES module, but .*: rename it to \.mjs, or /,
  './good.mjs --node-args=--no-such-flag': /: .*bad option: --no-such-flag$/,
}

/** A start resolves symlinked directories, and in a suite's copy node_modules is one. */
const tsx = join(realpathSync(new URL('../../../node_modules/.bin', import.meta.url)), 'tsx')

const notAProgramErrors: ExpectedErrors = {
  './gone.js': './gone.js does not exist',
  './empty': './empty is a directory without an entry point',
  './loop.mjs': './loop.mjs is a symbolic link loop',
  [`${tsx} ./never.cjs`]: `${tsx} runs scripts in a child process, where preforkd cannot serve them: use preforkd --import=tsx server.ts`,
}

const thrownErrors: ExpectedErrors = {
  './mistake.mjs':
    "./mistake.mjs failed: TypeError: Cannot read properties of undefined (reading 'b'), at ./mistake.mjs:3",
}

const programErrors: ExpectedErrors = {
  './late.cjs': './late.cjs failed: Error: no base, at ./late.cjs:2',
  './ends.mjs': './ends.mjs exited without calling listen()',
  './package.mjs':
    './package.mjs failed to load: ./package.mjs:1 imports not-there, which is not installed: run npm install',
  './file.cjs': './file.cjs failed to load: ./file.cjs:1 imports ./not-there, which does not exist',
  './form/m.js': /m\.js is an ES module, but .*: rename it to \.mjs, or /,
  '--ready-timeout 500ms ./never.cjs':
    'kid 1 did not start within readyTimeout (500 ms); ./never.cjs has not called listen(), or is still busy',
  './unbuilt': /unbuilt cannot be run: .*\/dist\/server\.js/,
}

test('--check rejects what cannot be served, with the same message and exit code as a start', async (t) => {
  const directory = `${createTestDirectory(t)}/`
  // Newer Node.js versions run TypeScript.
  const noTypes = !('typescript' in process.features)
  const typeScriptErrors = {
    './form/m.ts': /cannot run TypeScript: use 22\.18 or later, or install tsx/,
  }
  const withDirectory = (text: string) => text.replaceAll(/(?<![.\w])\.\/(?!not-there)/g, directory)
  const assertRejected = async (
    code: number,
    expected: ExpectedErrors,
    before: readonly string[] = [],
  ) => {
    for (const [commandLine, message] of Object.entries(expected)) {
      const args = [...before, ...commandLine.split(' ').filter(Boolean)].map(withDirectory)
      await assertCheckFails(
        t,
        args,
        code,
        typeof message === 'string' ? withDirectory(message) : message,
      )
    }
  }
  // An app that runs as one copy is not started.
  const pool = ['--kids', 'auto']
  await assertRejected(2, usageErrors)
  await assertRejected(3, { ...handlerErrors, ...(noTypes ? typeScriptErrors : {}) }, ['--handler'])
  // Without --listen, the program is first run to discover its addresses.
  await assertRejected(3, { ...notAProgramErrors, ...thrownErrors, ...programErrors }, pool)
  await assertRejected(3, { ...notAProgramErrors, ...thrownErrors }, [
    ...pool,
    '--listen',
    '127.0.0.1:0',
  ])
  await assertRejected(
    4,
    {
      './away.cjs': /^cannot listen on 192\.0\.2\.1:8000: this machine has no /,
    },
    pool,
  )
})

test('CLI: a failed start prints one line', async (t) => {
  const directory = createTestDirectory(t)
  const goodFlags = ['--handler', join(directory, 'good.mjs')]
  const usage = await assertCliFails(t, [...goodFlags, '--slots', '0'], 2, /^--slots must be /)
  t.equal(usage.stderr.trimEnd().split('\n').length, 1)
  await assertCliFails(t, ['migrate', directory], 2, `${directory} is a directory`)
  await assertCliFails(
    t,
    ['--kid', '/nowhere/kid --fast'],
    3,
    /^no kid can start: .*\/nowhere\/kid/,
  )

  t.comment('a broken handler or a failed listener aborts the start and leaves no files')
  const before = readdirSync(directory)
  const brokenFlags = [
    '--handler',
    join(directory, 'syntax.mjs'),
    '--listen',
    `unix:${directory}/s`,
  ]
  await assertCliFails(t, brokenFlags, 3, /failed to load: SyntaxError: /)
  const twoListenFlags = ['--listen', `unix:${directory}/s`, '--listen', '192.0.2.1:0']
  await assertCliFails(
    t,
    [...goodFlags, ...twoListenFlags],
    4,
    /^cannot listen on 192\.0\.2\.1:0: this machine has no/,
  )
  t.strictSame(readdirSync(directory), before)
  for (const [name, traces] of [
    ['mistake.mjs', 'node:internal'],
    ['form/m.js', /\n +at /],
  ] as const) {
    const { stderr } = await assertCliFails(t, [join(directory, name)], 3, /^no kid can start: /)
    t.notMatch(stderr, traces, 'no stack trace of Node.js internals is shown')
  }

  t.comment('a port that another preforkd holds')
  const run = await startServer(t, goodFlags)
  const [taken = ''] = (await run.ready()).addresses
  const holderHint = `: another preforkd already listens there, pid ${run.pid}; run \`preforkd stop\``
  await assertCliFails(
    t,
    [...goodFlags, '--listen', taken],
    4,
    new RegExp(`^cannot listen on ${taken}${holderHint}`),
  )
  await run.stop(t)
})

test("CLI: the start fails if a handler's setup never finishes", async (t) => {
  const args = ['--handler', fixture('handlers/setup-hangs.js'), '--ready-timeout', '700ms']
  const timeoutMessage =
    /: kid \d did not start within readyTimeout \(700 ms\); its setup may never finish$/
  await assertCliFails(t, [...args, '--kids', '2'], 3, timeoutMessage)
})

test('CLI: a deleted working directory is reported', async (t) => {
  const cwd = join(shortTempDirectory(t), 'gone')
  mkdirSync(cwd)
  const flags = ['-c', 'rmdir "$1" && shift && exec "$@"', 'sh', cwd, process.execPath]
  const run = new CliRun(t, ['--check', '--handler', './h.js'], { cwd, node: 'sh', flags })
  t.equal(await run.end(t), 2)
  t.equal(run.stderr, 'preforkd: the working directory no longer exists; change to one that does\n')
})

test('CLI: permission errors of an unprivileged user are reported', {
  skip: noOtherUser,
}, async (t) => {
  const directory = shortTempDirectory(t)
  const secretPath = join(directory, 'secret.mjs')
  writeFileSync(secretPath, faultyFiles['good.mjs'] as string)
  chmodSync(secretPath, 0o600)
  chmodSync(directory, 0o755)
  const deniedMessage = `${secretPath} cannot be read: permission denied`
  const pid = fixture('handlers/says-its-pid.js')
  for (const [args, code, message] of [
    [['--handler', secretPath], 3, `no kid can start: handler ${deniedMessage}`],
    [['--config', secretPath], 2, `configuration file ${deniedMessage}`],
    [[secretPath], 3, deniedMessage],
    [
      ['--handler', pid, '--listen', '127.0.0.1:81'],
      4,
      /^cannot listen on 127\.0\.0\.1:81: port 81 is privileged/,
    ],
  ] as const) {
    await assertCliFails(t, ['--control', 'off', ...args], code, message, { uid: 65_534 })
  }
})
