/**
 * A child process emits `error` for each failed signal, and an unhandled one would crash the
 * parent.
 */

import { once } from 'node:events'
import t from 'tap'
import { startProcess, whenNotStarted } from '../../src/system/processes/start-process.js'

t.test(
  'startProcess: repeated signal errors neither crash nor count as a failed spawn',
  async (t) => {
    const child = startProcess('true', [], { stdio: 'ignore' })
    const told: Error[] = []
    whenNotStarted(child, (why) => told.push(why))
    for (let times = 0; times < 3; times++) child.emit('error', new Error('kill EPERM'))
    t.strictSame(told, [])
    await once(child, 'exit')
  },
)
