/** Process handles report a death, and failed prctl calls are not ignored. */

import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { constants } from 'node:os'
import { test } from 'tap'
import type { Binding } from '../../../src/system/binding.js'
import {
  clearParentDeathSignal,
  sessionOf,
  setParentDeathSignal,
  tracerOf,
  uidOfProcess,
  useBatchScheduling,
} from '../../../src/system/processes/process.js'
import { ProcessHandle } from '../../../src/system/processes/process-handle.js'
import { missingRequirements } from '../../suites/faults/requirements.js'
import { listOpenFds, waitUntil } from '../../support/harness/processes.js'
import { failsWith, fakeCalls, fakeFiles } from './fakes.js'
import { countPollHandles, until, waitSomeTurns } from './observe.js'

const skipUnlessLinux = process.platform !== 'linux' && 'only Linux has it'

test('ProcessHandle: calls back exactly once when its process dies', {
  skip: skipUnlessLinux,
}, async (t) => {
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
})

const moduleUrl = new URL('../../../.tap/src/system/processes/process.js', import.meta.url)
const skip = skipUnlessLinux || (missingRequirements(['strace']).length > 0 && 'needs strace')

test('prctl: a denied call throws, but an unsupported one does not', { skip }, async (t) => {
  const code = `
    import { disableCoreDumps, setParentDeathSignal } from ${JSON.stringify(moduleUrl.href)}
    for (const call of [disableCoreDumps, () => setParentDeathSignal('SIGKILL')]) {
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

test('ProcessHandle: derives its condition and exit status from waitid', async (t) => {
  const handle = ProcessHandle.open(process.pid, () => {}) as ProcessHandle
  t.teardown(() => handle.close())
  const { SIGKILL, SIGABRT, SIGSTOP } = constants.signals
  const cases: [string, ReturnType<Binding['waitFor']>, string, object?][] = [
    ['running', 0, 'alive'],
    ['ECHILD', failsWith('ECHILD')(), 'reaped'],
    ['CLD_EXITED', [1, 1, 3], 'dead', { code: 3, signal: null }],
    ['CLD_KILLED', [1, 2, SIGKILL], 'dead', { code: null, signal: 'SIGKILL' }],
    ['a signal without a name', [1, 2, 60], 'dead', { code: null, signal: null }],
    ['CLD_DUMPED', [1, 3, SIGABRT], 'dead', { code: null, signal: 'SIGABRT' }],
    ['CLD_TRAPPED', [1, 4, SIGSTOP], 'alive'],
  ]
  for (const [what, result, condition, status] of cases) {
    fakeCalls(t, { waitFor: () => result })
    t.strictSame([handle.childState, handle.reap()], [condition, status], what)
  }
})

test('ProcessHandle: accepts a numeric signal, and close() releases its pidfd and poll handle', async (t) => {
  const child = spawn('sleep', ['20'], { stdio: 'ignore' })
  const handle = ProcessHandle.open(child.pid as number, () => {}) as ProcessHandle
  t.equal(handle.signal(constants.signals.SIGTERM), true)
  t.strictSame(await once(child, 'exit'), [null, 'SIGTERM'])
  t.equal(handle.signal('SIGTERM'), false, 'the process is gone')
  handle.close()
  t.notMatch(listOpenFds().join(), /pidfd/)
  await until(() => countPollHandles() === 0)
  fakeCalls(t, { pidfdOpen: failsWith('EMFILE') })
  t.equal(
    ProcessHandle.open(process.pid, () => {}),
    undefined,
  )
})

test('process attributes: the parent-death signal and SCHED_BATCH are passed to the addon', async (t) => {
  const [parentDeathSignal, scheduleAsBatch] = [t.captureFn(() => 0), t.captureFn(() => 0)]
  fakeCalls(t, { parentDeathSignal, scheduleAsBatch })
  setParentDeathSignal('SIGTERM')
  clearParentDeathSignal()
  useBatchScheduling()
  t.strictSame(parentDeathSignal.args(), [[constants.signals.SIGTERM], [0]])
  t.equal(scheduleAsBatch.calls.length, 1)
})

test('tracerOf, uidOfProcess and sessionOf: return undefined if the information is unavailable', async (t) => {
  fakeFiles(t, {
    '/proc/1/status': 'TracerPid:\t77\nUid:\t1\t2\t3\t4\n',
    '/proc/2/status': 'TracerPid:\t0\nUid:\t0\t0\t0\t0\n',
    '/proc/3/status': '',
  })
  fakeCalls(t, { sessionOf: (pid) => [55, 0][pid - 1] ?? failsWith('ESRCH')() })
  t.strictSame([1, 2, 3].map(tracerOf), [77, undefined, undefined])
  t.strictSame([1, 2, 3].map(uidOfProcess), [4, 0, undefined])
  t.strictSame([1, 2, 3].map(sessionOf), [55, 0, undefined])
})
