/** In a PID namespace no process outlives the server, not even one that would escape otherwise. */

import { spawnSync } from 'node:child_process'
import { test } from 'tap'
import { isAlive, offspring, signal, until } from '../harness/processes.js'
import { fixture, serve } from '../harness/run.js'

/** The unshare flags that docs/security.md recommends. */
const inNamespace = ['--pid', '--fork', '--kill-child', '--mount-proc'] as const
const skip = spawnSync('unshare', [...inNamespace, 'true']).status !== 0 && 'needs unshare, as root'

for (const [title, how] of [
  ["PID namespace: a handler's child process exits when the server stops", 'SIGTERM'],
  ["PID namespace: a handler's child process exits when the parent is killed", 'SIGKILL'],
] as const) {
  test(title, {
    skip,
  }, async (t) => {
    const handler = fixture('handlers/starts-a-program-at-once.js')
    const unshared = { node: 'unshare', flags: [...inNamespace, process.execPath] }
    const outer = await serve(t, ['--handler', handler], unshared)
    const [parent = 0] = outer.kids
    const [kid = 0] = offspring(parent)
    const [program = 0] = offspring(kid)
    t.ok([parent, kid, program].every(isAlive), 'all three processes are running')
    await signal(parent, how)
    await until(() => ![parent, kid, program].some(isAlive), 'all three processes to exit')
  })
}
