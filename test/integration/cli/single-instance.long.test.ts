/**
 * An app that can run only one instance, because it locks a file. It is reloaded, upgraded and
 * recycled under load with `reloadStep: 0`.
 */

import { test } from 'tap'
import { DeployDirectory, ServerUnderLoad } from '../../support/harness/deploy.js'
import { isAlive, waitUntil } from '../../support/harness/processes.js'
import { CliRun } from '../../support/harness/run.js'

/** A handler that starts only if no other process holds its lock file. */
const lockingHandler = (
  name: string,
) => `import { openSync, readFileSync, rmSync, writeSync } from 'node:fs'
const lock = new URL('lock', import.meta.url)
try {
  writeSync(openSync(lock, 'wx'), String(process.pid))
} catch {
  throw new Error('the database is locked by process ' + readFileSync(lock, 'utf8'))
}
process.on('exit', () => rmSync(lock))
export default (socket) => {
  socket.on('error', () => {})
  socket.end('${name} ' + process.pid + '\\n')
}\n`

const args = (deploy: DeployDirectory) => ['--handler', deploy.handler, '--kids', '1']

test('--single: an app with a lock is replaced repeatedly, and no client fails', async (t) => {
  const deploy = new DeployDirectory(t, lockingHandler('one'))
  const server = await ServerUnderLoad.ready(t, ['--handler', deploy.handler, '--single'])
  server.clients.begin(4)
  await server.clients.waitForMore(20)
  for (let times = 1; times <= 3; times++) {
    server.signal('SIGHUP')
    await server.waitForLog(/^reloaded: /, times)
    await server.clients.waitForMore(20)
    const [kid = 0] = server.kids
    // The kid finishes its connections and is replaced.
    server.signal('SIGTERM', kid)
    await waitUntil(() => !isAlive(kid), 'the kid to end')
    await server.clients.waitForMore(20)
  }
  deploy.write(lockingHandler('two'))
  for (let times = 1; times <= 2; times++) {
    const oldParent = server.parent
    server.signal('SIGUSR2')
    await server.waitForLog(/^ready: /, times + 1)
    await waitUntil(() => !isAlive(oldParent), 'the old parent to end')
    await server.waitForVersion('two')
  }
  t.same(server.lines(/locked/), [], 'no kid found the lock taken')
  await server.end(t, [deploy.path('lock')])
})

test('single-instance app: a failed reload suggests --single', async (t) => {
  const deploy = new DeployDirectory(t, lockingHandler('one'))
  const server = await ServerUnderLoad.ready(t, args(deploy))
  server.signal('SIGHUP')
  t.match(
    await server.waitForLog(/^reload failed: /),
    /is locked by process .*; if the app must run as a single instance, use --single .*; generation 1 keeps serving$/,
  )
  await server.end(t)
})

test('reloadStep 0: with broken new code, the outage is logged and clients wait until it is fixed', async (t) => {
  const deploy = new DeployDirectory(t, lockingHandler('one'))
  const server = await ServerUnderLoad.ready(t, [...args(deploy), '--reload-step', '0'])
  deploy.write("throw new Error('I am broken')\n")
  server.signal('SIGHUP')
  t.match(
    await server.waitForLog(/^reload failed: /),
    /I am broken.*; no kid is serving, and clients are waiting: the parent keeps retrying, and resets their connections after 10 s without a kid$/,
  )
  const pendingResponse = server.ask()
  await server.waitForLog(/^kids die before they are up: pausing spawns for 1 s$/, 2)
  deploy.write(lockingHandler('two'))
  t.match(await pendingResponse, /^two /)
  t.same(server.lines(/^overload/), [])
  await server.end(t)
})

/** A handler that fails only in the first kid that loads it, which is the new parent's. */
const failsOnceHandler = `import { existsSync, writeFileSync } from 'node:fs'
const been = new URL('been', import.meta.url)
if (!existsSync(been)) {
  writeFileSync(been, '')
  throw new Error('I am broken')
}
export default (socket) => {
  socket.on('error', () => {})
  socket.end('two')
}\n`

test('reloadStep 0: an upgrade that fails after the kids have drained restarts them', async (t) => {
  const deploy = new DeployDirectory(t, lockingHandler('one'))
  const server = await ServerUnderLoad.ready(t, [...args(deploy), '--reload-step', '0'])
  server.clients.begin(2)
  await server.clients.waitForMore(10)
  deploy.write(failsOnceHandler)
  server.signal('SIGUSR2')
  t.match(await server.waitForLog(/^upgrade failed: /), /I am broken.*; this parent keeps serving$/)
  await server.waitForLog(/^reloaded: /)
  await server.clients.waitForMore(10)
  await server.end(t)
})

test('--single: a resize is refused, and --check starts no second copy', async (t) => {
  const deploy = new DeployDirectory(t)
  const control = ['--control', deploy.path('control')]
  const serverArgs = ['--handler', deploy.handler, '--single']
  const server = await ServerUnderLoad.ready(t, [...serverArgs, ...control])
  const resize = new CliRun(t, ['ctl', 'resize', '+1', ...control])
  t.equal(await resize.end(t), 1)
  t.match(resize.stderr, /no resize: single allows only one copy/)
  server.signal('SIGTTIN')
  await server.waitForLog(/^no resize: single/)
  t.equal(server.kids.length, 1)
  const check = new CliRun(t, [...serverArgs, '--check'])
  t.equal(await check.end(t), 0)
  t.match(check.stderr, /was not started, .* --single off starts it/)
  await server.end(t)
})
