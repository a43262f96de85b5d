/**
 * Code that NODE_OPTIONS preloads runs in the kids but not in the parent, which keeps its pid and
 * its inherited descriptors.
 */

import { once } from 'node:events'
import { openSync, readlinkSync, writeFileSync } from 'node:fs'
import { connect, createServer } from 'node:net'
import { join } from 'node:path'
import { type Test, test } from 'tap'
import { shortTempDirectory } from '../../support/harness/addresses.js'
import { childPids, waitUntil } from '../../support/harness/processes.js'
import { CliRun } from '../../support/harness/run.js'

const skip = process.platform !== 'linux' && 'only Linux can do that'

/** Simulates a tracer's exporter: each process that loads it listens on its own socket. */
function createFakeTracer(t: Test) {
  // Socket paths must be short.
  const cwd = shortTempDirectory(t)
  writeFileSync(
    join(cwd, 'tracer.cjs'),
    "require('node:net').createServer().listen(__dirname + '/' + process.pid).unref()",
  )
  writeFileSync(
    join(cwd, 'h.cjs'),
    'module.exports = (socket) => socket.end(process.env.NODE_OPTIONS)',
  )
  const options = `--no-deprecation --require "${cwd}/tracer.cjs"`
  const isLoaded = async (pid: number) => {
    const socket = connect(join(cwd, String(pid)))
    const isListening = await once(socket, 'connect').then(
      () => true,
      () => false,
    )
    socket.destroy()
    return isListening
  }
  return { cwd, options, isLoaded }
}

test('NODE_OPTIONS: a tracer runs in kids but not in parents, also after a reload and an upgrade', {
  skip,
}, async (t) => {
  const { cwd, options, isLoaded } = createFakeTracer(t)
  const listeningServer = createServer().listen(0, '127.0.0.1')
  await once(listeningServer, 'listening')
  const { fd } = (listeningServer as unknown as { _handle: { fd: number } })._handle
  const lock = openSync(join(cwd, 'lock'), 'w')
  const run = new CliRun(t, ['--handler', 'h.cjs', '--kids', '1', '--listen', 'fd:9'], {
    cwd,
    env: { NODE_OPTIONS: options },
    // Node's own descriptors will be both below and above these numbers.
    inherits: { 9: fd, 12: lock },
  })
  // Close our copy, so that this process accepts no clients.
  listeningServer.close()
  t.equal((await run.ready()).pid, run.pid)
  t.equal(
    readlinkSync(`/proc/${run.pid}/fd/12`),
    join(cwd, 'lock'),
    'the parent keeps the inherited lock file',
  )
  const assertLoadedOnlyInKid = async (parent: number) => {
    t.equal(await isLoaded(parent), false, 'not in the parent')
    await waitUntil(() => childPids(parent).length === 1, 'the previous kid to exit')
    t.equal(await isLoaded(childPids(parent)[0] as number), true, 'in the kid')
    t.equal(await run.exchange(), options)
  }
  await assertLoadedOnlyInKid(run.pid)
  run.signal('SIGHUP')
  await run.logged(/^reloaded: /)
  await assertLoadedOnlyInKid(run.pid)
  const exitPromise = once(run.process, 'exit')
  run.signal('SIGUSR2')
  const { heir } = await run.logged(/^upgrade: the new parent is up/)
  await exitPromise
  await assertLoadedOnlyInKid(heir as number)
  process.kill(heir as number, 'SIGTERM')
  t.equal(await run.end(t), 0)
})

test('NODE_OPTIONS: several servers keep their IPC channel across the re-exec', {
  skip,
}, async (t) => {
  const { cwd, options } = createFakeTracer(t)
  const server = { handler: 'h.cjs', kids: 1, listen: '127.0.0.1:0' }
  const servers = ['web', 'api'].map((name) => ({ ...server, name }))
  writeFileSync(join(cwd, 'c.json'), JSON.stringify(servers))
  const run = new CliRun(t, ['--config', 'c.json'], { cwd, env: { NODE_OPTIONS: options } })
  await run.logged(/^up: /)
  await run.stop(t)
})
