/** The command in a PID namespace: nothing outlives it, not even what escapes it elsewhere. */

import { spawn, spawnSync } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { test } from 'tap'
import { isAlive, offspring, signal, until } from '../harness/processes.js'
import { fixture } from '../harness/run.js'

const command = fileURLToPath(new URL('../../dist/cli/main.js', import.meta.url))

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
    const args = ['--handler', handler, '--listen', '127.0.0.1:0', '--kids', '1']
    const line = [...inNamespace, process.execPath, command, ...args]
    const outer = spawn('unshare', line, { env: { PATH: process.env.PATH, NODE_OPTIONS: '' } })
    t.teardown(() => outer.kill('SIGKILL'))
    let said = ''
    outer.stderr.setEncoding('utf8').on('data', (text) => {
      said += text
    })
    await until(() => /"ready: /.test(said), 'the server to be ready')
    const [parent = 0] = offspring(outer.pid as number)
    const [kid = 0] = offspring(parent)
    const [program = 0] = offspring(kid)
    t.ok([parent, kid, program].every(isAlive), 'all are there')
    await signal(parent, how)
    await until(() => ![parent, kid, program].some(isAlive), 'all to be gone')
  })
}
