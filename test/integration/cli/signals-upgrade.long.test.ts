/**
 * SIGUSR2 to a real server: a new parent takes over under load, or the old one continues unharmed.
 */

import { existsSync } from 'node:fs'
import { createServer } from 'node:net'
import { type Test, test } from 'tap'
import { Client } from '../../support/clients/tcp.js'
import {
  DeployDirectory,
  handlerSource,
  readPidFile,
  ServerUnderLoad,
} from '../../support/harness/deploy.js'
import { isAlive, waitForNewParent, waitUntil } from '../../support/harness/processes.js'
import { fixture } from '../../support/harness/run.js'
import { socketPath } from '../../support/harness/test-server.js'

const flags = (deploy: DeployDirectory) => [
  '--handler',
  deploy.handler,
  '--kids',
  '2',
  '--pid-file',
  deploy.path('pid'),
  '--messages',
  'on',
  '--ready-timeout',
  '4s',
]

/** Polls the pid file. Returns a function that lists every pid read from it that was not alive. */
function watchPid(t: Test, deploy: DeployDirectory): () => number[] {
  const deadPids: number[] = []
  const timer = setInterval(() => {
    const pid = readPidFile(deploy.path('pid'))
    if (!isAlive(pid)) deadPids.push(pid)
  }, 2)
  t.teardown(() => clearInterval(timer))
  return () => {
    clearInterval(timer)
    return deadPids
  }
}

/** A handler that responds with the first parent's pid, which it keeps in the shared store. */
const storeHandler = (name: string) => `export default async (socket, { store }) => {
  socket.on('error', () => {})
  await store.compareAndSet('first', undefined, process.ppid, { expires: 3_600_000 })
  socket.end('${name} ' + (await store.get('first')))
}\n`

test('SIGUSR2: a new parent takes over, or the old one continues, and no client fails', async (t) => {
  const deploy = new DeployDirectory(t, storeHandler('one'))
  const [socket, pidFile] = [deploy.path('socket'), deploy.path('pid')]
  const server = new ServerUnderLoad(t, flags(deploy), socket)
  await server.waitForLog(/^ready: 2 kids/)
  const firstParent = server.parent
  const getDeadPids = watchPid(t, deploy)
  server.clients.begin(6)

  for (const [upgrades, name] of ['two', 'three'].entries()) {
    await server.clients.waitForMore(30)
    const oldParent = server.parent
    deploy.write(storeHandler(name))
    server.signal('SIGUSR2')
    await server.waitForLog(/^upgrade: starting a new parent/, upgrades + 1)
    // A second signal joins the same upgrade.
    server.signal('SIGUSR2')
    await server.waitForLog(/^ready: 2 kids/, upgrades + 2)
    await waitUntil(() => !isAlive(oldParent), 'the old parent to end')
    t.not(server.parent, oldParent)
    t.ok(existsSync(socket), 'the socket file still exists')
    await server.waitForVersion(name)
    t.equal(await server.ask(), `${name} ${firstParent}`, 'the shared store survives the upgrade')
  }
  await waitUntil(() => server.run.process.exitCode !== null, 'its exit code')
  t.equal(server.run.process.exitCode, 0, 'the first parent exited cleanly')
  t.equal(server.lines(/^upgrade: starting/).length, 2)

  const { parent } = server
  const kids = server.kids.sort()
  const brokenSource = "throw new Error('I am broken')\n"
  // With a good handler, the new parent could be up before a delayed test has signalled it.
  const neverLoadsSource = 'await new Promise(() => setInterval(() => {}, 1000))\n'
  for (const [failures, [text, signal, reason]] of (
    [
      [
        brokenSource,
        undefined,
        /exit code 3 before it was up: no kid can start: .*; this parent keeps/,
      ],
      [neverLoadsSource, 'SIGKILL', /ended by SIGKILL before it was up/],
      [neverLoadsSource, 'SIGSTOP', /did not start within 9000 ms; this parent keeps serving/],
    ] as const
  ).entries()) {
    deploy.write(text)
    server.signal('SIGUSR2')
    if (signal !== undefined) process.kill(await waitForNewParent(parent), signal)
    t.match(await server.waitForLog(/^upgrade failed: /, failures + 1), reason)
    await waitUntil(
      () => server.run.livePids().length === 3,
      "all of the new parent's processes to exit",
    )
    t.equal(readPidFile(pidFile), parent)
    t.notOk(existsSync(`${pidFile}.old`), 'the pid file has its original name again')
    t.same(server.kids.sort(), kids)
    await server.clients.waitForMore(20)
  }
  t.match(server.run.stderr, /preforkd: no kid can start: .*I am broken/)

  deploy.write(storeHandler('four'))
  server.signal('SIGUSR2')
  await server.waitForVersion('four')
  await waitUntil(() => !isAlive(parent), 'the old parent to end')
  t.equal(readPidFile(pidFile), server.parent)
  t.same(getDeadPids(), [], 'the pid file always named a live process')
  await server.end(t, [socket, pidFile, `${pidFile}.old`])
})

