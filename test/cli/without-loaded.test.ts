/**
 * Code that NODE_OPTIONS preloads runs in the kids but not in the parent, which keeps its pid and
 * its inherited descriptors.
 */

import { once } from 'node:events'
import { openSync, readlinkSync, writeFileSync } from 'node:fs'
import { connect, createServer } from 'node:net'
import { join } from 'node:path'
import { type Test, test } from 'tap'
import { shortDirectory } from '../harness/places.js'
import { offspring, until } from '../harness/processes.js'
import { Run } from '../harness/run.js'

const skip = process.platform !== 'linux' && 'only Linux can do that'

/** Simulates a tracer's exporter: each process that loads it listens on its own socket. */
function exporter(t: Test) {
  // Socket paths must be short.
  const cwd = shortDirectory(t)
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
    const isThere = await once(socket, 'connect').then(
      () => true,
      () => false,
    )
    socket.destroy()
    return isThere
  }
  return { cwd, options, isLoaded }
}

test('NODE_OPTIONS: a tracer runs in kids but not in parents, also after a reload and an upgrade', {
  skip,
}, async (t) => {
  const { cwd, options, isLoaded } = exporter(t)
  const listening = createServer().listen(0, '127.0.0.1')
  await once(listening, 'listening')
  const { fd } = (listening as unknown as { _handle: { fd: number } })._handle
  const lock = openSync(join(cwd, 'lock'), 'w')
  const run = new Run(t, ['--handler', 'h.cjs', '--kids', '1', '--listen', 'fd:9'], {
    cwd,
    env: { NODE_OPTIONS: options },
    // Node's own descriptors will be both below and above these numbers.
    inherits: { 9: fd, 12: lock },
  })
  // Close our copy, so that this process accepts no clients.
  listening.close()
  t.equal((await run.ready()).pid, run.pid)
  t.equal(
    readlinkSync(`/proc/${run.pid}/fd/12`),
    join(cwd, 'lock'),
    'the parent keeps the inherited lock file',
  )
  const asksKid = async (parent: number) => {
    t.equal(await isLoaded(parent), false, 'not in the parent')
    await until(() => offspring(parent).length === 1, 'the previous kid to exit')
    t.equal(await isLoaded(offspring(parent)[0] as number), true, 'in the kid')
    t.equal(await run.ask(), options)
  }
  await asksKid(run.pid)
  run.signal('SIGHUP')
  await run.logged(/^reloaded: /)
  await asksKid(run.pid)
  const gone = once(run.process, 'exit')
  run.signal('SIGUSR2')
  const { heir } = await run.logged(/^upgrade: the new parent is up/)
  await gone
  await asksKid(heir as number)
  process.kill(heir as number, 'SIGTERM')
  t.equal(await run.end(t), 0)
})

test('NODE_OPTIONS: several servers keep their IPC channel across the re-exec', {
  skip,
}, async (t) => {
  const { cwd, options } = exporter(t)
  const server = { handler: 'h.cjs', kids: 1, listen: '127.0.0.1:0' }
  const servers = ['web', 'api'].map((name) => ({ ...server, name }))
  writeFileSync(join(cwd, 'c.json'), JSON.stringify(servers))
  const run = new Run(t, ['--config', 'c.json'], { cwd, env: { NODE_OPTIONS: options } })
  await run.logged(/^up: /)
  await run.stop(t)
})
