/** Tests the options: defaults, limits, conflicts and the exact error messages. */

import { availableParallelism } from 'node:os'
import { resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { pino } from 'pino'
import t, { type Test } from 'tap'
import { MAX_DURATION_MS } from '../../../src/options/durations.js'
import { checkOption, parseOptions } from '../../../src/options/parse.js'
import {
  formatDefaultValue,
  getOptionDefinition,
  hookNames,
  type OptionName,
  type Options,
  optionNames,
  type PreforkerOptions,
} from '../../../src/options/registry.js'
import { needsMissingFeature, withoutMissingOptions } from './missing-features.js'
import { usageErrorOf } from './usage-error.js'

const cpus = availableParallelism()

const errorFor = (input: unknown) => usageErrorOf(() => parseOptions(input as PreforkerOptions))

/** The defaults for a plain TCP handler, where the manual gives a description or several values. */
const computedDefaults: Partial<Options> = {
  serves: { kind: 'handler', path: resolve('h.js'), protocol: 'tcp' },
  startKids: Math.min(cpus, 4),
  maxSpare: 4,
  maxKids: Math.max(16, 2 * cpus),
  fixed: false,
  listen: parseOptions({ handler: 'h.js', listen: '8000' }).listen,
  slots: 1,
  acceptTimeout: 1_000,
  hangTimeout: 30_000,
  leaveTimeout: 30_000,
  skipGone: 'off',
  messages: 'off',
  nodeArgs: [],
  accessLogExclude: [],
  statusHosts: [],
  env: {},
  hooks: {},
  isSingle: false,
  isSingleByDefault: false,
  given: ['handler'],
}
const optionsWithoutDefault: readonly OptionName[] = [
  ...(['reloadStep', 'maxOrders', 'overloadReply', 'firstByteTimeout', 'headersTimeout'] as const),
  ...([
    'requestTimeout',
    'sendTimeout',
    'keepAliveTimeout',
    'drainGrace',
    'timeZone',
    'allowFrom',
    'tlsKey',
    'user',
  ] as const),
  ...(['group', 'name', 'kidShutdown', 'umask', 'chdir', 'pidFile', 'logFile', 'control'] as const),
]

t.test('parseOptions: the defaults match the manual', async (t) => {
  const { policies: _, ...options }: Record<string, unknown> = {
    ...parseOptions({ handler: 'h.js' }),
  }
  const documentedNames = optionNames.filter(
    (name) => name in options && !(name in computedDefaults),
  )
  const expected = documentedNames.map((name) => {
    const text = optionsWithoutDefault.includes(name) ? '' : formatDefaultValue(name)
    return [name, text === '' ? undefined : getOptionDefinition(name).kind.parse(text, name)]
  })
  // The server has these options even without their features.
  const fixedOptions = { blocking: 'off', waitReady: 'off', proxyProtocol: 'off' }
  t.strictSame(
    options,
    withoutMissingOptions({
      ...fixedOptions,
      ...Object.fromEntries(expected),
      ...computedDefaults,
    }),
  )
})

t.test('parseOptions: accepts and normalizes valid values', async (t) => {
  const unchangedOptions: PreforkerOptions[] = [
    { maxConnections: 1_000_000_000 },
    { maxConnectionsJitter: 0 },
    { maxRss: 2 ** 30 },
    { user: 'www-data', group: 0 },
    { name: 'shop no. 1' },
    { name: 'Bäckerei' },
    { name: 'x'.repeat(32) },
    { nodeArgs: ['--import', './a.mjs', '-C', 'dev', '--max-old-space-size=99'] },
    { preload: 'required' },
    { scheduling: 'normal' },
    { kidShutdown: 'off' },
    { seccomp: 'off' },
    { umask: 0o77 },
    { startKids: 2, maxKids: 2 },
    { slots: 10_000, backlog: 65_535 },
    { stopTimeout: MAX_DURATION_MS },
    { lateAfter: 'never', maxOrders: 1 },
    { firstByteTimeout: 30_000 },
    { overload: 'abrupt', overloadReply: 'no' },
    { overloadReply: 'http' },
    { pick: 'fair', logLevel: 'silent' },
    { env: { A: '', B: 'b=c' } },
  ]
  const validCases: [PreforkerOptions, object][] = [
    ...unchangedOptions.map((input): [PreforkerOptions, object] => [input, input]),
    [{ handler: '/a/h.js' }, { serves: { kind: 'handler', path: '/a/h.js' } }],
    [{ handler: pathToFileURL('/a/h h.js') }, { serves: { path: '/a/h h.js' } }],
    [{ handler: 'file:///a/h%20h.js' }, { serves: { path: '/a/h h.js' } }],
    [{ protocol: 'http' }, { serves: { protocol: 'http' } }],
    [{ kid: 'exec ./kid -v' }, { serves: { kind: 'kid', command: 'exec ./kid -v' } }],
    [{ kid: ['../kid', '-v'] }, { serves: { kind: 'kid', command: ['../kid', '-v'] } }],
    [{ kids: 3 }, { fixed: true, startKids: 3, minSpare: 3, maxSpare: 3, maxKids: 3 }],
    [{ maxKids: 1 }, { fixed: false, startKids: 1, minSpare: 1, maxKids: 1 }],
    [{ maxSpare: 1 }, { startKids: 1, minSpare: 1, maxSpare: 1 }],
    [{ minSpare: 9 }, { minSpare: 9, maxSpare: 9 }],
    [{ minSpare: 0 }, { startKids: 0, minSpare: 0, maxSpare: 4, idleTimeout: 60_000 }],
    [
      { minSpare: 0, startKids: 2, idleTimeout: 'off' },
      { startKids: 2, idleTimeout: undefined },
    ],
    [
      { minSpare: 0, startKids: 0, idleTimeout: '5s' },
      { startKids: 0, idleTimeout: 5_000 },
    ],
    [{ maxConnectionsJitter: '25%' }, { maxConnectionsJitter: 0.25 }],
    [{ maxConnectionsJitter: '12.5' }, { maxConnectionsJitter: 0.125 }],
    [{ maxConnectionsJitter: 100 }, { maxConnectionsJitter: 1 }],
    [
      { maxAge: '1h', maxRss: '300MB' },
      { maxAge: 3_600_000, maxRss: 300_000_000 },
    ],
    [
      { maxAge: 'off', maxRss: 'off' },
      { maxAge: undefined, maxRss: undefined },
    ],
    [
      { user: '1000', group: 'COMPANY\\web' },
      { user: 1000, group: 'COMPANY\\web' },
    ],
    [{ watch: false }, { watch: undefined }],
    [{ watch: true }, { watch: [] }],
    [{ watch: 'views' }, { watch: [resolve('views')] }],
    [{ watch: ['on', '/a', '/b'] }, { watch: ['/a', '/b'] }],
    [{ inspectKids: 'off' }, { inspectKids: undefined }],
    [{ inspectKids: 'on' }, { inspectKids: { host: '127.0.0.1', port: 9_229 } }],
    [{ inspectKids: 9_300 }, { inspectKids: { host: '127.0.0.1', port: 9_300 } }],
    [{ inspectKids: '9300' }, { inspectKids: { host: '127.0.0.1', port: 9_300 } }],
    [{ inspectKids: 'dev.local:9300' }, { inspectKids: { host: 'dev.local', port: 9_300 } }],
    [{ inspectKids: '[::1]:9300' }, { inspectKids: { host: '[::1]', port: 9_300 } }],
    [{ inspectKids: 65_532, kids: 4 }, { inspectKids: { host: '127.0.0.1', port: 65_532 } }],
    [{ logFile: '/dev/stderr' }, { logFile: undefined }],
    [{ logFile: '/dev/stdout' }, { logFile: '-' }],
    [{ umask: '027' }, { umask: 0o027 }],
    [{ umask: '0007' }, { umask: 0o007 }],
    [
      { chdir: '/srv/../srv', logFile: 'l', pidFile: '/run/p' },
      { chdir: '/srv', logFile: resolve('l'), pidFile: '/run/p' },
    ],
    [
      { acceptTimeout: '2s', stopTimeout: 1 },
      { acceptTimeout: 2_000, stopTimeout: 1 },
    ],
    [{ lateAfter: '7ms' }, { lateAfter: 7 }],
    [{ connectionTimeout: '1m' }, { connectionTimeout: 60_000 }],
    [{ connectionTimeout: 'off' }, { connectionTimeout: undefined }],
    [{ hangTimeout: 'off' }, { hangTimeout: undefined }],
    [
      { shedAfter: '1s', overloadReply: 'no' },
      { shedAfter: 1_000, overloadReply: 'no' },
    ],
    [
      { overload: 'abrupt', shedAfter: 'off' },
      { overload: 'abrupt', shedAfter: undefined },
    ],
    [{ slots: undefined, listen: undefined }, { slots: 1 }],
    [{ overloadReply: 'x'.repeat(4096), overload: 'abrupt' }, { overload: 'abrupt' }],
  ]
  for (const [input, output] of validCases) {
    if (needsMissingFeature(input)) continue
    const source = 'kid' in input || 'handler' in input ? {} : { handler: 'h.js' }
    t.match(parseOptions({ ...source, ...input }), output, JSON.stringify(input))
  }
})

t.test(
  'parseOptions: accepts several listeners, and port 0 repeatedly under different names',
  async (t) => {
    const { listen } = parseOptions({
      handler: 'h',
      listen: [80, 'a=0', 'b=0', 'unix:/x?mode=0600'],
    })
    t.strictSame(listen, [
      { kind: 'loopback', name: '80', port: 80 },
      { kind: 'loopback', name: 'a', port: 0 },
      { kind: 'loopback', name: 'b', port: 0 },
      { kind: 'unix', name: 'unix:/x', path: '/x', mode: 0o600 },
    ])
  },
)

t.test('parseOptions: deep-freezes the result, but not its input', async (t) => {
  const log = pino({ level: 'silent' })
  const input = { kid: ['../kid'], listen: ['8000'], env: { A: '1' }, log }
  const options = parseOptions(input)
  for (const part of [options, options.listen, options.listen[0], options.env, options.serves]) {
    t.ok(Object.isFrozen(part))
  }
  for (const part of [input, input.listen, input.kid, input.env, log])
    t.notOk(Object.isFrozen(part))
  t.equal(options.log, log)
})

const wholeMs = 'from 1 to 2073600000 (24 days), in whole milliseconds'
const aDuration = 'a duration with a unit, such as 500ms, 5s, 2m or 1h'
const aSize = 'a size with a unit, such as 300MB or 1GiB'
const aKid = 'a command line, or a list of a program and its arguments'
const anAddress = '8000, HOST:8000, [::1]:8000, :8000 for all addresses, or unix:/PATH'
const aVariable = 'must be a valid environment variable, without = in its name and without NUL'

/** Each option, what its error says it must be, and invalid values, which the error quotes. */
const invalidValues: readonly (readonly [option: string, expected: string, ...bad: unknown[]])[] = [
  [
    'handler',
    'the path or the file: URL of a module',
    5,
    ' ',
    'a\0',
    'http://a/h.js',
    new URL('http://a/h.js'),
  ],
  ['kid', aKid, ''],
  ['protocol', 'tcp, http or scgi', 'gopher'],
  ['listen', 'an address or a list of addresses', 0.5],
  ['backlog', 'a whole number from 1 to 65535', 65_536],
  ['kids', 'a whole number from 1 to 10000', -1],
  ['startKids', 'a whole number from 0 to 10000', -1],
  ['minSpare', 'a whole number from 0 to 10000', 0.5],
  ['maxSpare', 'a whole number from 1 to 10000', 0],
  ['maxKids', 'a whole number from 1 to 10000', 1e9],
  ['slots', 'a whole number from 1 to 10000', 0, 1.5, '1x', null, Number.NaN],
  ['maxOrders', 'a whole number from 1 to 10000', 0],
  ['idleTimeout', wholeMs, 0],
  ['maxConnections', 'a whole number from 0 to 1000000000', -1],
  ['maxConnectionsJitter', 'a percentage from 0% to 100%', 101, '-5%', true],
  ['maxAge', aDuration, 'old'],
  ['maxRss', 'from 1000000 (1MB) to 1000000000000000 (1000TB), in whole bytes', 300, '1kB'],
  ['maxRss', aSize, '', '300X', '-1GB', '1 GB more'],
  ['maxRss', `${aSize}, or off, or a number of bytes`, null],
  ['maxRss', 'at most 1000TB', '1001TB'],
  ['user', 'the name or ID of a user', '', -1, '4294967295'],
  ['group', 'the name or ID of a group', 'a b'],
  ['umask', 'an octal string such as 027, or a number from 0 to 0o777', '089', 512],
  ['chdir', 'the path of a directory', ''],
  ['logFile', 'the path of a file, or -', 5],
  ['accessLogExclude', 'request paths such as /healthz, without a query string', 'healthz'],
  ['pidFile', 'the path of a file', 'a\0'],
  ['pick', 'warm or fair', 'x'],
  ['logLevel', 'trace, debug, info, warn, error, fatal or silent', 'loud'],
  ['acceptTimeout', aDuration, '-5s'],
  [
    'readyTimeout',
    'at most 24 days (576h)',
    `${MAX_DURATION_MS + 1}ms`,
    '577h',
    `${'9'.repeat(40)}s`,
  ],
  ['readyTimeout', wholeMs, '0s'],
  ['stopTimeout', wholeMs, -1, 0.5, 2 ** 31],
  ['stopTimeout', aDuration, 'off'],
  ['connectionTimeout', aDuration, 'x'],
  ['lateAfter', `${aDuration}, or never, or a number of milliseconds`, true],
  ['overloadReply', 'text', 5],
  [
    'name',
    '1 to 32 printable characters, with no leading or trailing space',
    '',
    ' a',
    'a ',
    ' ',
    'a\nb',
    'a\tb',
    'a\u200b',
    'x'.repeat(33),
    5,
  ],
  ['nodeArgs', 'a list of Node.js flags', '--a --b'],
  [
    'inspectKids',
    'on, off, a port from 1024 to 65535, or HOST:PORT with such a port',
    true,
    '',
    80,
    '1023',
    65_536,
    9_229.5,
    'localhost',
    'a b:9229',
    '::1:9229',
  ],
]

/** Asserts the error for one option. Adds a handler unless the input sets `kid`. */
function assertRejected(t: Test, input: object, message: string): void {
  if (needsMissingFeature(input)) return
  t.equal(errorFor('kid' in input ? input : { handler: 'h.js', ...input }), message)
}

t.test(
  'parseOptions: the error for an invalid value names the option, the expectation and the value',
  async (t) => {
    for (const [option, expected, ...values] of invalidValues) {
      for (const value of values) {
        const quotedValue = typeof value === 'number' ? value : JSON.stringify(value)
        assertRejected(t, { [option]: value }, `${option} must be ${expected}, not ${quotedValue}`)
      }
    }
    for (const [nodeArgs, word, why] of [
      [
        ['--inspect=9229'],
        0,
        'all kids would use the same port; use inspectKids to give each its own',
      ],
      [
        ['--enable-source-maps', '--watch-path', './src'],
        1,
        'use the watch option of preforkd instead',
      ],
      [['-e', '1'], 0, 'with this flag, Node.js would not run the kid'],
      [['main.js'], 0, 'it is not a flag, so Node.js would run it instead of the kid'],
      [['--import ./a.mjs'], 0, 'pass the value as a separate item, or after ='],
    ] as const) {
      const message = `nodeArgs must contain Node.js flags for kids, not "${nodeArgs[word]}": ${why}`
      assertRejected(t, { nodeArgs }, message)
    }
    const networksMessage =
      'must contain only addresses, networks such as 10.0.0.0/8, loopback or unix'
    for (const [trustedProxies, bad] of [
      ['10.0.0.0/8, 10.0.0.0/33', '10.0.0.0/33'],
      [['localhost'], 'localhost'],
      ['', ''],
    ]) {
      const input = { proxyProtocol: 'required', trustedProxies }
      assertRejected(t, input, `trustedProxies ${networksMessage}, not "${bad}"`)
    }
    t.equal(errorFor(null), 'options must be an object, not null')
    t.equal(errorFor('h.js'), 'options must be an object, not "h.js"')
    for (const [input, message] of [
      [{ kid: [] }, `kid must be ${aKid}, not an empty list`],
      [{ kid: ['a', 1] }, `kid must be ${aKid}, not a list`],
      [{ listen: [] }, 'listen must be an address or a list of addresses, not an empty list'],
      [{ listen: ['8000', 'x'] }, `listen must be ${anAddress}, not "x"`],
      [{ maxRss: '300' }, `maxRss must be ${aSize}, not "300": add a unit, 300MB or 300MiB`],
      [{ overload: () => {} }, 'overload must be graceful or abrupt, not a function'],
      [
        { acceptTimeout: '5' },
        `acceptTimeout must be ${aDuration}, not "5": add a unit, 5s or 5ms`,
      ],
      [
        { acceptTimeout: {} },
        `acceptTimeout must be ${aDuration}, or a number of milliseconds, not an object`,
      ],
      [
        { firstByteTimeout: [] },
        `firstByteTimeout must be ${aDuration}, or off, or a number of milliseconds, not an empty list`,
      ],
      [{ overloadReply: '' }, 'overloadReply must be from 1 to 4096 bytes long, not 0'],
      [
        { overloadReply: 'ü'.repeat(2_049) },
        'overloadReply must be from 1 to 4096 bytes long, not 4098',
      ],
      [{ nodeArgs: [5] }, 'nodeArgs.0 must be a Node.js flag or its value, not 5'],
      [{ nodeArgs: ['--a', ''] }, 'nodeArgs.1 must be a Node.js flag or its value, not ""'],
      [
        { inspectKids: 65_533, kids: 4 },
        'inspectKids (from port 65533) must leave a port for each of 4 kids: 65535 is the last',
      ],
      [
        { log: {} },
        "log must be a pino logger, not an object: the built-in log is set with logLevel and logFile, and logLevel: 'silent' turns it off",
      ],
      [
        { logger: false },
        `unknown option "logger": use logLevel: 'silent' for no log, or log for your own pino logger`,
      ],
      [{ env: [] }, 'env must be an object with string values, not an empty list'],
      [{ env: { A: 1 } }, 'env.A must be text, not 1'],
      [{ env: { 'A=': '' } }, `env.A= ${aVariable}`],
      [{ env: { A: '\0' } }, `env.A ${aVariable}`],
      [{ handlr: 'h.js' }, 'unknown option "handlr", did you mean handler?'],
      [{ minConnections: 1 }, 'unknown option "minConnections"'],
      [{ 'max-kids': 1 }, 'unknown option "max-kids", did you mean maxKids?'],
      [{ overloadMessage: 'busy' }, 'unknown option "overloadMessage": use overloadReply'],
      [{ workers: 1 }, 'unknown option "workers": use kids'],
      [
        { port: 1 },
        `unknown option "port": use listen, such as '3000' for localhost only, or '0.0.0.0:3000'`,
      ],
      [{ frobnicate: 1 }, 'unknown option "frobnicate"'],
    ] as const) {
      assertRejected(t, input, message)
    }
    for (const name of ['PREFORKD_KID', 'LISTEN_FDS']) {
      const message = `env.${name} is reserved: preforkd sets it for each kid`
      assertRejected(t, { env: { [name]: '1' } }, message)
    }
  },
)

t.test('parseOptions: keeps hooks as they are, and accepts only functions', async (t) => {
  const hooks = Object.fromEntries(hookNames.map((name) => [name, () => {}]))
  t.strictSame(parseOptions({ handler: 'h', ...hooks }).hooks, hooks)
  const { onReady } = hooks
  t.strictSame(parseOptions({ handler: 'h', onReady }).hooks, { onReady })
  t.notOk(Object.isFrozen(onReady), "the caller's function is not frozen")
  for (const name of hookNames)
    t.equal(errorFor({ handler: 'h', [name]: 1 }), `${name} must be a function, not 1`)
})

/** Conflicting options, written as `name=value`, and the expected error. */
const conflicts: Readonly<Record<string, string>> = {
  '': 'one of these options is required: handler (a module that serves connections), app (a Node.js app that calls listen()), program (a command to run per connection), kid (a command that implements the kid protocol) or server (a command that accepts connections itself)',
  'handler=h kid=k':
    'handler and kid cannot be combined: only one of them can serve the connections',
  'program=cat server=s':
    'program and server cannot be combined: only one of them can serve the connections',
  'program=cat protocol=http':
    'protocol "http" and program cannot be combined: only a handler module has a protocol',
  'kid=k proxyProtocol=required':
    'proxyProtocol "required" and kid cannot be combined: preforkd reads the header only for a handler module or an app',
  'handler=h listen=0.0.0.0:443?tls':
    'listen "0.0.0.0:443?tls" requires tlsCert: TLS needs a certificate',
  'handler=h tlsCert=a.pem':
    'tlsCert requires an address like "0.0.0.0:443?tls" in listen: other addresses do not use TLS',
  'handler=h listen=443?tls tlsCert=a.pem tlsCert=b.pem tlsKey=a.key':
    'tlsKey must have one file per tlsCert, 2 instead of 1: each certificate needs its own key',
  'app=server.js listen=443?tls':
    'listen "443?tls" and app cannot be combined: an app sets up TLS itself, for example with https.createServer',
  'app=server.js listen=443?tls tlsCert=a.pem':
    'tlsCert and app cannot be combined: an app sets up TLS itself, for example with https.createServer',
  'handler=h blocking=on listen=443?tls tlsCert=a.pem':
    'tlsCert and blocking "on" cannot be combined: TLS in Node.js needs the event loop',
  'handler=h blocking=on hangTimeout=1m':
    'blocking "on" and hangTimeout cannot be combined: a blocking handler always blocks the event loop, so set connectionTimeout instead',
  'program=cat listen=443?tls tlsCert=a.pem':
    'tlsCert and program cannot be combined: preforkd terminates TLS only for a handler module',
  'handler=h listen=443?tls tlsCert=a.pem tlsClients=ask':
    'tlsClients requires tlsCert and tlsCa: client certificates must be verified against a CA',
  'handler=h listen=443?tls tlsCert=a.pem tlsCa=ca.pem':
    'tlsCa requires tlsClients "ask" or "require": otherwise no client is asked for a certificate',
  'program=cat firstByteTimeout=1s':
    'firstByteTimeout and program cannot be combined: it applies only to connections served by a handler module or an app',
  'kid=k maxDetached=3':
    'maxDetached and kid cannot be combined: it applies only to connections served by a handler module or an app',
  'kid=k nodeArgs=--enable-source-maps':
    'nodeArgs and kid cannot be combined: it applies only to kids that preforkd runs with Node.js',
  'server=s nodeArgs=--enable-source-maps':
    'nodeArgs and server cannot be combined: it applies only to kids that preforkd runs with Node.js',
  'kid=k inspectKids=on':
    'inspectKids and kid cannot be combined: it applies only to kids that preforkd runs with Node.js',
  'handler=h requestTimeout=1s':
    'requestTimeout requires protocol "http" or "scgi": an app sets the timeouts of its own server, and a plain connection has no requests',
  'handler=h keepAliveTimeout=1s protocol=scgi':
    'keepAliveTimeout requires protocol "http": it applies only to HTTP handler modules, and an app sets keepAliveTimeout on its own server',
  'handler=h accessLog=-':
    'accessLog requires protocol "http" or "scgi", or app: plain connections have no requests',
  'handler=h waitReady=on': 'waitReady requires app: a handler module uses setup instead',
  'handler=h warmupDelay=1s':
    'warmupDelay requires server: it staggers the starts of external servers',
  'server=s slots=2':
    'server and slots cannot be combined: the parent cannot see connections that a server accepts itself',
  'server=s maxKids=2':
    'server and maxKids cannot be combined: the parent cannot tell which kids are idle, so use a fixed number, such as kids 4',
  'handler=h kids=4 startKids=2':
    'kids and startKids cannot be combined: kids sets a fixed pool size, but startKids is for an autoscaling pool',
  'handler=h kids=4 maxKids=4':
    'kids and maxKids cannot be combined: kids sets a fixed pool size, but maxKids is for an autoscaling pool',
  'handler=h kids=4 minSpare=4':
    'kids and minSpare cannot be combined: kids sets a fixed pool size, but minSpare is for an autoscaling pool',
  'handler=h kids=4 maxSpare=4':
    'kids and maxSpare cannot be combined: kids sets a fixed pool size, but maxSpare is for an autoscaling pool',
  'handler=h minSpare=4 maxKids=3':
    'minSpare (4) must be at most maxKids (3 as given): the pool never grows beyond that',
  'handler=h minSpare=4 maxSpare=3':
    'minSpare (4) must be at most maxSpare (3): kids would be started and retired endlessly',
  'handler=h startKids=0':
    'startKids (0) must be at least 1 unless minSpare is 0: minSpare (1) requires idle kids at startup',
  'handler=h startKids=4 maxKids=3':
    'startKids (4) must be at most maxKids (3 as given): the pool never grows beyond that',
  'handler=h startKids=9999': `startKids (9999) must be at most maxKids (${Math.max(16, 2 * cpus)} by default): the pool never grows beyond that`,
  'handler=h lateAfter=1s':
    'lateAfter (1000 ms) must be shorter than acceptTimeout (1000 ms): an order must count as late before its kid is killed',
  'handler=h acceptTimeout=3ms':
    'lateAfter (5 ms) must be shorter than acceptTimeout (3 ms): an order must count as late before its kid is killed',
  'handler=h shedAfter=10ms overload=abrupt':
    'shedAfter and overload "abrupt" cannot be combined: abrupt closes connections immediately, so none ever waits',
  'handler=h shedAfter=10ms listen=8000 listen=unix:/x':
    'shedAfter and listen "unix:/x" cannot be combined: the system does not report the queue length of a Unix socket',
  'handler=h listen=8000 listen=a=8000': 'listen lists the address "8000" twice',
  'handler=h listen=a=1 listen=a=2':
    'listen lists the name "a" twice: put a unique NAME= before each address',
  'handler=h listen=0 listen=0':
    'listen lists the name "0" twice: put a unique NAME= before each address',
}

/** Parses the `name=value` notation of that table. */
function parseCase(words: string): PreforkerOptions {
  const options: Record<string, string | string[]> = {}
  for (const word of words.split(' ').filter(Boolean)) {
    const [name = '', value = ''] = word.split(/=(.*)/)
    const before = options[name]
    if (before !== undefined) options[name] = [before, value].flat()
    else options[name] = name === 'nodeArgs' ? [value] : value
  }
  return options
}

t.test(
  'parseOptions: the error for conflicting options names both and gives the reason',
  async (t) => {
    for (const [words, message] of Object.entries(conflicts)) {
      const input = parseCase(words)
      if (!needsMissingFeature(input)) t.equal(errorFor(input), message)
    }
    const log = pino({ level: 'silent' })
    t.match(errorFor({ handler: 'h', log, logFile: '/l' }), /^log and logFile cannot be combined: /)
    t.match(
      errorFor({ handler: 'h', log, logSeverity: 'on' }),
      /^log and logSeverity "on" cannot be combined/,
    )
  },
)

t.test(
  "checkOption: validates one option, and uses the user's name for it in the error",
  async (t) => {
    const errorFor = (...args: Parameters<typeof checkOption>) =>
      usageErrorOf(() => checkOption(...args))
    t.equal(
      errorFor('slots', 0, '--slots'),
      '--slots must be a whole number from 1 to 10000, not 0',
    )
    t.equal(errorFor('env', { A: 1 }, 'env in c.js'), 'env.A in c.js must be text, not 1')
    t.equal(errorFor('slots', 1, '--slots'), 'not refused')
  },
)
