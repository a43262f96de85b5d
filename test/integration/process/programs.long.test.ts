/** A program per connection: its descriptors and environment, its exit, and how it is killed. */

import { execFile } from 'node:child_process'
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { usableCpus } from '../../../src/system/processes/cgroups.js'
import { type Client, portOf } from '../../support/clients/tcp.js'
import { shortTempDirectory } from '../../support/harness/addresses.js'
import { skipIfMissing } from '../../support/harness/peers.js'
import {
  childPids,
  isAlive,
  listOpenFds,
  readProcStat,
  signal,
  waitUntil,
} from '../../support/harness/processes.js'
import { withServerUnless } from '../../support/harness/server-helpers.js'
import {
  fixture,
  socketPath,
  type TestServer,
  withServer,
} from '../../support/harness/test-server.js'
import { sessionOf } from './procfs.js'

/**
 * On a loaded machine, a client may arrive before the parent knows that the previous one is done.
 */
const overloadLog = /^overload begins/

const scriptedProgram = { program: `sh '${fixture('programs/obeys.sh')}'`, kids: 1 }

/**
 * Opens a connection and sends its program a command. Returns the client and the pids of the
 * program and any child.
 */
async function runCommand(
  served: TestServer,
  command: string,
): Promise<{ client: Client; pids: number[] }> {
  const client = served.client({ send: `${command}\n` })
  let output = ''
  client.socket.on('data', (text) => {
    output += text
  })
  await client.waitFor(/hold|deaf/.test(command) ? /^\d+\n\d+\n/ : /^\d+\n/)
  return { client, pids: output.split('\n', 2).filter(Boolean).map(Number) }
}

/** Waits until a kid has no children, not even zombies. */
function waitUntilChildless(served: TestServer, kid: number): Promise<void> {
  const children = () =>
    readFileSync(`/proc/${served.pid(kid)}/task/${served.pid(kid)}/children`, 'latin1')
  return waitUntil(() => children() === '', `kid ${kid} to have reaped its programs`)
}

withServer(
  'inetd-style program: each connection gets its own process, with the socket as stdin and stdout',
  {
    program: ['cat'],
    kids: 1,
    slots: 2,
    logs: [/^kid 1 ended by SIGKILL/, /^kid 1 died: 1 connection lost/],
  },
  async (t, served) => {
    const [one, other] = [served.client(), served.client()]
    one.send('hello')
    other.send('world')
    t.strictSame([await one.answered, await other.answered], ['hello', 'world'])
    const cats = childPids(served.pid(1))
    t.equal(cats.length, 2)
    for (const pid of cats) {
      const [input, output, error, ...more] = listOpenFds(pid)
      t.match([input, output, error], [/^0 -> socket:/, /^1 -> socket:/, /^2 -> /])
      t.strictSame(more, [], 'no other descriptor is open')
      t.equal(input?.slice(1), output?.slice(1))
      const flags = /^flags:\t(\d+)$/m.exec(readFileSync(`/proc/${pid}/fdinfo/0`, 'latin1'))?.[1]
      t.equal(Number.parseInt(flags ?? '', 8) & 0o4000, 0, 'the socket is blocking')
      const { group, session } = sessionOf(pid)
      t.strictSame([group, session], [pid, pid], 'the program has its own session')
    }
    t.match(await one.end(), { result: 'ok', text: 'hello' })
    await served.until(() => served.counters.done === 1)
    const { level } = await served.logged(/^the program for 127.0.0.1:\d+ ended: exit status 0$/)
    t.equal(level, 20)
    const nextClient = served.client()
    nextClient.send('a slot is free')
    await nextClient.answered
    await nextClient.end()
    await served.until(() => served.counters.done === 2)
    // The parent death signal must kill the other program with its kid.
    const [last = 0] = childPids(served.pid(1))
    t.equal(readProcStat(last)?.parent, served.pid(1))
    await signal(served.pid(1), 'SIGKILL')
    t.match(await other.outcome, { text: 'world' })
    await waitUntil(() => !isAlive(last), 'the program to be gone')
    await served.event('idle', ({ kid }) => kid === 2)
  },
)

