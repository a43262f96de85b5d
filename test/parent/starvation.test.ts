/** Tests measuring how long a process waited for a CPU. */

import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { readdirSync } from 'node:fs'
import { constants, setPriority } from 'node:os'
import t from 'tap'
import { Starvation } from '../../src/parent/kids/starvation.js'
import { pass, signal, within } from '../harness/processes.js'

t.test(
  'CpuStarvation: counts time waiting for a CPU, but not time asleep, running or stopped',
  { skip: process.platform !== 'linux' && 'needs /proc' },
  async (t) => {
    const start = async (program: string, ...args: string[]) => {
      const child = spawn(program, args)
      t.teardown(() => child.kill('SIGKILL'))
      await within(once(child.stdout, 'data'), `${program} to run`)
      return child.pid as number
    }
    const loops = ['sh', '-c', 'echo; while :; do :; done'] as const
    const waitsForThread = `new worker_threads.Worker('for (;;) {}', { eval: true }).on('online', () => {
      console.log()
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0)
    })`
    const starved = async (starvation: Starvation) => {
      starvation.next()
      const begun = performance.now()
      await pass(300)
      return starvation.next() / (performance.now() - begun)
    }
    const sleeper = await start('sh', '-c', 'echo; exec sleep 60')
    const asleep = new Starvation(() => sleeper, performance.now())
    t.ok((await starved(asleep)) < 0.5)
    t.notOk(asleep.isStopped)
    await signal(sleeper, 'SIGSTOP')
    t.ok((await starved(asleep)) < 0.5)
    t.ok(asleep.isStopped)

    // All of them spin on one CPU, of which the first gets nearly all.
    await start('taskset', '--cpu-list', '0', ...loops)
    const poor = {
      'it loops': await start(...loops),
      'it sleeps until a thread is done': await start(process.execPath, '-e', waitsForThread),
    }
    for (const [what, pid] of Object.entries(poor)) {
      for (const thread of readdirSync(`/proc/${pid}/task`)) {
        setPriority(Number(thread), constants.priority.PRIORITY_LOW)
      }
      execFileSync('taskset', ['--all-tasks', '--cpu-list', '--pid', '0', `${pid}`])
      t.ok((await starved(new Starvation(() => pid, performance.now()))) > 0.5, what)
    }
  },
)

t.test('CpuStarvation: reports nothing for a kid without a process', async (t) => {
  const starvation = new Starvation(() => undefined, performance.now())
  t.equal(starvation.next(), 0)
  t.notOk(starvation.isStopped)
})
