/**
 * Configuration: the precedence of its sources, the accepted file formats, and the text of each
 * error.
 */

import { mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { type Test, test } from 'tap'
import { readConfiguration } from '../../../src/cli/configuration.js'
import { parseFlags } from '../../../src/cli/flags.js'
import type { ServerFlags } from '../../../src/cli/server-flags.js'
import { UsageError } from '../../../src/common/errors.js'
import { parseOptions } from '../../../src/options/parse.js'

/** The minimal environment for a valid server. */
const handlerEnv = { PREFORKD_HANDLER: '/h.js' }

interface ConfigSources {
  argv?: readonly string[]
  env?: NodeJS.ProcessEnv
  /** The files in the working directory. */
  files?: Record<string, string>
}

const serverFlags = (argv: readonly string[]) => parseFlags(argv) as ServerFlags

async function configure(t: Test, { argv = [], env = {}, files = {} }: ConfigSources) {
  const cwd = t.testdir(files)
  const maskCwd = (message: string) => message.replaceAll(cwd, 'CWD')
  try {
    const {
      explicitOptions: options,
      origins,
      file,
    } = await readConfiguration(serverFlags(argv), env, cwd)
    // `control` is the only option whose default differs for the CLI.
    if (origins.get('control') === 'default') {
      t.equal(options.control, 'on')
      delete options.control
    }
    return { options, origins, file: file && basename(file), cwd }
  } catch (error) {
    if (error instanceof UsageError) return { refusal: maskCwd(error.message), cwd }
    throw error
  }
}

/** Returns the explicit options, or the error message. */
async function optionsOrError(
  t: Test,
  argv: readonly string[],
  env: NodeJS.ProcessEnv = {},
): Promise<unknown> {
  const { options, refusal } = await configure(t, { argv, env })
  return refusal ?? options
}

test('configuration: every option has a flag, and its value is parsed to the right type', async (t) => {
  /** These values are passed through unchanged. */
  const plainOptions = {
    protocol: 'tcp',
    backlog: 10,
    startKids: 2,
    maxKids: 4,
    pick: 'fair',
    maxOrders: 1,
    lateAfter: 'never',
    overload: 'graceful',
    shedAfter: '1s',
    acceptTimeout: '2s',
    readyTimeout: '3s',
    connectionTimeout: 'off',
    firstByteTimeout: '500ms',
    stopTimeout: '1m',
    logLevel: 'debug',
    minSpare: 0,
    maxSpare: 3,
    idleTimeout: '9s',
    maxConnections: 7,
    maxConnectionsJitter: '5%',
    maxAge: '1h',
    maxRss: '300MB',
    name: 'shop no. 1',
    user: 'www-data',
    group: '33',
    umask: '027',
    chdir: '/srv',
    pidFile: '/run/p',
  }
  const flagOf = (name: string) => `--${name.replace(/[A-Z]/g, '-$&').toLowerCase()}`
  const argv = [
    ...Object.entries(plainOptions).flatMap(([name, value]) => [flagOf(name), `${value}`]),
    '--handler',
    'h.js',
    '--listen',
    '8000',
    '--listen',
    'b=9000',
    '--slots=8',
    '--overload-reply',
    'HTTP/1.1 503\\r\\n\\r\\n\\\\x',
    '--log-file',
    'l.log',
    '--inspect-kids',
    '--node-args',
    '-C',
    '--node-args=dev',
  ]
  const { options, cwd } = await configure(t, { argv })
  t.strictSame(options, {
    ...plainOptions,
    handler: join(cwd, 'h.js'),
    listen: ['8000', 'b=9000'],
    slots: 8,
    overloadReply: 'HTTP/1.1 503\r\n\r\n\\x',
    logFile: join(cwd, 'l.log'),
    inspectKids: 'on',
    nodeArgs: ['-C', 'dev'],
  })
  t.strictSame(await optionsOrError(t, ['--kid', 'exec ./kid', '--kids', '3']), {
    kid: 'exec ./kid',
    kids: 3,
  })
})

test('configuration: flags override variables, and variables override WEB_CONCURRENCY', async (t) => {
  const env = { PREFORKD_HANDLER: '/e.js', PREFORKD_SLOTS: '2', WEB_CONCURRENCY: '7' }
  t.strictSame(await optionsOrError(t, [], env), { handler: '/e.js', slots: 2, kids: 7 })
  t.strictSame(await optionsOrError(t, ['--slots', '3'], env), {
    handler: '/e.js',
    slots: 3,
    kids: 7,
  })
  const extraOptions = async (argv: string[], variables: NodeJS.ProcessEnv) => {
    const { options } = await configure(t, { argv, env: { ...handlerEnv, ...variables } })
    const { handler: _, ...rest } = options ?? {}
    return rest
  }
  t.strictSame(await extraOptions([], { PREFORKD_LISTEN: '8000,b=unix:/b' }), {
    listen: ['8000', 'b=unix:/b'],
  })
  t.strictSame(await extraOptions(['--listen', '1'], { PREFORKD_LISTEN: '80,81' }), {
    listen: ['1'],
  })
  t.strictSame(
    await extraOptions(['--kids=auto'], { PREFORKD_KIDS: '2', WEB_CONCURRENCY: '7' }),
    { kids: 7 },
    'auto is unset',
  )
  t.strictSame(await extraOptions([], { PREFORKD_LATE_AFTER: '9ms' }), { lateAfter: '9ms' })
  t.strictSame(
    await extraOptions([], { PREFORKD_SLOTS: '', WEB_CONCURRENCY: '' }),
    {},
    'empty is unset',
  )
  t.strictSame(
    await extraOptions([], { SLOTS: '5', PREFORKD_OTHER: 'x' }),
    {},
    'unrelated variables are ignored',
  )
  t.strictSame(
    await extraOptions([], { PREFORKD_KID: '3', PREFORKD_PROTOCOL: '1', LISTEN_FDS: '1' }),
    {},
  )
})

test('--single: implies kids 1 and reloadStep 0, and overrides sources of lower precedence', async (t) => {
  const single = { startKids: 1, maxKids: 1, reloadStep: 0 }
  const file = (options: object) => ({ 'preforkd.config.json': JSON.stringify(options) })
  const rows: [ConfigSources, object | string][] = [
    [{ argv: ['--single=on'] }, single],
    [{ argv: ['--single=on', '--kids=1', '--reload-step=0'] }, single],
    [{ env: { PREFORKD_SINGLE: 'on', WEB_CONCURRENCY: '7' } }, single],
    [{ argv: ['--single=on'], files: file({ maxKids: 4, reloadStep: 'all' }) }, single],
    [{ argv: ['--kids=1'], files: file({ single: true }) }, single],
    [{ argv: ['--single=off'], files: file({ single: true }) }, { fixed: false }],
    [{ argv: ['--single=on', '--kids=2'] }, 'single "on" and kids cannot be combined'],
    [{ argv: ['--single=on', '--reload-step=1'] }, 'and reloadStep cannot be combined'],
    [{ argv: ['--single=on', '--canary=1m'] }, 'canary is not possible'],
  ]
  for (const [sources, expected] of rows) {
    const env = { ...handlerEnv, ...sources.env }
    const { options, refusal } = await configure(t, { ...sources, env })
    t.match(refusal ?? parseOptions(options), expected, JSON.stringify(sources))
  }
})

test('configuration: WEB_CONCURRENCY is ignored only while a schedule is in effect', async (t) => {
  const file = (schedule: string) => ({ 'preforkd.config.json': JSON.stringify({ schedule }) })
  const rows: [ConfigSources, kids: number | undefined][] = [
    [{ argv: ['--schedule=off'] }, 7],
    [{ env: { PREFORKD_SCHEDULE: 'off' } }, 7],
    [{ files: file('off') }, 7],
    [{ argv: ['--schedule=off'], files: file('@daily') }, 7],
    [{ argv: ['--schedule=auto'], files: file('@daily') }, 7],
    [{ argv: ['--schedule=@daily'], files: file('off') }, undefined],
  ]
  for (const [sources, kids] of rows) {
    const app = { PREFORKD_APP: '/a.js', PREFORKD_LISTEN: 'off', WEB_CONCURRENCY: '7' }
    const { options, refusal } = await configure(t, { ...sources, env: { ...app, ...sources.env } })
    t.strictSame([refusal, options?.kids], [undefined, kids], JSON.stringify(sources))
  }
})

test('configuration: variables override the file, and the file overrides WEB_CONCURRENCY', async (t) => {
  const files = {
    'preforkd.config.mjs': 'export default { handler: "/f.js", slots: 4, backlog: 9, kids: 2 }',
  }
  const env = { PREFORKD_SLOTS: '3', WEB_CONCURRENCY: '7' }
  const { options, origins, file } = await configure(t, { argv: ['--backlog', '5'], env, files })
  t.strictSame(options, { backlog: 5, slots: 3, handler: '/f.js', kids: 2 })
  t.equal(file, 'preforkd.config.mjs')
  const originByName = Object.fromEntries(origins ?? [])
  t.match(originByName, { backlog: 'flag', slots: 'environment', handler: 'file', kids: 'file' })
  t.match(originByName, { listen: 'default', maxRss: 'default', startKids: 'default' })
  const { options: other, origins: others } = await configure(t, {
    env: { WEB_CONCURRENCY: '7' },
    files: { 'preforkd.config.json': '{"handler": "/f.js"}' },
  })
  t.strictSame(other, { handler: '/f.js', kids: 7 })
  t.equal(others?.get('kids'), 'environment')
})

/** The configuration of an HTTP app. */
const httpAppConfig = '{"handler": "h.js", "protocol": "http", "maxDetached": 5}'

test('configuration: of two exclusive options, the one from the higher-precedence source wins', async (t) => {
  t.strictSame(await optionsOrError(t, ['--kid', 'k'], { PREFORKD_HANDLER: 'h.js' }), { kid: 'k' })
  for (const name of ['program', 'server']) {
    t.strictSame(await optionsOrError(t, [`--${name}`, 'cat'], handlerEnv), { [name]: 'cat' })
    const sources = { argv: [`--${name}`, 'cat'], files: { 'preforkd.config.json': httpAppConfig } }
    t.strictSame(
      (await configure(t, sources)).options,
      { [name]: 'cat' },
      'options that depend on the overridden one are dropped too',
    )
  }
  t.equal(
    await optionsOrError(t, ['--node-args=--no-warnings'], { PREFORKD_SERVER: 's' }),
    'nodeArgs and server cannot be combined: it applies only to kids that preforkd runs with Node.js',
    'a serving option is overridden only by another serving option',
  )
  const poolEnv = { ...handlerEnv, PREFORKD_START_KIDS: '1', PREFORKD_MAX_KIDS: '9' }
  t.strictSame(await optionsOrError(t, ['--kids', '3'], poolEnv), { handler: '/h.js', kids: 3 })
  t.strictSame(
    await optionsOrError(t, ['--max-kids', '3'], { ...handlerEnv, PREFORKD_KIDS: '9' }),
    {
      handler: '/h.js',
      maxKids: 3,
    },
  )
  t.equal(
    await optionsOrError(t, [], { ...handlerEnv, PREFORKD_KIDS: '9', PREFORKD_MAX_KIDS: '3' }),
    'kids and maxKids cannot be combined: kids sets a fixed pool size, but maxKids is for an autoscaling pool',
    'exclusive options from the same source are an error',
  )
  for (const name of ['KIDS', 'START_KIDS', 'MIN_SPARE', 'MAX_SPARE', 'MAX_KIDS']) {
    const env = { ...handlerEnv, [`PREFORKD_${name}`]: '2', WEB_CONCURRENCY: '7' }
    t.notMatch(await optionsOrError(t, [], env), { kids: 7 })
  }
  const files = { 'preforkd.config.json': '{"kid": "k", "maxKids": 5, "minSpare": 0}' }
  const { options } = await configure(t, { argv: ['--kids', '3'], env: handlerEnv, files })
  t.strictSame(options, { handler: '/h.js', kids: 3 }, 'the file is overridden too')
})

test('configuration: an invalid flag or variable is reported under the name that the user typed', async (t) => {
  const aDuration = 'a duration with a unit, such as 500ms, 5s, 2m or 1h'
  for (const [argv, env, message] of [
    [['--slots', '0'], {}, '--slots must be a whole number from 1 to 10000, not 0'],
    [['--slots='], {}, '--slots must be a whole number from 1 to 10000, not ""'],
    [
      ['--accept-timeout', '5'],
      {},
      `--accept-timeout must be ${aDuration}, not "5": add a unit, 5s or 5ms`,
    ],
    [['--handler', ''], {}, '--handler must be the path or the file: URL of a module, not ""'],
    [
      [],
      { PREFORKD_MAX_KIDS: 'many' },
      'PREFORKD_MAX_KIDS must be a whole number from 1 to 10000, not "many"',
    ],
    [[], { PREFORKD_LISTEN: '8000,' }, /^PREFORKD_LISTEN must be .*, not ""$/],
    [['--listen', '8000', '--listen', 'x'], {}, /^--listen must be .*, not "x"$/],
    [
      [],
      { WEB_CONCURRENCY: 'many' },
      'WEB_CONCURRENCY must be a whole number from 1 to 10000, not "many"',
    ],
  ] as const) {
    t.match(await optionsOrError(t, argv, env), message)
  }
})

test('configuration file: may export an object, a promise or a function, or be JSON', async (t) => {
  for (const [name, text] of [
    ['preforkd.config.mjs', 'export default { handler: "/h.js", slots: 2 }'],
    ['preforkd.config.mjs', 'export default () => ({ handler: "/h.js", slots: 2 })'],
    ['preforkd.config.mjs', 'export default async () => ({ handler: "/h.js", slots: 2 })'],
    ['preforkd.config.mjs', 'export default Promise.resolve({ handler: "/h.js", slots: 2 })'],
    ['preforkd.config.js', 'module.exports = { handler: "/h.js", slots: 2, maxAge: undefined }'],
    ['preforkd.config.json', '{"handler": "/h.js", "slots": 2}'],
  ] as const) {
    // In a package without "type", a .js file is CommonJS.
    const files = { [name]: text, 'package.json': '{}' }
    const { options, file, refusal } = await configure(t, { files })
    t.strictSame(options, { handler: '/h.js', slots: 2 }, refusal ?? text)
    t.equal(file, name)
  }
})

test('configuration file: is selected by flag or variable, or disabled by --no-config', async (t) => {
  const files = {
    'a.mjs': 'export default { slots: 2 }',
    'b.json': '{"slots": 3}',
    'preforkd.config.mjs': 'export default { slots: 4 }',
  }
  const slots = async (argv: string[], env: NodeJS.ProcessEnv = {}) =>
    (await configure(t, { argv, env: { ...handlerEnv, ...env }, files })).options?.slots
  t.equal(await slots([]), 4)
  t.equal(await slots(['--config', 'a.mjs']), 2)
  t.equal(await slots([], { PREFORKD_CONFIG: 'b.json' }), 3)
  t.equal(await slots(['--config', 'a.mjs'], { PREFORKD_CONFIG: 'b.json' }), 2)
  t.equal(await slots([], { PREFORKD_CONFIG: '' }), 4, 'empty is unset')
  t.equal(await slots(['--no-config']), undefined)
  t.equal(await slots(['--no-config'], { PREFORKD_CONFIG: 'b.json' }), undefined)
})

test('configuration file: relative paths are resolved against its directory', async (t) => {
  const cwd = t.testdir({
    etc: {
      'p.json': '{"handler": "../h.js", "chdir": ".", "logFile": "l", "pidFile": "/run/p"}',
      'url.mjs': 'export default { handler: new URL("../h.js", import.meta.url) }',
    },
  })
  const first = await readConfiguration(serverFlags(['--config', 'etc/p.json']), {}, cwd)
  t.strictSame(first.explicitOptions, {
    control: 'on',
    handler: join(cwd, 'h.js'),
    chdir: join(cwd, 'etc'),
    logFile: join(cwd, 'etc/l'),
    pidFile: '/run/p',
  })
  const second = await readConfiguration(serverFlags(['--config', 'etc/url.mjs']), {}, cwd)
  t.match(String(second.explicitOptions.handler), /^file:\/\/.*\/h\.js$/)
})

test('configuration file: a module may set hooks, a logger and an environment', async (t) => {
  const files = {
    'preforkd.config.mjs': `
      const log = { child() {}, debug() {}, info() {}, warn() {}, error() {} }
      export default { handler: '/h.js', log, env: { A: '1' }, onReady() {}, async onStop() {} }`,
  }
  const { options, origins } = await configure(t, { files })
  t.match(options, { env: { A: '1' }, onReady: Function, onStop: Function })
  t.equal(origins?.get('onStop'), 'file')
  const { options: other } = await configure(t, { argv: ['--log-file', '/l'], files })
  t.equal(other?.log, undefined, 'a conflicting flag overrides it')
})

test('configuration file: invalid contents get a one-sentence error that names the file', async (t) => {
  for (const [text, message] of [
    ['export const a = 1, b = 2', 'configuration file FILE has no default export; it exports a, b'],
    ['', 'configuration file FILE has no default export; it exports nothing'],
    [
      'export default 5',
      'configuration file FILE must export an object of options, a list of them, or a function that returns one, not 5',
    ],
    [
      'export default async () => {}',
      'configuration file FILE must export an object of options, a list of them, or a function that returns one, not undefined',
    ],
    ['export default []', 'configuration file FILE has an empty list of servers'],
    ['export default {', /^configuration file FILE failed to load: /],
    ['throw new Error("no\\nway")', 'configuration file FILE failed to load: Error: no'],
    [
      'export default () => { throw new TypeError("no") }',
      'configuration file FILE failed to load: TypeError: no',
    ],
    [
      'import "./nowhere.js"; export default {}',
      /^configuration file FILE failed to load: Error: Cannot find module /,
    ],
    ['export default { slts: 1 }', 'unknown option "slts" in FILE, did you mean slots?'],
    ['export default { config: "x" }', 'unknown option "config" in FILE'],
    [
      'export default { slots: "eight" }',
      'slots in FILE must be a whole number from 1 to 10000, not "eight"',
    ],
    ['export default { env: { A: 1 } }', 'env.A in FILE must be text, not 1'],
    ['export default { onReady: 1 }', 'onReady in FILE must be a function, not 1'],
    [
      'export default { kids: 2, maxKids: 3 }',
      'kids and maxKids cannot be combined: kids sets a fixed pool size, but maxKids is for an autoscaling pool (configuration file: FILE)',
    ],
  ] as const) {
    const files = { 'preforkd.config.mjs': text }
    const { refusal } = await configure(t, { env: handlerEnv, files })
    t.match(refusal?.replaceAll('CWD/preforkd.config.mjs', 'FILE'), message, text)
  }
})

test('configuration file: one of more than 4 MiB is refused before it is parsed', async (t) => {
  const getRefusal = async (name: string, text: string) =>
    (await configure(t, { env: handlerEnv, files: { [name]: text } })).refusal
  t.equal(await getRefusal('preforkd.config.json', '{}'.padEnd(4 * 2 ** 20)), undefined)
  for (const name of ['preforkd.config.json', 'preforkd.config.mjs']) {
    t.equal(
      await getRefusal(name, '{'.padEnd(4 * 2 ** 20 + 1)),
      `configuration file CWD/${name} is larger than the limit of 4 MiB`,
    )
  }
})

test('configuration file: a missing file, a directory, two candidates and bad JSON are errors', async (t) => {
  const getRefusal = async (sources: ConfigSources) =>
    (await configure(t, { env: handlerEnv, ...sources })).refusal
  t.equal(
    await getRefusal({ argv: ['--config', 'c.mjs'] }),
    'configuration file CWD/c.mjs does not exist',
  )
  t.equal(await getRefusal({ argv: ['--config', '.'] }), 'configuration file CWD is not a file')
  t.equal(
    await getRefusal({ files: { 'preforkd.config.js': '', 'preforkd.config.json': '{}' } }),
    'both preforkd.config.js and preforkd.config.json exist in CWD: choose one with --config',
  )
  t.match(
    await getRefusal({ files: { 'preforkd.config.json': '{"slots": }' } }),
    /^configuration file CWD\/preforkd\.config\.json failed to load: SyntaxError: /,
  )
})

test('configuration file: each load sees its current contents', async (t) => {
  const cwd = t.testdir({ 'package.json': '{}' })
  for (const [name, sourceFor] of [
    ['preforkd.config.mjs', (slots: number) => `export default { slots: ${slots} }`],
    ['preforkd.config.js', (slots: number) => `module.exports = { slots: ${slots} }`],
    ['preforkd.config.json', (slots: number) => `{"slots": ${slots}}`],
  ] as const) {
    for (const slots of [1, 2, 3]) {
      writeFileSync(join(cwd, name), sourceFor(slots))
      const { options } = await readConfiguration(serverFlags([]), handlerEnv, cwd)
      t.equal(options.slots, slots, name)
    }
    rmSync(join(cwd, name))
  }
  mkdirSync(join(cwd, 'preforkd.config.mjs'))
  await t.rejects(
    readConfiguration(serverFlags([]), handlerEnv, cwd),
    new UsageError(`configuration file ${join(cwd, 'preforkd.config.mjs')} is not a file`),
  )
})