withServer(
  'inetd-style program: the UCSPI variables describe the connection',
  (t) => ({
    program: 'env',
    kids: 1,
    mayLog: [overloadLog],
    listen: ['127.0.0.1:0', '[::1]:0', `unix:${socketPath(t)}`],
    env: { GIVEN: 'yes', TCPREMOTEHOST: 'of another server', PROTO: 'UDP' },
  }),
  async (t, served) => {
    const environments: Record<string, string>[] = []
    for (const number of [0, 1, 2]) {
      const client = served.client({}, number)
      await client.connected
      const { localPort } = client.socket
      const lines = (await client.outcome).text.trimEnd().split('\n')
      const env = Object.fromEntries(lines.map((line) => line.split(/=(.*)/s, 2)))
      t.equal(env.GIVEN, 'yes')
      const otherVariables = /^(PREFORKD_|LISTEN_)/
      t.strictSame(
        Object.keys(env).filter((name) => otherVariables.test(name)),
        [],
      )
      const ucspi = /^(PROTO$|TCP|UNIX)/
      environments.push(
        Object.fromEntries(Object.entries<string>(env).filter(([name]) => ucspi.test(name))),
      )
      if (number < 2) t.equal(env.TCPREMOTEPORT, String(localPort))
    }
    const [four, six, unix] = environments
    for (const [ip, env, number] of [
      ['127.0.0.1', four, 0],
      ['::1', six, 1],
    ] as const) {
      const port = portOf(served, number)
      const remoteVariables = { TCPREMOTEIP: ip, TCPREMOTEPORT: /^\d+$/ }
      t.matchStrict(env, {
        PROTO: 'TCP',
        TCPLOCALIP: ip,
        TCPLOCALPORT: `${port}`,
        ...remoteVariables,
      })
      t.equal(Object.keys(env ?? {}).length, 5)
    }
    t.strictSame(unix, {
      PROTO: 'UNIX',
      UNIXLOCALPATH: (served.server.addresses[2] as { path: string }).path,
      UNIXREMOTEPID: String(process.pid),
      UNIXREMOTEEUID: String(process.geteuid?.()),
      UNIXREMOTEEGID: String(process.getegid?.()),
    })
  },
)

withServer(
  'inetd-style program: exits are logged, and connectionTimeout kills its whole process group',
  {
    ...scriptedProgram,
    kids: 3,
    connectionTimeout: 2_000,
    mayLog: [overloadLog],
    logs: [
      /^the program for 127.0.0.1:\d+ ended: exit status 3$/,
      /^the program for 127.0.0.1:\d+ ended: SIGUSR1$/,
      /^the program for 127.0.0.1:\d+ was ended with its connection: SIGTERM$/,
      /^the program for 127.0.0.1:\d+ was ended with its connection: SIGKILL$/,
      /^the program "sh .*" cannot be started for .*: exit status 127, which means that the command was not found$/,
    ],
  },
  async (t, served) => {
    const kids = served.livePids
    // These two take a while; the third kid runs the other cases meanwhile.
    const [holding, deaf] = await Promise.all([
      runCommand(served, 'hold'),
      runCommand(served, 'deaf'),
    ])
    const processes = [...holding.pids, ...deaf.pids]
    t.equal(processes.filter(isAlive).length, 4)
    for (const [command, log] of [
      ['exit 3', /ended: exit status 3$/],
      ['kill USR1', /ended: SIGUSR1$/],
      ['exit 127', /cannot be started/],
    ] as const) {
      const { client } = await runCommand(served, command)
      t.match(await client.outcome, { result: 'ok' }, command)
      await served.logged(log)
    }
    // As for a program that writes to a disconnected client.
    await (await runCommand(served, 'kill PIPE')).client.outcome
    t.equal(
      (await served.logged(/ended: SIGPIPE$/)).level,
      20,
      'SIGPIPE is logged only at debug level',
    )
    t.match(await holding.client.outcome, { result: 'ok' })
    t.match(await deaf.client.outcome, { result: 'ok' })
    await waitUntil(() => !processes.some(isAlive), 'both groups to be gone')
    await served.until(() => served.counters.done + served.counters.cut === 6)
    t.ok(served.counters.cut > 0)
    t.strictSame(served.livePids, kids, 'the same kids keep running')
    for (const kid of [1, 2, 3]) await waitUntilChildless(served, kid)
  },
)

