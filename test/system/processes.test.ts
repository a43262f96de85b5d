/** Process handles report a death, and failed prctl calls are not ignored. */

import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import t from 'tap'
import { ProcessHandle } from '../../src/system/processes/process-handle.js'
import { missingRequirements } from '../faults/requirements.js'
import { waitUntil } from '../harness/processes.js'
import { waitSomeTurns } from './observe.js'

const skipUnlessLinux = process.platform !== 'linux' && 'only Linux has it'

t.test(
  'ProcessHandle: calls back exactly once when its process dies',
  { skip: skipUnlessLinux },
  async (t) => {
    const child = spawn('sleep', ['60'], { stdio: 'ignore' })
    const exited = once(child, 'exit')
    let calls = 0
    const handle = ProcessHandle.open(child.pid as number, () => calls++)
    t.teardown(() => handle?.close())
    await waitSomeTurns()
    t.equal(calls, 0)
    t.ok(handle?.signal('SIGKILL'))
    await exited
    await waitUntil(() => calls > 0, 'the death callback')
    await waitSomeTurns()
    t.equal(calls, 1)
  },
)

const moduleUrl = new URL('../../.tap/src/system/processes/process.js', import.meta.url)
const skip = skipUnlessLinux || (missingRequirements(['strace']).length > 0 && 'needs strace')

t.test('prctl: a denied call throws, but an unsupported one does not', { skip }, async (t) => {
  const code = `
    import { forbidDump, setParentDeathSignal } from ${JSON.stringify(moduleUrl.href)}
    for (const call of [forbidDump, () => setParentDeathSignal('SIGKILL')]) {
      try { call(); console.log('passes') } catch (error) { console.log(error.code) }
    }`
  for (const [error, outcome] of [
    ['EPERM', 'EPERM'],
    ['EOPNOTSUPP', 'passes'],
  ]) {
    const straceArgs = ['-o', '/dev/null', '-e', 'trace=prctl', '-e', `inject=prctl:error=${error}`]
    const args = [...straceArgs, process.execPath, '--input-type=module', '-e', code]
    const { stdout, stderr } = spawnSync('strace', args, { encoding: 'utf8' })
    t.equal(stdout, `${outcome}\n${outcome}\n`, `${error} ${stderr}`)
  }
})
