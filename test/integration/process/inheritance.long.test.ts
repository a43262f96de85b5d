/**
 * Kids inherit exactly the descriptors and variables that are meant for them, whatever the parent
 * has.
 */

import { readFileSync } from 'node:fs'
import { test } from 'tap'
import {
  idleKidFds,
  listOpenFds,
  readProcStat,
  waitUntil,
} from '../../support/harness/processes.js'
import { fixture, handlerOptions, withServer } from '../../support/harness/test-server.js'
import { noOtherUser, userNobody } from './another-user.js'
import {
  environmentOf,
  killBareCli,
  protocolVariables,
  startBareCli,
  userVariables,
} from './bare-start.js'

/** Variables of the parent that would be meaningless or misleading in a kid. */
const parentVariables = {
  LISTEN_PIDFDID: '1',
  NOTIFY_SOCKET: '/nowhere',
  WATCHDOG_USEC: '1000000000',
  WATCHDOG_PID: '1',
  NODE_UNIQUE_ID: '1',
  PREFORKD_KID_SETTINGS: '{}',
}

/** Socket activation variables that are meant for another process. */
const activationVariables = { LISTEN_PID: '1', LISTEN_FDS: '3', LISTEN_FDNAMES: 'a:b:c' }

/** Variables that belong to root and its programs. */
const rootVariables = {
  NODE_OPTIONS: '--no-warnings',
  LD_LIBRARY_PATH: '/nowhere',
  LD_BIND_NOW: '1',
  SSH_AUTH_SOCK: '/run/agent',
  SUDO_USER: 'somebody',
  XDG_RUNTIME_DIR: '/run/user/0',
  HOME: '/root',
  USER: 'root',
  LOGNAME: 'root',
  SHELL: '/bin/sh',
}

const handlerFlags = ['--handler', fixture('handlers/says-its-pid.js')]

void test('environment: kids inherit it, except for variables that concern the parent', async (t) => {
  const parentEnv = {
    ...parentVariables,
    ...activationVariables,
    ...rootVariables,
    ...userVariables,
  }
  const run = await startBareCli(t, handlerFlags, { env: parentEnv })
  const { PREFORKD_KID_SETTINGS: settings = '', ...env } = environmentOf(run.kid)
  t.strictSame(env, { ...rootVariables, ...userVariables, ...protocolVariables(run.kid) })
  t.match(JSON.parse(settings), { parent: run.pid })
  await killBareCli(run)
})

void test("environment: kids of another user get their own HOME, and none of root's preloads", {
  skip: noOtherUser,
}, async (t) => {
  const parentEnv = {
    ...parentVariables,
    ...activationVariables,
    ...rootVariables,
    ...userVariables,
  }
  const run = await startBareCli(t, [...handlerFlags, '--user', 'nobody'], { env: parentEnv })
  const { PREFORKD_KID_SETTINGS: _, ...env } = environmentOf(run.kid)
  t.strictSame(env, { ...userVariables, ...userNobody().env, ...protocolVariables(run.kid) })
  await killBareCli(run)
})

withServer(
  "a handler's child process inherits no descriptor or variable of the kid protocol",
  { ...handlerOptions('tells-what-it-has'), startKids: 1 },
  async (t, served) => {
    const { program } = JSON.parse((await served.exchange()).text)
    t.strictSame(program.descriptors.sort(), ['0', '1', '2'])
    const leakedVariables = program.env.filter((entry: string) =>
      /^(PREFORKD_(?!TMPDIR=|TIME_SCALE=)|LISTEN_)/.test(entry),
    )
    t.strictSame(leakedVariables, [])
  },
)

withServer(
  "a handler sees the kid's script in argv, and no internal startup flag",
  { ...handlerOptions('tells-what-it-has'), startKids: 1 },
  async (t, served) => {
    const { argv, execArgv } = JSON.parse((await served.exchange()).text)
    t.match(argv.slice(1).join(' '), /^\/(?!proc\/)\S.*\/kid\/main\.js$/)
    t.notOk(execArgv.includes('--preserve-symlinks-main'))
  },
)

for (const [title, redirections, user] of [
  ['kid descriptors: stray descriptors of the parent are not inherited', '', []],
  [
    'kid descriptors: are correct even if the parent has no stdin, stdout or stderr',
    '0<&- 1>&- 2>&-',
    [],
  ],
  [
    'kid descriptors: are correct if the kid runs as another user',
    '0<&- 1>&- 2>&-',
    ['--user', 'nobody'],
  ],
] as const) {
  const skip = user.length > 0 && noOtherUser
  void test(title, { skip }, async (t) => {
    const strayFds = [20, 251]
    const run = await startBareCli(t, ['--kid', 'sleep 60', ...user], {
      env: userVariables,
      strays: strayFds,
      redirections,
    })
    // Wait for the exec, because the intermediate shell may briefly have descriptors of its own.
    await waitUntil(
      () => readFileSync(`/proc/${run.kid}/comm`, 'latin1') === 'sleep\n',
      'its program',
    )
    const openFds = listOpenFds(run.pid)
    for (const strayFd of strayFds)
      t.ok(openFds.includes(`${strayFd} -> /dev/null`), `the parent has ${strayFd}`)
    t.match(listOpenFds(run.kid), idleKidFds)
    t.equal(listOpenFds(run.kid).length, idleKidFds.length)
    await killBareCli(run)
  })
}

void test('scheduling: parent and kid use SCHED_BATCH unless it is set to normal', async (t) => {
  for (const [flags, policy] of [
    [[], 3],
    [['--scheduling', 'normal'], 0],
  ] as const) {
    const run = await startBareCli(t, [...handlerFlags, ...flags], { env: userVariables })
    // The kid sets its title only after its scheduling policy.
    const title = () => readFileSync(`/proc/${run.kid}/cmdline`, 'latin1')
    await waitUntil(() => title().startsWith('preforkd: kid'), 'the kid to have its title')
    t.equal(readProcStat(run.kid)?.policy, policy)
    t.equal(readProcStat(run.pid)?.policy, policy)
    await killBareCli(run)
  }
})

withServer(
  "scheduling: an embedded parent keeps its host's policy, while kids use SCHED_BATCH",
  { ...handlerOptions('says-its-pid'), kids: 1 },
  async (t, served) => {
    const [kid] = served.server.status().kids
    t.equal(readProcStat(kid?.pid as number)?.policy, 3)
    t.equal(readProcStat(process.pid)?.policy, 0)
  },
)
