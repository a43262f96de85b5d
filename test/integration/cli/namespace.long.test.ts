/** In a PID namespace no process outlives the server, not even one that would escape otherwise. */

import { spawnSync } from 'node:child_process'
import { join } from 'node:path'
import { test } from 'tap'
import { childPids, isAlive, signal, waitUntil } from '../../support/harness/processes.js'
import { CliRun, fixture, startServer } from '../../support/harness/run.js'

/** The unshare flags that docs/reference/security.md recommends. */
const unshareFlags = ['--pid', '--fork', '--kill-child', '--mount-proc'] as const
const skip =
  spawnSync('unshare', [...unshareFlags, 'true']).status !== 0 && 'needs unshare, as root'

for (const [title, signalName] of [
  ["PID namespace: a handler's child process exits when the server stops", 'SIGTERM'],
  ["PID namespace: a handler's child process exits when the parent is killed", 'SIGKILL'],
] as const) {
  test(title, {
    skip,
  }, async (t) => {
    const handler = fixture('handlers/starts-a-program-at-once.js')
    const unshareOptions = { node: 'unshare', flags: [...unshareFlags, process.execPath] }
    const outerRun = await startServer(t, ['--handler', handler], unshareOptions)
    const [parent = 0] = outerRun.kids
    const [kid = 0] = childPids(parent)
    const [program = 0] = childPids(kid)
    t.ok([parent, kid, program].every(isAlive), 'all three processes are running')
    await signal(parent, signalName)
    await waitUntil(() => ![parent, kid, program].some(isAlive), 'all three processes to exit')
  })
}

test('PID namespace: a list of servers as process 1 reaps orphans', { skip }, async (t) => {
  const directory = t.testdir({
    'job.cjs': "require('node:child_process').exec('sleep 0.1 &'); setInterval(() => {}, 1000)",
    'list.json': JSON.stringify([{ name: 'job', app: './job.cjs', listen: 'off', control: 'off' }]),
  })
  const unshareOptions = { node: 'unshare', flags: [...unshareFlags, process.execPath] }
  const run = new CliRun(t, ['--config', join(directory, 'list.json')], unshareOptions)
  t.match(await run.logged(/^reaped dead processes that were left to process 1/), { pid: 1 })
  await signal(run.kids[0] as number, 'SIGTERM')
  t.equal(await run.end(t), 0)
})
