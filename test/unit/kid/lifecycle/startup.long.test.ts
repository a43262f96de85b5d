/** How a kid process starts: its hooks, its signals, its descriptors and its errors. */

import { readFileSync } from 'node:fs'
import { test } from 'tap'
import { exitCodes } from '../../../../src/common/errors.js'
import { readProcStat } from '../../../support/harness/processes.js'
import { type KidOptions, spawnKid, startKid } from './run-kid.js'

const linuxOnly = { skip: process.platform !== 'linux' && 'needs Linux' }

test('kid startup: awaits each hook in order, and then reports `idle` with its slots', async (t) => {
  const kid = await spawnKid(t)
  t.strictSame(await kid.readUntil('idle'), [
    'serve',
    'loaded',
    'preload',
    'warm',
    'afterFork',
    'setup',
    'up',
    'idle 4 next clients pings',
  ])
  for (const signal of ['INT', 'HUP', 'WINCH', 'USR1', 'USR2', 'TTIN', 'TTOU'] as const)
    kid.child.kill(`SIG${signal}`)
  t.strictSame(await kid.ask('room'), [], "it ignores the parent's signals")
})

test('kid startup: a kid that drains meanwhile never becomes ready', async (t) => {
  const kid = await spawnKid(t, {
    script: ({ kid, hooks, print }) => {
      hooks.setup = () => {
        print('setup')
        // Ends as soon as the shutdown has begun.
        return new Promise((resolve) => kid.handle.signal.addEventListener('abort', resolve))
      }
    },
  })
  await kid.readUntil('setup')
  kid.child.kill('SIGTERM')
  const { status, lines } = await kid.exit()
  t.equal(status, 0)
  t.notMatch(lines.join('\n'), /^(up|idle|leaving)/m)
  t.ok(lines.includes('teardown'), 'a setup that has finished is torn down')
})

test('kid startup: an unfinished setup gets no teardown', async (t) => {
  const kid = await spawnKid(t, {
    script: ({ hooks }) => Object.assign(hooks, { setup: () => new Promise(() => {}) }),
  })
  await kid.readUntil('afterFork')
  kid.send('leave')
  const { lines } = await kid.exit()
  t.strictSame(lines, ['end', 'finish within 5000', 'exit hook', 'close'])
})

const failures: [title: string, KidOptions, stderr: RegExp, status?: number][] = [
  [
    'no feature serves',
    { script: ({ feature }) => delete feature.serve },
    /^preforkd kid: this build of preforkd does not support handler\n$/,
  ],
  [
    'a hook throws an error',
    {
      script: ({ hooks }) =>
        (hooks.setup = () => Promise.reject(new Error('a', { cause: Error() }))),
    },
    /^preforkd kid: setup failed: Error: a\n( +at .*\n)+$/,
  ],
  [
    'a hook throws a string',
    { script: ({ hooks }) => (hooks.setup = () => Promise.reject('no database')) },
    /^preforkd kid: setup failed: no database\n$/,
  ],
  [
    'a feature fails with a cause',
    {
      script: ({ KidError }) => {
        throw new KidError('cannot load', { cause: new TypeError('a bug') })
      },
    },
    /^preforkd kid: cannot load\nTypeError: a bug\n +at /,
  ],
  [
    'the cause is a syntax error, which Node.js prints',
    {
      script: ({ KidError }) => {
        throw new KidError('cannot load', { cause: new SyntaxError('a typo') })
      },
    },
    /^preforkd kid: cannot load\n.*SyntaxError: a typo.*Node\.js v/s,
    1,
  ],
  ['its parent has already died', { settings: { parent: -1 } }, /^$/, exitCodes.failed],
]

for (const [title, options, stderr, status = exitCodes.kidsCannotStart] of failures) {
  test(`kid startup: fails if ${title}`, async (t) => {
    const exit = await (await spawnKid(t, options)).exit()
    t.match(exit.stderr, stderr)
    t.equal(exit.status, status)
  })
}

test('kid startup: the handler sees a normal process with blocking output', async (t) => {
  const kid = await spawnKid(t, {
    preload: () => {
      process.execPath = '/usr/bin/node (deleted)'
      process.execArgv = [
        '--no-warnings',
        '--inspect-port=127.0.0.1:0',
        '--inspect-publish-uid=stderr',
      ]
    },
    script: ({ print, isNonBlocking, processExports }) => {
      print(`${process.execPath} ${process.execArgv}`)
      print([process.stdout.fd, process.stderr.fd].map(isNonBlocking))
      print(processExports.setuid === process.setuid)
      print(Object.getOwnPropertyDescriptor(process, 'stdout')?.get?.name)
    },
  })
  t.strictSame(await kid.readUntil('serve'), [
    '/usr/bin/node --no-warnings',
    'false,false',
    'true',
    'getStdout',
    'serve',
  ])
})

test('kid startup: works even if a preload has replaced process.stdout', async (t) => {
  for (const [preload, stdout] of [
    [() => Object.defineProperty(process, 'stdout', { value: 'a value' }), 'a value'],
    [
      () => Object.defineProperty(process, 'stdout', { get: () => 'fixed', configurable: false }),
      'fixed',
    ],
  ] as const) {
    const kid = await spawnKid(t, { preload, script: ({ print }) => print(process.stdout) })
    t.strictSame(await kid.readUntil('serve'), [stdout, 'serve'])
  }
})

