/** Whether a draining program is computing, in simulated time and with a simulated /proc. */

import fs from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import t, { type Test } from 'tap'
import { hasFacility } from '../../../../../../src/system/facilities.js'
import { measureCpuUsage } from '../../../../../../src/system/processes/busy-time.js'
import { shortTempDirectory } from '../../../../../support/harness/addresses.js'
import { listOpenFds } from '../../../../../support/harness/processes.js'
import { writeFiles } from '../write-files.js'
import { restoreProperties } from './restore-globals.js'

const needsSchedstat = { skip: !hasFacility('schedstat') && 'needs schedstat' }
const mainThread = process.pid
const measureBusyShare = async (pause: () => Promise<unknown>) =>
  (await measureCpuUsage(pause)).busyShare

/** Replaces /proc/self/task and the clock. Returns the clock, and a function to set a thread. */
function simulateThreads(t: Test) {
  const directory = shortTempDirectory(t)
  restoreProperties(t, fs, ['openSync', 'readdirSync'])
  for (const name of ['openSync', 'readdirSync']) {
    const original = Reflect.get(fs, name)
    Reflect.set(fs, name, (path: unknown, ...rest: unknown[]) =>
      original(
        typeof path === 'string' ? path.replace('/proc/self/task', directory) : path,
        ...rest,
      ),
    )
  }
  syncBuiltinESMExports()
  const clock = { now: 100_000 }
  restoreProperties(t, performance, ['now'])
  performance.now = () => clock.now
  const setThread = (id: number, { name = 'node', state = 'S', ranMs = 0, waitedMs = 0 }) =>
    writeFiles(`${directory}/${id}`, {
      comm: name,
      stat: `${id} (a) R b) ${state} 1`,
      schedstat: `${ranMs * 1e6} ${waitedMs * 1e6} 1`,
    })
  return { clock, setThread, directory }
}

t.test(
  "CPU busy share: counts the time that threads run, but not CPU waits or V8's profiler",
  needsSchedstat,
  async (t) => {
    const { clock, setThread, directory } = simulateThreads(t)
    const [helper, profiler, exited] = [mainThread + 1, mainThread + 2, mainThread + 3]
    for (const id of [mainThread, helper]) setThread(id, { ranMs: 7 })
    fs.mkdirSync(`${directory}/${exited}`)
    const share = await measureBusyShare(async () => {
      await Promise.resolve()
      clock.now += 100
      setThread(mainThread, { ranMs: 17, waitedMs: 20, state: 'R' })
      setThread(helper, { ranMs: 47 })
      setThread(profiler, { ranMs: 99, state: 'R', name: 'v8:ProfEvntProc' })
    })
    t.equal(share, 10 / 80 + 40 / 100)
    const fdCount = listOpenFds().length
    const pause = async () => (clock.now += 100)
    t.equal(await measureBusyShare(pause), 0)
    setThread(helper, { state: 'R' })
    t.strictSame(await measureCpuUsage(pause), { busyShare: 0, hasRunnableThread: true })
    t.equal(listOpenFds().length, fdCount)
  },
)

t.test(
  'CPU busy share: counts a CPU-starved thread that finishes while /proc is being read',
  needsSchedstat,
  async (t) => {
    const { clock, setThread } = simulateThreads(t)
    const helper = mainThread + 1
    setThread(mainThread, {})
    setThread(helper, { state: 'R' })
    const { openSync } = fs
    const finishBeforeStat = (path: string, flags: string) => {
      if (String(path).endsWith(`/task/${helper}/stat`))
        setThread(helper, { ranMs: 16, waitedMs: 80 })
      return openSync(path, flags)
    }
    Reflect.set(fs, 'openSync', finishBeforeStat)
    syncBuiltinESMExports()
    t.equal(await measureBusyShare(async () => (clock.now += 100)), 0.8)
  },
)

t.test(
  'CPU busy share: waiting for a CPU does not make an idle kid count as busy',
  needsSchedstat,
  async (t) => {
    const { clock, setThread } = simulateThreads(t)
    setThread(mainThread, {})
    const share = await measureBusyShare(async () => {
      clock.now += 450
      setThread(mainThread, { ranMs: 1, waitedMs: 400 })
    })
    t.equal(share, 0.02)
  },
)
