/**
 * A child process emits `error` for each failed signal, and an unhandled one would crash the
 * parent.
 */

import type { ChildProcess } from 'node:child_process'
import { EventEmitter, once } from 'node:events'
import t from 'tap'
import { SystemError } from '../../../src/common/errors.js'
import {
  nodeExecutable,
  onSpawnError,
  signalProcess,
  startProcess,
} from '../../../src/system/processes/start-process.js'
import { replaceProperties } from '../../support/harness/replace.js'
import { errnoError } from './fakes.js'

t.test(
  'startProcess: repeated signal errors neither crash nor count as a failed spawn',
  async (t) => {
    const child = startProcess('true', [], { stdio: 'ignore' })
    const spawnErrors: Error[] = []
    onSpawnError(child, (error) => spawnErrors.push(error))
    for (let times = 0; times < 3; times++) child.emit('error', new Error('kill EPERM'))
    t.strictSame(spawnErrors, [])
    await once(child, 'exit')
  },
)

/** A child that Node.js has failed to spawn. The real one's `kill` would signal our own group. */
const createFailedChild = () =>
  Object.assign(new EventEmitter(), { kill: () => true }) as ChildProcess

t.test('onSpawnError: reports a missing program, and adds a remedy to EMFILE', async (t) => {
  const errors: Error[] = []
  const missing = startProcess('/no/such/program', [], { stdio: 'ignore' })
  onSpawnError(missing, (error) => errors.push(error))
  await once(missing, 'error')
  const outOfDescriptors = createFailedChild()
  onSpawnError(outOfDescriptors, (error) => errors.push(error))
  outOfDescriptors.emit('error', errnoError('EMFILE'))
  t.match(errors[0], { code: 'ENOENT', path: '/no/such/program' })
  t.equal(errors[1]?.message, new SystemError('spawn', 'EMFILE').message)
})

t.test('signalProcess: signals only a child that was spawned and still runs', async (t) => {
  t.equal(signalProcess(createFailedChild(), 'SIGKILL'), false)
  const child = startProcess('sleep', ['20'], { stdio: 'ignore' })
  t.equal(signalProcess(child, 'SIGKILL'), true)
  t.strictSame(await once(child, 'exit'), [null, 'SIGKILL'])
  t.equal(signalProcess(child, 'SIGKILL'), false)
})

t.test('nodeExecutable: is /proc/self/exe only after the binary was deleted', async (t) => {
  t.equal(nodeExecutable(), process.execPath)
  replaceProperties(t, process, { execPath: '/no/such/node' })
  t.equal(nodeExecutable(), '/proc/self/exe')
})