test('kid startup: an app may close its stdout before Node.js opens the stream', async (t) => {
  const kid = await spawnKid(t, {
    preload: () => Object.defineProperty(process, 'stdout', { get: () => 'a stream' }),
    script: ({ print, closeSync }) => {
      closeSync(1)
      print(process.stdout)
    },
  })
  t.strictSame(await kid.readUntil('serve'), ['a stream', 'serve'])
})

test(
  'kid startup: applies the scheduling option, and makes its descriptors close-on-exec',
  linuxOnly,
  async (t) => {
    const normal = (await startKid(t)).child.pid as number
    const closeOnExec = 0o2000000
    for (const fd of [40, 42, 44]) {
      const [, flags = ''] =
        /flags:\s+(\d+)/.exec(readFileSync(`/proc/${normal}/fdinfo/${fd}`, 'utf8')) ?? []
      t.ok(Number.parseInt(flags, 8) & closeOnExec, `descriptor ${fd} is close-on-exec`)
    }
    const batch = (await startKid(t, { settings: { scheduling: 'batch' } })).child.pid as number
    const ownPolicy = readProcStat(process.pid)?.policy
    t.strictSame(
      [normal, batch].map((pid) => readProcStat(pid)?.policy),
      [ownPolicy, ownPolicy === 0 ? 3 : ownPolicy],
    )
  },
)

test('parent death: a kid is killed even if its command pipe stays open', linuxOnly, async (t) => {
  const kid = await startKid(t, { hasShell: true })
  kid.child.kill('SIGKILL')
  t.strictSame((await kid.exit()).lines, [], 'no shutdown hook runs')
})

test('parent death: a kid checks for it again after changing its uid', async (t) => {
  const kid = await spawnKid(t, {
    preload: () =>
      Object.assign(process, {
        setgid: undefined,
        seteuid: (id: number) => (process.title = `uid ${id}`),
      }),
    script: ({ print }) => {
      process.seteuid?.(5)
      print(`${process.title}, ${process.setgid}`)
      // Node.js 20 ignores a new value for the existing property.
      Reflect.deleteProperty(process, 'ppid')
      Object.defineProperty(process, 'ppid', { value: -1 })
      process.seteuid?.(6)
      print('survived')
    },
  })
  t.strictSame(await kid.exit(), {
    status: exitCodes.failed,
    lines: ['uid 5, undefined'],
    stderr: '',
  })
})

test('kid startup: only the first kid warns of an untested Node.js', async (t) => {
  const preload = () => {
    Object.defineProperty(process.versions, 'node', {
      value: `${Number.parseInt(process.versions.node, 10)}.999.0`,
    })
    Reflect.deleteProperty(process, '_debugEnd')
  }
  for (const [index, settings, isWarned] of [
    ['0', {}, true],
    ['1', {}, false],
    ['0', { primaryPid: process.pid }, false],
  ] as const) {
    const kid = await startKid(t, { preload, settings, env: { PREFORKD_INDEX: index } })
    kid.send('leave')
    t.equal((await kid.exit()).stderr.includes('untested Node.js'), isWarned)
  }
})

test("kid startup: hides /proc/self/fd/N from argv, but keeps the user's Node.js flags", async (t) => {
  const preload = () => {
    const [script, ...execArgv] = String(process.env.COMMAND_LINE).split(' ')
    Object.assign(process, { argv: ['node', script, 'kid.cjs'], execArgv, mainModule: 'main' })
  }
  const flag = '--preserve-symlinks-main'
  for (const [COMMAND_LINE, expected] of [
    [`/proc/self/fd/9 ${flag} -a`, 'node,kid.cjs,-a,'],
    ['/proc/self/fd/9 -a', 'node,/proc/self/fd/9,kid.cjs,-a,main'],
    [`kid.js ${flag}`, `node,kid.js,kid.cjs,${flag},main`],
  ]) {
    const kid = await spawnKid(t, {
      preload,
      env: { COMMAND_LINE },
      script: ({ print }) => print([process.argv, process.execArgv, process.mainModule]),
    })
    t.strictSame(await kid.readUntil('serve'), [expected, 'serve'])
  }
})

test("app preload: attaches the features before the app runs, but not in the app's child processes", async (t) => {
  const options: KidOptions = {
    preload: () => process.execArgv.push('-a', '--import', 'kid.js'),
    script: ({ print, feature }) => {
      print(`attached with ${process.execArgv}`)
      feature.serve = () => new Promise(() => {})
    },
  }
  const kid = await spawnKid(t, { ...options, env: { KID_ENTRY: 'app' } })
  t.strictSame(await kid.readUntil('program'), ['attached with -a', 'program runs'])
  const env = { KID_ENTRY: 'app', PREFORKD_PROTOCOL: undefined }
  const childOfProgram = await spawnKid(t, { ...options, env })
  t.strictSame(await childOfProgram.exit(), { status: 0, lines: ['program runs'], stderr: '' })
})
