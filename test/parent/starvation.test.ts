/** For how long a process had no core, as the parent asks before it blames a kid; run with the other tests. */

import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { constants, setPriority } from 'node:os'
import t from 'tap'
import { Starvation } from '../../src/parent/kids/starvation.js'
import { pass, signal } from '../harness/processes.js'

t.test(
  'time without a core counts, time asleep, at work or stopped does not',
  { skip: process.platform !== 'linux' && 'needs /proc' },
  async (t) => {
    const start = async (program: string, ...args: string[]) => {
      const child = spawn(program, args)
      t.teardown(() => child.kill('SIGKILL'))
      await once(child, 'spawn')
      return child.pid as number
    }
    const loops = [process.execPath, '-e', 'for (;;) {}'] as const
    const starved = async (starvation: Starvation) => {
      starvation.next()
      const begun = performance.now()
      await pass(300)
      return starvation.next() / (performance.now() - begun)
    }
    const sleeper = await start('sleep', '60')
    const asleep = new Starvation(() => sleeper, performance.now())
    t.ok((await starved(asleep)) < 0.5)
    t.notOk(asleep.isStopped)
    await signal(sleeper, 'SIGSTOP')
    t.ok((await starved(asleep)) < 0.5)
    t.ok(asleep.isStopped)

    // Two that loop on one core, of which one has nearly nothing.
    await start('taskset', '--cpu-list', '0', ...loops)
    const poor = await start('taskset', '--cpu-list', '0', ...loops)
    setPriority(poor, constants.priority.PRIORITY_LOW)
    execFileSync('taskset', ['--all-tasks', '--cpu-list', '--pid', '0', `${poor}`])
    t.ok((await starved(new Starvation(() => poor, performance.now()))) > 0.5)
  },
)

t.test('of a process that has gone, or never was, nothing is known', async (t) => {
  const starvation = new Starvation(() => undefined, performance.now())
  t.equal(starvation.next(), 0)
  t.notOk(starvation.isStopped)
})
