/**
 * A child process emits `error` for each failed signal, and an unhandled one would crash the
 * parent.
 */

import { once } from 'node:events'
import t from 'tap'
import { onSpawnError, startProcess } from '../../src/system/processes/start-process.js'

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
