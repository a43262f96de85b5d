/** What kids inherit: exactly the descriptors and the environment that are meant for them, whatever the parent has. */

import { readFileSync } from 'node:fs'
import { test } from 'tap'
import { descriptorsOf, descriptorsOfKid, lookAt, until } from '../harness/processes.js'
import { fixture, handler, withServer } from '../harness/served.js'
import { noOtherUser, userNobody } from './another-user.js'
import { end, environmentOf, ofProtocol, start, theirs } from './bare-start.js'

/** What a parent may have in its environment that says nothing to its kids, or the wrong thing. */
const parents = {
  LISTEN_PIDFDID: '1',
  NOTIFY_SOCKET: '/nowhere',
  WATCHDOG_USEC: '1000000000',
  WATCHDOG_PID: '1',
  NODE_UNIQUE_ID: '1',
  PREFORKD_KID_SETTINGS: '{}',
}

/** What speaks of sockets that were handed to the parent; this one was handed none. */
const handed = { LISTEN_PID: '1', LISTEN_FDS: '3', LISTEN_FDNAMES: 'a:b:c' }

/** What root has for its own programs, and itself. */
const roots = {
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

const serve = ['--handler', fixture('handlers/says-its-pid.js')]

void test('kids get the environment of the parent but for what speaks of the parent', async (t) => {
  const given = { ...parents, ...handed, ...roots, ...theirs }
  const run = await start(t, serve, { env: given })
  const { PREFORKD_KID_SETTINGS: settings = '', ...env } = environmentOf(run.kid)
  t.strictSame(env, { ...roots, ...theirs, ...ofProtocol(run.kid) })
  t.match(JSON.parse(settings), { parent: run.pid })
  await end(run)
})

void test('kids of another user get neither the preloads of root nor its home, but the home of their user', {
  skip: noOtherUser,
}, async (t) => {
  const given = { ...parents, ...handed, ...roots, ...theirs }
  const run = await start(t, [...serve, '--user', 'nobody'], { env: given })
  const { PREFORKD_KID_SETTINGS: _, ...env } = environmentOf(run.kid)
  t.strictSame(env, { ...theirs, ...userNobody().env, ...ofProtocol(run.kid) })
  await end(run)
})

withServer(
  'a program that a handler starts gets no descriptor and no variable of the protocol',
  { ...handler('tells-what-it-has'), startKids: 1 },
  async (t, served) => {
    const { program } = JSON.parse((await served.ask()).text)
    t.strictSame(program.descriptors.sort(), ['0', '1', '2'])
    const left = program.env.filter((entry: string) => /^(PREFORKD|LISTEN)_/.test(entry))
    t.strictSame(left, [])
  },
)

withServer(
  'a handler sees the path of the kid as its program, and no flag that is only for its start',
  { ...handler('tells-what-it-has'), startKids: 1 },
  async (t, served) => {
    const { argv, execArgv } = JSON.parse((await served.ask()).text)
    t.match(argv.slice(1).join(' '), /^\/(?!proc\/)\S.*\/kid\/main\.js$/)
    t.notOk(execArgv.includes('--preserve-symlinks-main'))
  },
)

for (const [title, redirections, user] of [
  ['a kid has exactly its descriptors, whatever the parent was started with', '', []],
  ['and when the parent was started without 0, 1 and 2', '0<&- 1>&- 2>&-', []],
  ['and when it runs as another user', '0<&- 1>&- 2>&-', ['--user', 'nobody']],
] as const) {
  const skip = user.length > 0 && noOtherUser
  void test(title, { skip }, async (t) => {
    const strays = [20, 251]
    const run = await start(t, ['--kid', 'sleep 60', ...user], {
      env: theirs,
      strays,
      redirections,
    })
    // The shell in between, too, has it; but it may have descriptors of its own for a moment.
    await until(() => readFileSync(`/proc/${run.kid}/comm`, 'latin1') === 'sleep\n', 'its program')
    const open = descriptorsOf(run.pid)
    for (const stray of strays)
      t.ok(open.includes(`${stray} -> /dev/null`), `the parent has ${stray}`)
    t.match(descriptorsOf(run.kid), descriptorsOfKid)
    t.equal(descriptorsOf(run.kid).length, descriptorsOfKid.length)
    await end(run)
  })
}

void test('parent and kid let others finish their turn, unless told otherwise', async (t) => {
  for (const [flags, policy] of [
    [[], 3],
    [['--scheduling', 'normal'], 0],
  ] as const) {
    const run = await start(t, [...serve, ...flags], { env: theirs })
    // It has its title only when it has done what comes first.
    const title = () => readFileSync(`/proc/${run.kid}/cmdline`, 'latin1')
    await until(() => title().startsWith('preforkd: kid'), 'the kid to have its title')
    t.equal(lookAt(run.kid)?.policy, policy)
    t.equal(lookAt(run.pid)?.policy, policy)
    await end(run)
  }
})

withServer(
  'a parent that is part of another program is scheduled as that is, its kids as kids are',
  { ...handler('says-its-pid'), kids: 1 },
  async (t, served) => {
    const [kid] = served.server.status().kids
    t.equal(lookAt(kid?.pid as number)?.policy, 3)
    t.equal(lookAt(process.pid)?.policy, 0)
  },
)
