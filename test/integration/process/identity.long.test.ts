/** The user that kids run as, checked in /proc and by trying to regain root. */

import { spawnSync } from 'node:child_process'
import { statSync } from 'node:fs'
import { type Test, test } from 'tap'
import { isAlive, signal, waitUntil } from '../../support/harness/processes.js'
import { CliRun, startServer } from '../../support/harness/run.js'
import { withServerUnless } from '../../support/harness/server-helpers.js'
import {
  fixture,
  handlerOptions,
  type ServerOptions,
  type TestServer,
  withServer,
} from '../../support/harness/test-server.js'
import { noOtherUser, userNobody } from './another-user.js'

/** The output of the fixture `tells-what-it-has`. */
interface ProcessReport {
  readonly status: string
  readonly env: Record<string, string>
  readonly cwd: string
  readonly umask: number
  readonly tries: Record<'setuid' | 'seteuid' | 'setgid' | 'setgroups', string>
  readonly program: { readonly status: string; readonly env: string[] }
}

const skipWithoutProc = process.platform !== 'linux' && 'needs /proc'
const { uid: nobody, gid: nobodysGroup } = userNobody()

const skipReason = skipWithoutProc || noOtherUser

function withRootServer(
  title: string,
  options: ServerOptions,
  body: (t: Test, served: TestServer) => Promise<void>,
  skip: string | false = skipReason,
): void {
  withServerUnless(skip, title, { startKids: 1, ...options }, body)
}

/** The fields of one line in /proc/PID/status. */
function statusFields(status: string, name: string): string[] {
  const line = new RegExp(`^${name}:(.*)$`, 'm').exec(status)?.[1] ?? ''
  return line.trim().split(/\s+/).filter(Boolean)
}

function assertPrivilegesDropped(t: Test, status: string): void {
  t.strictSame(
    statusFields(status, 'Uid'),
    Array(4).fill(`${nobody}`),
    'real, effective, saved, fs user',
  )
  t.strictSame(
    statusFields(status, 'Gid'),
    Array(4).fill(`${nobodysGroup}`),
    'real, effective, saved, fs group',
  )
  t.strictSame(statusFields(status, 'Groups'), [`${nobodysGroup}`], 'the groups, and no others')
  for (const name of ['CapEff', 'CapPrm', 'CapInh', 'CapAmb']) {
    t.match(statusFields(status, name), [/^0+$/], `no capability in ${name}`)
  }
  t.strictSame(statusFields(status, 'NoNewPrivs'), ['1'], 'no new privileges')
}

async function ask(testServer: TestServer): Promise<ProcessReport> {
  const { text } = await testServer.exchange()
  return JSON.parse(text) as ProcessReport
}

const reportingHandler = handlerOptions('tells-what-it-has')

withRootServer(
  "user option: kids run with the user's ids and groups, and cannot regain root",
  { ...reportingHandler, user: 'nobody' },
  async (t, served) => {
    const { status, tries, program } = await ask(served)
    assertPrivilegesDropped(t, status)
    assertPrivilegesDropped(t, program.status)
    const refusalCode = 'EPERM'
    t.strictSame(tries, {
      setuid: refusalCode,
      seteuid: refusalCode,
      setgid: refusalCode,
      setgroups: refusalCode,
    })
  },
)

withRootServer(
  'user option: kids are not dumpable, so that user cannot read their memory',
  { ...handlerOptions('says-its-pid'), user: 'nobody' },
  async (t, served) => {
    const [kid = 0] = served.livePids
    // The /proc files of a non-dumpable process belong to root.
    t.equal(statSync(`/proc/${kid}/environ`).uid, 0)
    const asNobody = { uid: nobody, gid: nobodysGroup, encoding: 'utf8' } as const
    const result = spawnSync('cat', [`/proc/${kid}/environ`], {
      ...asNobody,
      env: { PATH: '/bin' },
    })
    t.equal(result.stdout, '')
    t.match(result.stderr, /Permission denied/)
  },
)

