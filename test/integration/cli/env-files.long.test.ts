/**
 * `--env-file`: its variables apply to the server and its kids, with lower precedence than the
 * environment.
 */

import { rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { parseEnv } from 'node:util'
import { test } from 'tap'
import { readConfiguration } from '../../../src/cli/configuration.js'
import { parseFlags } from '../../../src/cli/flags.js'
import { applyPortVariable } from '../../../src/cli/run-server.js'
import type { ServerFlags } from '../../../src/cli/server-flags.js'
import { readEnvFiles } from '../../../src/parent/kids/spawn/env-files.js'
import { fetchBody } from '../../support/clients/http.js'
import { CliRun } from '../../support/harness/run.js'

const skip = parseEnv === undefined && 'this Node.js cannot read such files'

test('--env-file: later files override earlier ones, and the environment overrides both', {
  skip,
}, async (t) => {
  const cwd = t.testdir({
    a: 'A=a\nB=a\nC="a # b"\nPORT=3001\nPREFORKD_SLOTS=7\nLISTEN_PID=1',
    b: 'B=b\nD=b',
  })
  const readConfig = async (argv: readonly string[], env = {}) => {
    const flags = parseFlags([...argv, '--handler', 'h']) as ServerFlags
    const configuration = await readConfiguration(flags, env, cwd)
    return applyPortVariable(configuration, configuration.env, [])
  }
  const files = ['--env-file', 'a', '--env-file-if-exists=none', '--env-file-if-exists=b']
  const { explicitOptions, envFiles, startupMessage } = await readConfig(files, { A: '' })
  t.strictSame(explicitOptions.env, { B: 'b', C: 'a # b', PORT: '3001', D: 'b' }, 'kids inherit A')
  t.strictSame(explicitOptions.listen, [':3001'])
  t.match(startupMessage, { event: 'listener.port_variable_used', message: /because PORT is set/ })
  t.equal(explicitOptions.slots, 7)
  t.strictSame(envFiles, [join(cwd, 'a'), join(cwd, 'b')])
  t.strictSame((await readConfig([...files, '--env-file=a'])).explicitOptions.env, {
    A: 'a',
    B: 'a',
    C: 'a # b',
    D: 'b',
    PORT: '3001',
  })
  t.strictSame((await readConfig(files, { PORT: '3002' })).explicitOptions.listen, [':3002'])
  await t.rejects(readConfig(['--env-file=none']), { message: '--env-file none does not exist' })
  await t.rejects(readConfig(['--env-file-if-exists=.']), {
    message: '--env-file . is a directory',
  })
})

test('--env-file: kids get the variables, and new values after a reload', {
  skip,
}, async (t) => {
  const program = `require('node:http').createServer((req, res) => res.end(process.env.GREETING)).listen(0)`
  const cwd = t.testdir({ 'server.cjs': program })
  const writeEnvFile = (greeting: string) =>
    writeFileSync(join(cwd, '.env'), `GREETING=${greeting}\nPREFORKD_LISTEN=127.0.0.1:0`)
  writeEnvFile('hello')
  const run = new CliRun(t, ['--env-file=.env', '--kids', '1', 'server.cjs'], { cwd })
  await run.ready()
  t.match(await fetchBody(run), /hello$/)
  writeEnvFile('good bye')
  run.signal('SIGHUP')
  await run.logged(/^reloaded: /)
  t.match(await fetchBody(run), /good bye$/)
  await run.stop(t)
})

test('envFile: each reload reads it again, and fails if it is gone', { skip }, async (t) => {
  const config = {
    app: 'server.cjs',
    listen: '127.0.0.1:0',
    kids: 1,
    env: { OWN: 'option' },
    envFile: 'api/.env',
    envFileIfExists: ['none', 'local'],
  }
  const cwd = t.testdir({
    'server.cjs': `const { GREETING, OWN, SET, LOCAL } = process.env
      require('node:http').createServer((req, res) => res.end([GREETING, OWN, SET, LOCAL].join())).listen(0)`,
    'preforkd.config.json': JSON.stringify(config),
    api: { '.env': 'GREETING=hello\nOWN=file\nSET=file\nLOCAL=file\nPREFORKD_KID=9' },
    local: 'LOCAL=local',
  })
  const run = new CliRun(t, [], { cwd, env: { SET: 'environment' } })
  await run.ready()
  t.match(await fetchBody(run), /hello,option,environment,local$/)
  writeFileSync(join(cwd, 'api/.env'), 'GREETING=bye')
  run.signal('SIGHUP')
  await run.logged(/^reloaded: /)
  t.match(await fetchBody(run), /bye,option,environment,local$/)
  rmSync(join(cwd, 'api/.env'))
  run.signal('SIGHUP')
  await run.logged(/^no reload: envFile .*api\/\.env does not exist$/)
  t.match(await fetchBody(run), /bye,option,environment,local$/)
  await run.stop(t)
})

test('env files: every usual encoding and line ending gives the same variables', {
  skip,
}, async (t) => {
  const cwd = t.testdir()
  const read = (bytes: Buffer | string) => {
    writeFileSync(join(cwd, '.env'), bytes)
    return readEnvFiles([{ name: '.env', isRequired: true }], cwd, 'envFile').variables
  }
  const text = 'CITY=Z\u00fcrich\nKEY="a\nb"\n'
  const forms = {
    'UTF-8 with a BOM': `\ufeff${text}`,
    'a line of spaces': `  \n${text.replace('\n', '\n\t\n')}`,
    'indented comments': text.replace('\n', '\n  # OLD=1\n  # note\n'),
    CRLF: text.replaceAll('\n', '\r\n'),
    CR: text.replaceAll('\n', '\r'),
    'UTF-16 LE with a BOM': Buffer.from(`\ufeff${text}`, 'utf16le'),
    'UTF-16 BE with a BOM': Buffer.from(`\ufeff${text}`, 'utf16le').swap16(),
    'a comment in Latin-1': Buffer.concat([Buffer.from('# \u00fc\n', 'latin1'), Buffer.from(text)]),
  }
  for (const [form, bytes] of Object.entries(forms)) {
    t.strictSame(read(bytes), { CITY: 'Z\u00fcrich', KEY: 'a\nb' }, form)
  }
  const warnings = t.capture(process, 'emitWarning')
  t.match(read(Buffer.from(text, 'latin1')), { CITY: 'Z\ufffdrich' }, 'Latin-1, as under node')
  t.strictSame(warnings.args(), [
    ['envFile .env has invalid characters in "CITY": save the file as UTF-8'],
  ])
})

test('--env-file: the error for an invalid option omits its value', { skip }, async (t) => {
  const cwd = t.testdir()
  const flags = parseFlags(['--env-file=.env', '--handler', 'h']) as ServerFlags
  for (const name of [
    'PREFORKD_KIDS',
    'PREFORKD_LISTEN',
    'PREFORKD_LOG_LEVEL',
    'WEB_CONCURRENCY',
  ]) {
    writeFileSync(join(cwd, '.env'), `${name}="4\nTOKEN=secret\nOTHER="x"\n`)
    const { message } = await readConfiguration(flags, {}, cwd).catch((error) => error)
    t.match(message, `${name} in --env-file `)
    t.notMatch(message, 'secret', message)
  }
})
