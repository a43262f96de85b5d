/** In a PID namespace no process outlives the server, not even one that would escape otherwise. */

import { spawnSync } from 'node:child_process'
import { test } from 'tap'
import { childPids, isAlive, signal, waitUntil } from '../harness/processes.js'
import { fixture, startServer } from '../harness/run.js'

/** The unshare flags that docs/security.md recommends. */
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