withServer(
  'inetd-style program: a missing executable fails only its connection',
  {
    program: ['/no/such/program', '--flag'],
    kids: 1,
    logs: [
      /^the program "\/no\/such\/program --flag" cannot be started for 127.0.0.1:\d+: exit status 127, which/,
    ],
    mayLog: [overloadLog, /cannot execute \/no\/such\/program: No such file or directory$/],
  },
  async (t, served) => {
    t.match(await served.exchange(), { result: 'closed' })
    t.match(await served.exchange(), { result: 'closed' })
    t.strictSame(served.livePids, [served.pid(1)])
  },
)

withServer(
  'inetd-style program: a graceful stop waits for running programs',
  { ...scriptedProgram },
  async (t, served) => {
    const client = served.client()
    await client.waitFor(/^\d+\n/)
    const stopped = served.server.stop()
    await served.logged(/^stops gracefully/)
    client.send('exit 0\n')
    t.match(await client.outcome, { result: 'ok' })
    await stopped
    await served.assertCounters(t, { done: 1, lost: 0 })
  },
)

withServer(
  'inetd-style program: a quick stop kills the programs and their children',
  { ...scriptedProgram },
  async (t, served) => {
    const { pids: processes } = await runCommand(served, 'deaf')
    t.equal(processes.filter(isAlive).length, 2)
    await served.server.stop({ graceful: false })
    await waitUntil(() => !processes.some(isAlive), 'the group to be gone')
  },
)

/** Runs git in a directory, with an isolated configuration and a timeout. */
async function git(directory: string, ...args: string[]): Promise<string> {
  const env = { PATH: process.env.PATH, HOME: directory, GIT_CONFIG_NOSYSTEM: '1' }
  const author = ['-c', 'user.name=a', '-c', 'user.email=a@example.org']
  const options = { cwd: directory, env, timeout: 20_000 }
  return (await promisify(execFile)('git', [...author, ...args], options)).stdout
}

let directory = ''
withServerUnless(
  skipIfMissing('git'),
  'inetd-style program: git can clone from git daemon --inetd',
  (t) => {
    directory = shortTempDirectory(t)
    return {
      program: ['git', 'daemon', '--inetd', '--export-all', `--base-path=${directory}`],
      kids: 2,
      env: { HOME: directory },
    }
  },
  async (t, served) => {
    const repository = join(directory, 'served')
    mkdirSync(repository)
    writeFileSync(join(repository, 'file'), 'content\n'.repeat(10_000))
    await git(repository, 'init', '-q', '-b', 'main')
    await git(repository, 'add', 'file')
    await git(repository, 'commit', '-q', '-m', 'one')
    const commit = (await git(repository, 'rev-parse', 'HEAD')).trim()
    const url = `git://127.0.0.1:${portOf(served)}/served`
    t.match(await git(directory, 'ls-remote', url), `${commit}\trefs/heads/main`)
    await git(directory, 'clone', '-q', url, 'cloned')
    t.equal((await git(join(directory, 'cloned'), 'rev-parse', 'HEAD')).trim(), commit)
    await served.until(() => served.counters.done === 2)
  },
)

withServer(
  'inetd-style program: a client gets the whole response to a request that was not read',
  { program: ['head', '-c', '3000000', '/dev/zero'], kids: 1 },
  async (t, served) => {
    for (const send of ['a request', 'x'.repeat(1_000_000)]) {
      const { result, text } = await served.exchange({ send })
      t.strictSame([result, text.length], ['ok', 3_000_000])
    }
  },
)

