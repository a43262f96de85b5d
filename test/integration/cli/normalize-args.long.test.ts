/**
 * Argument normalization: commands and flags of other process managers, and options with and
 * without values.
 */

import { test } from 'tap'
import { normalizeArgs } from '../../../src/cli/normalize-args.js'
import { flagName } from '../../../src/options/option-text.js'
import { getOptionDefinition, textOptionNames } from '../../../src/options/registry.js'
import { runForStdout } from '../../support/harness/run.js'

const cwd = '/nonexistent'

test('normalizeArgs: each option without a value behaves as its placeholder specifies', async (t) => {
  for (const name of textOptionNames) {
    const flag = flagName(name)
    const { placeholder = '' } = getOptionDefinition(name).kind
    for (const trailingArgs of [[], ['--listen', '8000']]) {
      const normalize = () => normalizeArgs([flag, ...trailingArgs], cwd)
      if (placeholder === 'on|off' || flag === '--watch')
        t.strictSame(normalize(), [`${flag}=on`, ...trailingArgs])
      else if (placeholder.startsWith('[')) t.strictSame(normalize(), [flag, ...trailingArgs])
      else t.throws(normalize, { message: `${flag} requires a value` })
    }
  }
})

test('normalizeArgs: translates the commands and flags of other process managers', async (t) => {
  for (const [typed, expected] of [
    ['status', 'ctl status'],
    ['reload', 'ctl reload'],
    ['restart', 'ctl restart'],
    ['stop', 'ctl stop'],
    ['monit', 'top'],
    ['start server.js --a', 'server.js --a'],
    ['help', '--help'],
    ['help reload', 'ctl reload --help'],
    ['--blocking server.js --blocking', '--blocking=on server.js --blocking'],
    ['--blocking off server.js', '--blocking off server.js'],
    ['--inspect-kids --blocking server.js', '--inspect-kids --blocking=on server.js'],
    ['--watch server.js --watch', '--watch=on server.js --watch'],
    ['--watch=views --watch server.js', '--watch=views --watch=on server.js'],
    ['--inspect-kids=9300 --slots 2', '--inspect-kids=9300 --slots 2'],
    ['-i 4 server.js -i 5', '--kids 4 server.js -i 5'],
    ['--instances=4 --workers 3', '--kids=4 --kids 3'],
    ['--inspect server.js', '--inspect-kids=on server.js'],
    ['--inspect=9300 server.js', '--inspect-kids=9300 server.js'],
  ] as const) {
    t.strictSame(normalizeArgs(typed.split(' '), cwd), expected.split(' '), typed)
  }
  t.throws(
    () => normalizeArgs(['relaod'], cwd),
    /no such file or command: relaod, did you mean reload\?/,
  )
})

for (const word of ['rollback', 'promote']) {
  test(`normalizeArgs: ${word} is a command only if no app has that name`, async (t) => {
    t.strictSame(normalizeArgs([word, '--pid', '1'], cwd), ['ctl', word, '--pid', '1'])
    for (const files of [{ [word]: '' }, { [`${word}.js`]: '' }, { [word]: { 'index.js': '' } }]) {
      t.strictSame(normalizeArgs([word], t.testdir(files)), [word])
    }
  })
}

test('normalizeArgs: a command wins over a file of the same name, and a file over a similar command', async (t) => {
  const program = 'process.exit()'
  const names = ['status', 'stop', 'reload', 'restart', 'ls', 'top']
  const files = Object.fromEntries(names.map((name) => [name, program]))
  for (const directory of [
    t.testdir(files),
    t.testdir(Object.fromEntries(names.map((name) => [name, { 'index.js': program }]))),
  ]) {
    for (const [typed, expected] of [
      ['status', 'ctl status'],
      ['stop now', 'ctl stop now'],
      ['reload', 'ctl reload'],
      ['restart', 'ctl restart'],
      ['ls', 'list'],
      ['top', 'top'],
      ['./status', './status'],
      ['start ./status', './status'],
    ] as const) {
      t.strictSame(normalizeArgs(typed.split(' '), directory), expected.split(' '), typed)
    }
  }
  const similarNames = t.testdir({ 'state.js': program, stops: { 'index.js': program } })
  for (const name of ['state', 'stops', `${similarNames}/state`]) {
    t.strictSame(normalizeArgs([name, 'a'], similarNames), [name, 'a'])
  }
})

test('normalizeArgs: an optional value does not swallow the app', async (t) => {
  const directory = t.testdir({ 'server.js': '' })
  for (const flag of ['--inspect-kids', '--preload', '--upgrade']) {
    t.strictSame(normalizeArgs([flag, 'server.js'], directory), [`${flag}=on`, 'server.js'])
  }
  t.strictSame(normalizeArgs(['--inspect-kids', '9300'], directory), ['--inspect-kids', '9300'])
})

test('normalizeArgs: Node.js flags go to the kids, and take the next argument only if Node.js does', async (t) => {
  for (const [typed, flags, program] of [
    ['--enable-source-maps server.js --a', ['--enable-source-maps'], 'server.js --a'],
    ['-r dotenv/config server.js', ['-r', 'dotenv/config'], 'server.js'],
    ['--require=a --import b c.js', ['--require=a', '--import', 'b'], 'c.js'],
    ['--max-old-space-size=99 c.js', ['--max-old-space-size=99'], 'c.js'],
    ['--max_old_space_size=99 c.js', ['--max_old_space_size=99'], 'c.js'],
    ['-C dev --no-warnings c.js', ['-C', 'dev', '--no-warnings'], 'c.js'],
    // Node.js does not allow these in NODE_OPTIONS.
    ['--stack-size=900 --v8-pool-size 2 c.js', ['--stack-size=900', '--v8-pool-size', '2'], 'c.js'],
  ] as const) {
    const expected = [...flags.map((word) => `--node-args=${word}`), ...program.split(' ')]
    t.strictSame(normalizeArgs(typed.split(' '), cwd), expected, typed)
    t.strictSame(
      normalizeArgs(expected, cwd),
      expected,
      'normalizing is idempotent, which several servers rely on',
    )
  }
  t.throws(() => normalizeArgs(['--scheduling', '--kids', '2'], cwd), {
    message: '--scheduling requires a value: batch or normal',
  })
  t.throws(() => normalizeArgs(['--import'], cwd), { message: '--import requires a value' })
  t.throws(() => normalizeArgs(['-r', '--kids', '2'], cwd), { message: '-r requires a value' })
  t.throws(() => normalizeArgs(['--max-old-space-size', '99', 'c.js'], cwd), {
    message: '--max-old-space-size requires a value after =: --max-old-space-size=VALUE',
  })
  t.strictSame(normalizeArgs(['--no-such=1', 'c.js'], cwd), ['--no-such=1', 'c.js'])
})

test('completion: every shell completes the common commands', async (t) => {
  for (const shell of ['bash', 'zsh', 'fish']) {
    const script = await runForStdout(t, ['completion', shell])
    t.match(script, /'ctl top list .* start status stop reload restart .* logs startup/, shell)
  }
})
