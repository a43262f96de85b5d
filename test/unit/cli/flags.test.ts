/** Command-line parsing: the selected action, the available flags, and the output of --help. */

import { readFileSync } from 'node:fs'
import t from 'tap'
import { cliOnlyFlags, parseFlags } from '../../../src/cli/flags.js'
import { shortHelp } from '../../../src/cli/help.js'
import { variableName } from '../../../src/cli/variable-names.js'
import { UsageError } from '../../../src/common/errors.js'
import { describeDefault } from '../../../src/options/auto.js'
import { flagName } from '../../../src/options/option-text.js'
import { getOptionDefinition, textOptionNames } from '../../../src/options/registry.js'

/** Returns the parsed flags, or the usage error's message. */
function parseOrError(...argv: string[]): unknown {
  try {
    const flags = parseFlags(argv)
    return 'optionTexts' in flags
      ? { ...flags, optionTexts: Object.fromEntries(flags.optionTexts) }
      : flags
  } catch (error) {
    if (error instanceof UsageError) return error.message
    throw error
  }
}

const defaults = {
  action: 'serve',
  config: undefined,
  only: undefined,
  envFiles: [],
  optionTexts: {},
}

t.test('parseFlags: options are parsed as text, and --listen as a list', async (t) => {
  t.strictSame(parseOrError(), defaults)
  t.strictSame(parseOrError('--start-kids', '2', '--slots=8', '--listen', '1', '--listen', 'b=2'), {
    ...defaults,
    optionTexts: { startKids: '2', slots: '8', listen: ['1', 'b=2'] },
  })
})

t.test('parseFlags: --inspect-kids without a value means on', async (t) => {
  t.strictSame(parseOrError('--inspect-kids'), { ...defaults, optionTexts: { inspectKids: 'on' } })
  t.strictSame(parseOrError('--inspect-kids', '--kids', '2'), {
    ...defaults,
    optionTexts: { inspectKids: 'on', kids: '2' },
  })
  t.strictSame(parseOrError('--inspect-kids=[::1]:9300'), {
    ...defaults,
    optionTexts: { inspectKids: '[::1]:9300' },
  })
  t.strictSame(parseOrError('--inspect-kids', '9300'), {
    ...defaults,
    optionTexts: { inspectKids: '9300' },
  })
})

t.test("parseFlags: the CLI's own flags are separated from server options", async (t) => {
  t.strictSame(parseOrError('--config', 'c.mjs'), { ...defaults, config: 'c.mjs' })
  t.strictSame(parseOrError('--no-config'), { ...defaults, config: false })
  t.strictSame(parseOrError('--check'), { ...defaults, action: 'check' })
  t.strictSame(parseOrError('--print-config'), { ...defaults, action: 'printConfig' })
  t.strictSame(parseOrError('--watch', '--slots', '2'), {
    ...defaults,
    optionTexts: { watch: ['on'], slots: '2' },
  })
  t.equal(
    parseOrError('--check', '--print-config'),
    '--check and --print-config cannot be combined',
  )
  t.equal(parseOrError('--config='), '--config must be the path of a file, not ""')
  t.equal(parseOrError('--config'), '--config requires a value')
})

t.test('flagName and variableName: derive their names from the option', async (t) => {
  t.equal(flagName('startKids'), '--start-kids')
  t.equal(variableName('startKids'), 'PREFORKD_START_KIDS')
  t.equal(variableName('kid'), undefined, 'PREFORKD_KID is reserved for kids')
  t.equal(variableName('protocol'), undefined)
})

