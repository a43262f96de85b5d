/** Tests measuring how long a process waited for a CPU. */

import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { readdirSync } from 'node:fs'
import { constants, setPriority } from 'node:os'
import t from 'tap'
import { CpuStarvation } from '../../src/parent/kids/starvation.js'
import { letTimePass, signal, withTimeout } from '../harness/processes.js'

t.test(
  'CpuStarvation: counts time waiting for a CPU, but not time asleep, running or stopped',
  { skip: process.platform !== 'linux' && 'needs /proc' },
  async (t) => {
    const start = async (program: string, ...args: string[]) => {
      const child = spawn(program, args)
      t.teardown(() => child.kill('SIGKILL'))
      await withTimeout(once(child.stdout, 'data'), `${program} to run`)
      return child.pid as number
    }
    const busyLoop = ['sh', '-c', 'echo; while :; do :; done'] as const
    const waitsForThread = `new worker_threads.Worker('for (;;) {}', { eval: true }).on('online', () => {
      console.log()
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0)
    })`
    const starvedFraction = async (starvation: CpuStarvation) => {
      starvation.takeStarvedMs()
      const startedAt = performance.now()
      await letTimePass(300)
      return starvation.takeStarvedMs() / (performance.now() - startedAt)
    }
    const sleeper = await start('sh', '-c', 'echo; exec sleep 60')
    const sleeperStarvation = new CpuStarvation(() => sleeper, performance.now())
    t.ok((await starvedFraction(sleeperStarvation)) < 0.5)
    t.notOk(sleeperStarvation.isStopped)
    await signal(sleeper, 'SIGSTOP')
    t.ok((await starvedFraction(sleeperStarvation)) < 0.5)
    t.ok(sleeperStarvation.isStopped)

    // All of them spin on one CPU, of which the first gets nearly all.
    await start('taskset', '--cpu-list', '0', ...busyLoop)
    const starvedProcesses = {
      'it loops': await start(...busyLoop),
      'it sleeps until a thread is done': await start(process.execPath, '-e', waitsForThread),
    }
    for (const [what, pid] of Object.entries(starvedProcesses)) {
      for (const thread of readdirSync(`/proc/${pid}/task`)) {
        setPriority(Number(thread), constants.priority.PRIORITY_LOW)
      }
      execFileSync('taskset', ['--all-tasks', '--cpu-list', '--pid', '0', `${pid}`])
      t.ok((await starvedFraction(new CpuStarvation(() => pid, performance.now()))) > 0.5, what)
    }
  },
)

t.test('CpuStarvation: reports nothing for a kid without a process', async (t) => {
  const starvation = new CpuStarvation(() => undefined, performance.now())
  t.equal(starvation.takeStarvedMs(), 0)
  t.notOk(starvation.isStopped)
})
