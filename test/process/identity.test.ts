/** The user that kids run as, checked in /proc and by trying to regain root. */

import { spawnSync } from 'node:child_process'
import { statSync } from 'node:fs'
import { type Test, test } from 'tap'
import { isAlive, signal, until } from '../harness/processes.js'
import { Run, serve } from '../harness/run.js'
import { fixture, handler, type Served, type ServerOptions, withServer } from '../harness/served.js'
import { noOtherUser, userNobody } from './another-user.js'
import { withServerUnless } from './usual.js'

/** The output of the fixture `tells-what-it-has`. */
interface Has {
  readonly status: string
  readonly env: Record<string, string>
  readonly cwd: string
  readonly umask: number
  readonly tries: Record<'setuid' | 'seteuid' | 'setgid' | 'setgroups', string>
  readonly program: { readonly status: string; readonly env: string[] }
}

const notHere = process.platform !== 'linux' && 'needs /proc'
const { uid: nobody, gid: nobodysGroup } = userNobody()

const whyNot = notHere || noOtherUser

function asRoot(
  title: string,
  options: ServerOptions,
  body: (t: Test, served: Served) => Promise<void>,
  skip: string | false = whyNot,
): void {
  withServerUnless(skip, title, { startKids: 1, ...options }, body)
}

/** The fields of one line in /proc/PID/status. */
function wordsOf(status: string, name: string): string[] {
  const line = new RegExp(`^${name}:(.*)$`, 'm').exec(status)?.[1] ?? ''
  return line.trim().split(/\s+/).filter(Boolean)
}

function isDropped(t: Test, status: string): void {
  t.strictSame(
    wordsOf(status, 'Uid'),
    Array(4).fill(`${nobody}`),
    'real, effective, saved, fs user',
  )
  t.strictSame(
    wordsOf(status, 'Gid'),
    Array(4).fill(`${nobodysGroup}`),
    'real, effective, saved, fs group',
  )
  t.strictSame(wordsOf(status, 'Groups'), [`${nobodysGroup}`], 'the groups, and no others')
  for (const name of ['CapEff', 'CapPrm', 'CapInh', 'CapAmb']) {
    t.match(wordsOf(status, name), [/^0+$/], `no capability in ${name}`)
  }
  t.strictSame(wordsOf(status, 'NoNewPrivs'), ['1'], 'no new privileges')
}

async function ask(served: Served): Promise<Has> {
  const { text } = await served.ask()
  return JSON.parse(text) as Has
}

const tells = handler('tells-what-it-has')

asRoot(
  "user: kids run with the user's ids and groups, and cannot regain root",
  { ...tells, user: 'nobody' },
  async (t, served) => {
    const { status, tries, program } = await ask(served)
    isDropped(t, status)
    isDropped(t, program.status)
    const refused = 'EPERM'
    t.strictSame(tries, { setuid: refused, seteuid: refused, setgid: refused, setgroups: refused })
  },
)

asRoot(
  'user: kids are not dumpable, so that user cannot read their memory',
  { ...handler('says-its-pid'), user: 'nobody' },
  async (t, served) => {
    const [kid = 0] = served.living
    // The /proc files of a non-dumpable process belong to root.
    t.equal(statSync(`/proc/${kid}/environ`).uid, 0)
    const as = { uid: nobody, gid: nobodysGroup, encoding: 'utf8' } as const
    const look = spawnSync('cat', [`/proc/${kid}/environ`], { ...as, env: { PATH: '/bin' } })
    t.equal(look.stdout, '')
    t.match(look.stderr, /Permission denied/)
  },
)

asRoot(
  'user: kids cannot stop the server with kid.shutdown or exit code 125',
  {
    ...handler('shuts-down'),
    user: 'nobody',
    maxKids: 1,
    logs: [/^kid \d asks the server to stop/, /125$/, /^kid 1 died: 1 conn/],
  },
  async (t, served) => {
    for (const how of ['now', 'gracefully', 'now']) await served.ask({ send: how })
    await served.logged(
      /^kid 1 asks the server to stop at once, which kids may not: see kidShutdown$/,
    )
    await served.ask({ send: '125' })
    await served.event('gone', ({ code }) => code === 125)
    await served.event('idle', ({ kid }) => kid !== 1)
    t.equal((await served.ask({ send: 'now' })).text, 'asked\n', 'the server keeps serving')
    const asked = served.log.filter(({ msg }) => msg.startsWith('kid 1 asks'))
    t.equal(asked.length, 2, 'one log line per kind of request')
    t.equal(served.server.status().phase, 'running')
  },
)

asRoot(
  'kidShutdown on: kids of another user can stop the server',
  { ...handler('shuts-down'), user: 'nobody', kidShutdown: 'on' },
  async (t, served) => {
    await served.ask({ send: 'now' })
    await served.event('stop')
    t.equal(served.server.status().phase, 'stopped')
  },
)

withServer(
  'kidShutdown off: also applies to kids of the same user',
  {
    ...handler('shuts-down'),
    kidShutdown: 'off',
    startKids: 1,
    logs: [/^kid \d asks the server to stop/],
  },
  async (t, served) => {
    await served.ask({ send: 'now' })
    await served.logged(/^kid \d asks the server to stop at once, which kids may not/)
    t.equal((await served.ask({ send: 'now' })).text, 'asked\n')
  },
)

asRoot(
  'umask and chdir apply to kids',
  { ...tells, umask: '027', chdir: '/usr' },
  async (t, served) => {
    const { umask, cwd } = await ask(served)
    t.equal(umask, 0o027)
    t.equal(cwd, '/usr')
  },
  notHere,
)

test('user: a blocked kid dies with its parent even after dropping privileges', {
  skip: whyNot,
}, async (t) => {
  const kid = `sh ${fixture('kids/loops-forever.sh')}`
  const run = await serve(t, ['--kid', kid, '--kids', '2', '--user', 'nobody'])
  const { kids } = run
  t.equal(kids.length, 2)
  await signal(run.pid, 'SIGKILL')
  await until(() => !kids.some(isAlive), 'the kids to be gone', 2_000)
  t.equal(await run.end(t), 'SIGKILL')
})

const saysItsPid = ['--handler', fixture('handlers/says-its-pid.js')]

test('user: a parent that runs as that user is not dumpable either', {
  skip: whyNot,
}, async (t) => {
  const run = await serve(t, [...saysItsPid, '--user', 'nobody'], { uid: nobody })
  for (const pid of [run.pid, ...run.kids]) t.equal(statSync(`/proc/${pid}/environ`).uid, 0)
  await run.stop(t)
})

test('user: an unusable user is rejected with a one-line error', { skip: whyNot }, async (t) => {
  for (const [user, uid, sentence] of [
    ['root', 0, /is root, which is not allowed/],
    ['no-such-user', 0, /user "no-such-user" does not exist on this system/],
    ['12345', 0, /user 12345 has no primary group/],
    ['12345', nobody, /only root can start kids as another user/],
  ] as const) {
    const run = new Run(t, [...saysItsPid, '--listen', '127.0.0.1:0', '--user', user], { uid })
    t.not(await run.end(t), 0)
    t.match(run.stderr, sentence)
  }
})