for (const name of ['SIGTERM', 'SIGINT'] as const) {
  test(`upgrade: ${name} during it stops both the old and the new parent`, async (t) => {
    const deploy = new DeployDirectory(t)
    const server = new ServerUnderLoad(t, flags(deploy))
    await server.waitForLog(/^ready: 2 kids/)
    server.signal('SIGUSR2')
    await server.waitForLog(/^upgrade: starting/)
    server.signal(name)
    t.equal(await server.run.end(t), 0)
    t.notOk(existsSync(deploy.path('pid')))
    t.notOk(existsSync(deploy.path('pid.old')))
    // The port must be free, with no process still holding it.
    const { port } = server.clients.address() as { port: number }
    const otherServer = createServer()
    await new Promise<void>((resolve) => otherServer.listen(port, '127.0.0.1', resolve))
    otherServer.close()
  })
}

/** Of two kids, one comes up immediately and the other never does. */
const halfUpHandler = `export const setup = (kid) => kid.index === 1 ? new Promise(() => {}) : undefined
export default (socket) => {
  socket.on('error', () => {})
  socket.write('two ')
  setTimeout(() => socket.end('to its end'), 1_000)
}\n`

test('upgrade: on SIGTERM, a new parent that is still starting finishes its connections', async (t) => {
  const deploy = new DeployDirectory(t)
  const server = new ServerUnderLoad(t, flags(deploy))
  await server.waitForLog(/^ready: 2 kids/)
  deploy.write(halfUpHandler)
  server.signal('SIGUSR2')
  let client = new Client(server.clients.address())
  while ((await client.answered) !== 'two ') client = new Client(server.clients.address())
  server.signal('SIGTERM')
  t.match(await client.outcome, { result: 'ok', text: 'two to its end' })
  t.equal(await server.run.end(t), 0)
})

test('SIGUSR2: under nodemon it stops the server, which nodemon then restarts', async (t) => {
  const deploy = new DeployDirectory(t)
  const socket = socketPath(t)
  const program = fixture('supervisors/nodemon.js')
  const server = new ServerUnderLoad(t, ['--handler', deploy.handler, '--kids', '1'], socket, {
    program,
  })
  for (const [times, name] of ['one', 'two', 'three'].entries()) {
    if (times > 0) {
      deploy.write(handlerSource(name))
      process.kill(server.run.pid, 'SIGHUP')
    }
    await server.waitForLog(/^ready: 1 kid/, times + 1)
    t.match(await server.ask(), RegExp(`^${name} `))
  }
  t.same(server.lines(/^upgrade|already listens/), [])
  process.kill(server.run.pid, 'SIGTERM')
  await waitUntil(() => server.run.livePids().length === 0, 'everything to end')
  t.notOk(existsSync(socket))
})
