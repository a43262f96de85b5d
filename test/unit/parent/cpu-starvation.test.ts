/** Tests measuring how long a process waited for a CPU. */

import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { readdirSync } from 'node:fs'
import { constants, setPriority } from 'node:os'
import t from 'tap'
import { CpuStarvation } from '../../../src/parent/kids/cpu-starvation.js'
import { FakeClock } from '../../support/harness/fake-clock.js'
import { letTimePass, signal, withTimeout } from '../../support/harness/processes.js'
import { FakeProc, type FakeProcess } from './fake-proc.js'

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
      starvation.takeCpuWaitMs()
      const startedAt = performance.now()
      await letTimePass(300)
      return starvation.takeCpuWaitMs() / (performance.now() - startedAt)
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
  t.equal(starvation.takeCpuWaitMs(), 0)
  t.notOk(starvation.isStopped)
})

t.test('CpuStarvation: each sample covers only the 100 ms since the previous one', async (t) => {
  const [clock, proc] = [new FakeClock(t), new FakeProc(t)]
  type Interval = Partial<Pick<FakeProcess, 'state' | 'threads'>>
  // The times are those of the main thread, and then the CPU time of all threads.
  const cases: [string, Interval, ran: number, waited: number, cpu: number, starved: number][] = [
    ['asleep: its completed waits', {}, 10, 30, 10, 30],
    ['asleep: at most the interval', {}, 0, 500, 0, 100],
    ['runnable: whenever it did not run', { state: 'R' }, 40, 5, 90, 60],
    ['runnable: never less than nothing', { state: 'R' }, 120, 0, 120, 0],
    ['another thread is runnable: whenever none ran', { threads: ['R'] }, 0, 5, 20, 80],
    ['another thread is runnable: at least its own waits', { threads: ['R'] }, 0, 50, 90, 50],
  ]
  for (const [title, interval, ranMs, waitedMs, cpuMs, starvedMs] of cases) {
    const kid = Object.assign(proc.spawn(), interval)
    const starvation = new CpuStarvation(() => kid.pid, clock.now)
    const samples = [1, 2].map((count) => {
      clock.now += 100
      kid.schedstat = { ranMs: count * ranMs, waitedMs: count * waitedMs }
      kid.cpuMs = count * cpuMs
      return starvation.takeCpuWaitMs()
    })
    t.strictSame(samples, [starvedMs, starvedMs], title)
  }
  const kid = Object.assign(proc.spawn(), { state: 'R', cpuMs: 30 })
  const starvation = new CpuStarvation(() => kid.pid, clock.now - 100)
  t.equal(starvation.takeCpuWaitMs(), 70, 'without schedstat, the CPU time stands in')
  proc.exit(kid)
  t.equal(starvation.takeCpuWaitMs(), 0, 'a process that is gone')
})

t.test('CpuStarvation: a signal or a tracer makes a process count as stopped', async (t) => {
  const proc = new FakeProc(t)
  for (const [changes, expected] of [
    [{}, [false, false]],
    [{ state: 'T' }, [true, false]],
    [{ tracer: 7 }, [true, true]],
  ] as const) {
    const { pid } = Object.assign(proc.spawn(), changes)
    const { isStopped, isTraced } = new CpuStarvation(() => pid, 0)
    t.strictSame([isStopped, isTraced], expected, JSON.stringify(changes))
  }
})
