/** How long a draining program waits for its work, in simulated time and with a simulated /proc. */

import { channel } from 'node:diagnostics_channel'
import { EventEmitter } from 'node:events'
import fs from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { Socket } from 'node:net'
import timers from 'node:timers'
import timerPromises from 'node:timers/promises'
import t, { type Test } from 'tap'
import { PendingWork } from '../../../../src/features/programs/kid/pending-work/work.js'
import { measureBusyShare } from '../../../../src/features/programs/system/busy-time.js'
import { binding } from '../../../../src/system/binding.js'
import { hasFacility } from '../../../../src/system/facilities.js'
import { shortTempDirectory } from '../../../harness/addresses.js'
import { listOpenFds } from '../../../harness/processes.js'
import { writeFiles } from '../write-files.js'
import { restoreProperties, restoreSubscriptions } from './restore-globals.js'

const needsSchedstat = { skip: !hasFacility('schedstat') && 'needs schedstat' }
const mainThread = process.pid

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
  'busy time: counts running and waiting, except for the profiler',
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
    t.equal(share, 0.7)
    const fdCount = listOpenFds().length
    const pause = async () => (clock.now += 100)
    t.equal(await measureBusyShare(pause), 0)
    setThread(helper, { state: 'R' })
    t.equal(await measureBusyShare(pause), 1)
    t.equal(listOpenFds().length, fdCount)
  },
)

t.test(
  'busy time: counts a starved thread that finishes while it is read',
  needsSchedstat,
  async (t) => {
    const { clock, setThread } = simulateThreads(t)
    const helper = mainThread + 1
    setThread(mainThread, {})
    setThread(helper, { state: 'R' })
    const { openSync } = fs
    const finishBeforeStat = (path: string, flags: string) => {
      if (String(path).endsWith(`/task/${helper}/stat`)) setThread(helper, { waitedMs: 80 })
      return openSync(path, flags)
    }
    Reflect.set(fs, 'openSync', finishBeforeStat)
    syncBuiltinESMExports()
    t.equal(await measureBusyShare(async () => (clock.now += 100)), 0.8)
  },
)

/** A program that listens on port 80, and may work for 5 s once it drains. */
function startProgram(t: Test, { isStopping = false, reloadStep = 1 } = {}) {
  const { clock, setThread } = simulateThreads(t)
  for (const owner of [globalThis, timers, timerPromises])
    restoreProperties(t, owner, ['setTimeout'])
  restoreProperties(t, Object.getPrototypeOf(timerPromises.scheduler))
  restoreProperties(t, Socket.prototype)
  restoreSubscriptions(t)
  const resources: string[] = []
  t.capture(process, 'getActiveResourcesInfo', () => resources)
  // Hide the TCP connections of the test process.
  t.capture(binding, 'readOption', () => -1)
  const warnings: unknown[] = []
  const parts = new AbortController()
  const kid = {
    parts,
    isStopping,
    workDeadline: 0,
    // Only the timers of `startTimer` belong to the program.
    heartbeatTimers: /^(?!.*\bjob\b)/s,
    inheritance: { settings: { reloadStep } },
    loop: { scheduler: { working: 0 } },
    handle: {
      log: {
        warn: ({ cut }: { cut: number }, text: string) =>
          warnings.push(cut, text.split('responses: ')[1]),
      },
    },
  }
  const work = new PendingWork(kid as never, new Set([80]))
  work.onUp()
  return {
    work,
    clock,
    resources,
    setThread,
    /** No timer fires during `drain`, because the event loop does not turn. */
    startTimer(delayMs = 1) {
      const timer = setTimeout(() => 'job', delayMs)
      t.teardown(() => clearTimeout(timer))
      return timer
    },
    startRequest(localPort: number) {
      const socket = { localPort, remoteAddress: '::1', remotePort: 443 }
      channel('undici:client:sendHeaders').publish({ request: {}, socket })
    },
    async startChild() {
      const child = { pid: 1, spawnfile: 'convert', ref() {}, unref() {} }
      channel('child_process').publish({ process: Object.assign(new EventEmitter(), child) })
      await new Promise((resolve) => process.nextTick(resolve))
    },
    /** Resolves with the time taken, then the count and description of the work that is cut off. */
    async drain(onPoll = (_elapsedMs: number): unknown => 0) {
      const startedAt = clock.now
      kid.workDeadline = startedAt + 5_000
      parts.abort()
      const pause = t.capture(globalThis, 'setTimeout', (resume: () => void, delayMs: number) => {
        clock.now += delayMs
        onPoll(clock.now - startedAt)
        resume()
        return { unref() {} }
      })
      await work.finish().finally(pause.restore)
      return [clock.now - startedAt, ...warnings]
    },
  }
}

type Program = ReturnType<typeof startProgram>
const times = (count: number, action: () => unknown) => Array.from({ length: count }, action)

const cases: [title: string, prepare: (program: Program) => unknown, expected: unknown[]][] = [
  ['no work', () => {}, [50]],
  ['a timer', (program) => program.startTimer(), [5_000, 1, 'a timer']],
  [
    'timers that are due too late',
    (program) => times(2, () => program.startTimer(3_600_000)),
    [50, 2, '2 timers'],
  ],
  [
    'very many timers',
    (program) => times(1_001, () => program.startTimer(3_600_000)),
    [50, 1_000, '1000 or more timers'],
  ],
  [
    'file I/O',
    ({ resources }) => resources.push('FSReqCallback', 'GetAddrInfoReqWrap', 'Timeout'),
    [5_000, 2, 'file I/O, DNS lookups or new connections'],
  ],
  [
    'requests',
    (program) => [80, 1, 2].map(program.startRequest),
    [5_000, 2, 'a response from [::1]:443'],
  ],
  ['a child process', (program) => program.startChild(), [5_000, 1, 'the child process convert']],
  [
    'a long-lived child process',
    async (program) => {
      await program.startChild()
      program.clock.now += 5_001
    },
    [50, 1, 'the child process convert'],
  ],
  [
    'a busy thread',
    (program) => program.setThread(mainThread + 1, { state: 'R' }),
    [5_000, 1, 'a computation'],
  ],
  ...(['onUp', 'onFirstClient'] as const).map((hook): (typeof cases)[number] => [
    `work from before ${hook}`,
    async (program) => {
      await program.startChild()
      program.startTimer()
      program.work[hook]()
    },
    [50],
  ]),
]

for (const [title, prepare, expected] of cases) {
  t.test(`pending work: the wait and the warning for ${title}`, needsSchedstat, async (t) => {
    const program = startProgram(t)
    await prepare(program)
    t.strictSame(await program.drain(), expected)
  })
}

for (const [title, options] of Object.entries({
  'a stop': { isStopping: true },
  'reloadStep 0': { reloadStep: 0 },
})) {
  t.test(
    `pending work: in ${title}, timers get under 2 s from the last response`,
    needsSchedstat,
    async (t) => {
      const program = startProgram(t, options)
      program.startTimer()
      const respond = () => channel('http.server.response.finish').publish({})
      t.strictSame(await program.drain((elapsedMs) => elapsedMs === 500 && respond()), [
        2_400,
        1,
        'a timer',
      ])
    },
  )
}

t.test('pending work: the wait ends with the computation', needsSchedstat, async (t) => {
  const program = startProgram(t)
  // A fifth of the time is not busy.
  const ranMsAt = (elapsedMs: number) => (elapsedMs <= 200 ? elapsedMs : 210)
  const compute = (elapsedMs: number) =>
    program.setThread(mainThread, { ranMs: ranMsAt(elapsedMs) })
  t.strictSame(await program.drain(compute), [250])
})