withRootServer(
  'user option: kids cannot stop the server with kid.shutdown or exit code 125',
  {
    ...handlerOptions('shuts-down'),
    user: 'nobody',
    maxKids: 1,
    logs: [/^kid \d asks the server to stop/, /125$/, /^kid 1 died: 1 conn/],
  },
  async (t, served) => {
    for (const exitMode of ['now', 'gracefully', 'now']) await served.exchange({ send: exitMode })
    await served.logged(
      /^kid 1 asks the server to stop at once, which kids may not: see kidShutdown$/,
    )
    await served.exchange({ send: '125' })
    await served.event('gone', ({ code }) => code === 125)
    await served.event('idle', ({ kid }) => kid !== 1)
    t.equal((await served.exchange({ send: 'now' })).text, 'asked\n', 'the server keeps serving')
    const requests = served.log.filter(({ msg }) => msg.startsWith('kid 1 asks'))
    t.equal(requests.length, 2, 'one log line per kind of request')
    t.equal(served.server.status().phase, 'running')
  },
)

withRootServer(
  'kidShutdown on: kids of another user can stop the server',
  { ...handlerOptions('shuts-down'), user: 'nobody', kidShutdown: 'on' },
  async (t, served) => {
    await served.exchange({ send: 'now' })
    await served.event('stop')
    t.equal(served.server.status().phase, 'stopped')
  },
)

withServer(
  'kidShutdown off: also applies to kids of the same user',
  {
    ...handlerOptions('shuts-down'),
    kidShutdown: 'off',
    startKids: 1,
    logs: [/^kid \d asks the server to stop/],
  },
  async (t, served) => {
    await served.exchange({ send: 'now' })
    await served.logged(/^kid \d asks the server to stop at once, which kids may not/)
    t.equal((await served.exchange({ send: 'now' })).text, 'asked\n')
  },
)

withRootServer(
  'umask and chdir apply to kids',
  { ...reportingHandler, umask: '027', chdir: '/usr' },
  async (t, served) => {
    const { umask, cwd } = await ask(served)
    t.equal(umask, 0o027)
    t.equal(cwd, '/usr')
  },
  skipWithoutProc,
)

test('user option: a blocked kid dies with its parent even after dropping privileges', {
  skip: skipReason,
}, async (t) => {
  const kid = `sh ${fixture('kids/loops-forever.sh')}`
  const run = await startServer(t, ['--kid', kid, '--kids', '2', '--user', 'nobody'])
  const { kids } = run
  t.equal(kids.length, 2)
  await signal(run.pid, 'SIGKILL')
  await waitUntil(() => !kids.some(isAlive), 'the kids to be gone')
  t.equal(await run.end(t), 'SIGKILL')
})

const pidHandlerArgs = ['--handler', fixture('handlers/says-its-pid.js')]

test('user option: a parent that runs as that user is not dumpable either', {
  skip: skipReason,
}, async (t) => {
  const run = await startServer(t, [...pidHandlerArgs, '--user', 'nobody'], { uid: nobody })
  for (const pid of [run.pid, ...run.kids]) t.equal(statSync(`/proc/${pid}/environ`).uid, 0)
  await run.stop(t)
})

test('user option: an unusable user is rejected with a one-line error', {
  skip: skipReason,
}, async (t) => {
  for (const [user, uid, expectedError] of [
    ['root', 0, /is root, which is not allowed/],
    ['no-such-user', 0, /user "no-such-user" does not exist on this system/],
    ['12345', 0, /user 12345 has no primary group/],
    ['12345', nobody, /only root can start kids as another user/],
  ] as const) {
    const run = new CliRun(t, [...pidHandlerArgs, '--listen', '127.0.0.1:0', '--user', user], {
      uid,
    })
    t.not(await run.end(t), 0)
    t.match(run.stderr, expectedError)
  }
})