for (const program of ['cat <&1 &', 'setsid cat <&1 &', 'setsid -f setsid -f cat'])
  withServer(
    `inetd-style program: a background process keeps the connection after the exit: ${program}`,
    { program, kids: 1 },
    async (t, served) => {
      const client = served.client()
      await served.until(() => served.counters.done === 1)
      client.send('hello')
      t.match(await client.end(), { result: 'ok', text: 'hello' })
    },
  )

withServer(
  'inetd-style program: closing stdin and stdout ends the connection, without a reset',
  { program: 'echo $$; exec <&- >&-; exec sleep 600', kids: 1, logs: [/^the program for/] },
  async (t, served) => {
    const { result, text } = await served.exchange({ send: 'not read' })
    t.equal(result, 'ok')
    t.equal(served.counters.done, 0, 'the program keeps its slot')
    signal(Number.parseInt(text, 10), 'SIGTERM')
    await served.until(() => served.counters.done === 1)
  },
)

const redirectingLoop = 'for i in $(seq 10000); do : </dev/null >/dev/null; done; echo end'

for (const [who, program] of [
  ['a shell', redirectingLoop],
  ['a background shell', `(${redirectingLoop}) & sleep 0.02`],
] as const)
  withServer(
    `inetd-style program: ${who} that moves its descriptors keeps its client`,
    { program, kids: 1, slots: 4 },
    async (t, served) => {
      for (let count = 0; count < 10; count++) t.equal((await served.exchange()).text, 'end\n')
    },
  )

/** Fills the send buffer and closes the socket, but keeps running: SIGCHLD would end the wait. */
const lingeringProgram = `
import os, signal, socket, struct
client = socket.socket(fileno=0)
if client.makefile().read() == 'fill':
    client.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack('ii', 1, 600))
    client.send(bytes(16_000_000), socket.MSG_DONTWAIT)
    os.closerange(0, 2)
    os.write(2, b'filled\\n')
    signal.pause()
client.send(b'served')
`

withServerUnless(
  skipIfMissing('python3'),
  "inetd-style program: its SO_LINGER does not block the kid's other clients",
  {
    program: ['python3', '-c', lingeringProgram],
    kids: 1,
    slots: 2,
    mayLog: [/filled/, /SIGTERM$/],
  },
  async (t, served) => {
    const countSockets = () => listOpenFds(served.pid(1)).filter((fd) => /socket:/.test(fd)).length
    const socketCount = countSockets()
    const stalled = served.client({ send: 'fill', halfClose: true })
    stalled.socket.pause()
    await served.logged(/filled/)
    const [pid = 0] = childPids(served.pid(1))
    await waitUntil(() => countSockets() === socketCount, 'the kid to close its copy')
    t.match(await served.exchange({ send: 'next', halfClose: true }), { text: 'served' })
    stalled.socket.resume()
    t.equal((await stalled.outcome).result, 'ok')
    signal(pid, 'SIGTERM')
    await served.logged(/ended: SIGTERM$/)
  },
)

withServer(
  'inetd-style program: the default pool runs all its programs in at most one kid per core',
  { program: ['cat'], mayLog: [overloadLog, /^the pool has reached maxKids/] },
  async (t, served) => {
    const cpus = usableCpus()
    const clients = Array.from({ length: Math.max(16, 2 * cpus) }, (_, index) =>
      served.client({ send: `client ${index}` }),
    )
    for (const [index, client] of clients.entries())
      t.equal(await client.answered, `client ${index}`)
    const extra = served.client({ send: 'extra' })
    t.match(
      (await served.event('overload', ({ hint }) => hint !== undefined)).hint,
      /use both options, as in --kids/,
    )
    t.ok(served.seen('spawn').length <= cpus, 'at most one kid per core')
    t.equal(served.livePids.flatMap(childPids).length, clients.length, 'a further client waits')
    for (const client of clients) client.socket.end()
    t.equal(await extra.answered, 'extra')
    extra.socket.end()
  },
)
