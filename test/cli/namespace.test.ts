/** The command in a PID namespace: nothing outlives it, not even what escapes it elsewhere. */

import { spawnSync } from 'node:child_process'
import { test } from 'tap'
import { isAlive, offspring, signal, until } from '../harness/processes.js'
import { fixture, serve } from '../harness/run.js'

/** As docs/security.md has it. */
const inNamespace = ['--pid', '--fork', '--kill-child', '--mount-proc'] as const
const skip = spawnSync('unshare', [...inNamespace, 'true']).status !== 0 && 'needs unshare, as root'

for (const [title, how] of [
  ['in a PID namespace, what a handler has left behind ends with the server', 'SIGTERM'],
  ['and also if the parent is killed', 'SIGKILL'],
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
    t.ok([parent, kid, program].every(isAlive), 'all are there')
    await signal(parent, how)
    await until(() => ![parent, kid, program].some(isAlive), 'all to be gone')
  })
}