t.test('parseFlags: unknown flags and stray arguments are rejected', async (t) => {
  const nodeHint = `: it is not an option of Node.js ${process.versions.node} either`
  const handlerHint =
    'a handler takes no arguments, but can read process.env, as in NAME=value preforkd --handler FILE'
  for (const [argv, message] of [
    [['--socket-mode', '660'], "unknown option --socket-mode: use --listen 'unix:/PATH?mode=0660'"],
    [
      ['--min-kids', '1'],
      'unknown option --min-kids: use --min-spare for a minimum of idle kids, or --kids 4 for a fixed number',
    ],
    [
      ['herd', '--handler', 'h.js'],
      'unknown option --handler: to test your own server, start it, and type preforkd herd test PORT',
    ],
    ...['--min-connections', '--no-watch'].map((flag): [string[], string] => [
      [flag],
      `unknown option '${flag}': it is not an option of Node.js ${process.versions.node} either`,
    ]),
    [['--slts', '1'], "unknown option '--slts', did you mean --slots?"],
    [['--frobnicate', '1'], `unknown option '--frobnicate'${nodeHint}`],
    [
      ['--env', 'a'],
      'unknown option --env: set NODE_ENV in the shell, or use --env-file; preforkd migrate takes --env',
    ],
    [['--on-ready', 'a'], `unknown option '--on-ready'${nodeHint}`],
    [['-x'], "unknown option '-x'"],
    [['--slots'], '--slots requires a value'],
    [['--scheduling'], '--scheduling requires a value: batch or normal'],
    [['--status'], '--status requires a value: ADDRESS or off'],
    [
      ['--log-level'],
      '--log-level requires a value: trace, debug, info, warn, error, fatal or silent',
    ],
    [['--handler', 'a.js', 'h.js'], `unexpected argument "h.js": ${handlerHint}`],
    [['--handler', 'a.js', '--', '--db'], `unexpected argument "--db": ${handlerHint}`],
    [
      ['--handler', 'a.js', '--database', 'x'],
      `unknown option '--database'${nodeHint}; ${handlerHint}`,
    ],
    [
      ['--program', 'cat', 'x'],
      `unexpected argument "x": put the whole command in quotes, as in --program 'COMMAND ARGUMENT'`,
    ],
    [
      ['--app', 'a.js', 'x'],
      'unexpected argument "x": to pass arguments to an app, leave out --app, as in preforkd server.js ARGUMENT',
    ],
  ] as const) {
    t.equal(parseOrError(...argv), message)
  }
})

t.test("--version prints the package's version", async (t) => {
  const file = new URL('../../../package.json', import.meta.url)
  const { version } = JSON.parse(readFileSync(file, 'utf8')) as { version: string }
  t.strictSame(parseOrError('--version'), { action: 'print', text: `${version}\n` })
})

t.test(
  '--help lists every option with its description and default, even next to invalid values',
  async (t) => {
    const help = parseOrError('--slots', '0', '--help') as { action: string; text: string }
    t.equal(help.action, 'print')
    const plainHelp = help.text.replace(/\s+/g, ' ')
    for (const name of textOptionNames) {
      const { kind, description } = getOptionDefinition(name)
      const defaultSuffix =
        describeDefault(name) === '' ? '' : ` (default: ${describeDefault(name)})`
      const placeholder = kind.placeholder?.startsWith('[')
        ? kind.placeholder
        : `<${kind.placeholder}>`
      t.ok(
        plainHelp.includes(`${flagName(name)} ${placeholder} ${description}${defaultSuffix}`),
        name,
      )
    }
    for (const [flag, meaning] of cliOnlyFlags) t.ok(plainHelp.includes(`${flag} ${meaning}`), flag)
  },
)

t.test('ctl COMMAND --help describes that command, with only the flags that apply', async (t) => {
  const getHelp = (...words: string[]) =>
    (parseOrError('ctl', ...words, '--help') as { text: string }).text
  t.match(getHelp('reload'), /^Usage: preforkd ctl reload .*--pid.*--force.*--canary/s)
  t.notMatch(getHelp('reload'), /--seconds|Commands:/)
  t.match(getHelp('profile'), /^Usage: preforkd ctl profile N .*--seconds/s)
  t.notMatch(getHelp('profile'), '--force')
  t.match(getHelp(), /^Commands:\n {2}status .*^ {2}reload /ms)
})

t.test(
  'the flags of other servers name the option to use, but not after a subcommand',
  async (t) => {
    for (const [line, message] of [
      ['-w 2', /^unknown option -w: use --kids /],
      ['-w2', /^unknown option -w: use --kids /],
      ['-b 127.0.0.1:80', /^unknown option -b: use --listen /],
      ['--port=80', /^unknown option --port: use --listen /],
      ['--host ::', /^unknown option --host: use --listen /],
      ['--timeout 30', /^unknown option --timeout: use --hang-timeout .* --connection-timeout /],
      ['--max-memory 200MB', /^unknown option --max-memory: use --max-rss .* --kill-rss /],
      ['--max-requests 1', /^unknown option --max-requests: use --max-connections$/],
      ['--handler h.js --metrics 0', /^unknown option --metrics: use --status .* \/metrics$/],
      [
        '--handler h.js --log-format=json',
        /^unknown option --log-format: .* JSON .* --log-file -$/,
      ],
      ['--overload-message busy', /^unknown option --overload-message: use --overload-reply$/],
      ['conform -w', /^unknown option '-w'$/],
    ] as const) {
      t.throws(() => parseFlags(line.split(' ')), { message }, line)
    }
  },
)

t.test("the short help fits on one screen, and has the preforker's flags", async (t) => {
  t.match(shortHelp(), /^(.{0,80}\n){1,24}$/)
  for (const flag of ['--listen PORT', '--slots', '--overload']) t.match(shortHelp(), flag)
})
