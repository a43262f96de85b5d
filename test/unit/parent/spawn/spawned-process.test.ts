/** Tests that a kid's exit is reported exactly once, whatever Node.js and the pidfd observe. */

import type { ChildProcess } from 'node:child_process'
import { EventEmitter } from 'node:events'
import { type Test, test } from 'tap'
import {
  type ProcessExit,
  SpawnedProcess,
} from '../../../../src/parent/kids/spawn/spawned-process.js'
import { type ChildState, ProcessHandle } from '../../../../src/system/processes/process-handle.js'
import { FakeClock } from '../../../support/harness/fake-clock.js'
import { replaceProperties } from '../../../support/harness/replace.js'
import { FakeProc } from '../fake-proc.js'

/** Wraps a fake child that process 7 traces. `calls` has what was done to it and to its pidfd. */
function wrapFakeChild(t: Test, { hasPid = true } = {}) {
  const clock = new FakeClock(t)
  const { pid } = Object.assign(new FakeProc(t).spawn(), { tracer: 7 })
  const calls: string[] = []
  const exits: ProcessExit[] = []
  const record = (call: string) => calls.push(call) > 0
  const child = Object.assign(new EventEmitter(), {
    pid: hasPid ? pid : undefined,
    exitCode: null as number | null,
    signalCode: null as string | null,
    kill: (signal: string) => record(`kill ${signal}`),
    unref: () => record('unref'),
  })
  const pidfd = {
    childState: 'alive' as ChildState,
    onDeath: () => {},
    reap: () => ({ code: 3, signal: null }),
    signal: (signal: string) => record(`pidfd ${signal}`),
    close: () => record('close'),
  }
  replaceProperties(t, ProcessHandle, {
    open: (_: number, onDeath: () => void) => Object.assign(pidfd, { onDeath }),
  })
  const spawned = new SpawnedProcess(child as unknown as ChildProcess, {
    onExit: (exit) => void exits.push(exit),
    onViolation: () => void record('broke'),
  })
  /** Node.js or the pidfd reports an exit, while the process is really in this state. */
  const report = (source: 'node' | 'pidfd', condition: ChildState) => {
    pidfd.childState = condition
    if (source === 'node') child.emit('exit', 0, null)
    else pidfd.onDeath()
  }
  return { clock, spawned, child, calls, exits, report }
}

test('SpawnedProcess: an ordinary exit has the status from Node.js, and no signal is sent after it', async (t) => {
  const { clock, spawned, calls, exits, report } = wrapFakeChild(t)
  t.ok(spawned.signal('SIGTERM'))
  t.equal(clock.timerCount, 0, 'only SIGKILL has a timeout')
  spawned.signal('SIGKILL')
  report('pidfd', 'dead')
  t.strictSame(exits, [])
  report('node', 'reaped')
  t.strictSame([spawned.signal('SIGKILL'), spawned.signalIfHandled(60)], [false, false])
  t.strictSame(exits, [{ code: 0, signal: null }])
  t.strictSame([calls, clock.timerCount], [['kill SIGTERM', 'kill SIGKILL', 'close'], 0])
})

test('SpawnedProcess: a stopped process that Node.js reports as exited is killed through its pidfd', async (t) => {
  const { spawned, calls, exits, report } = wrapFakeChild(t)
  t.notOk(spawned.signalIfHandled(60), 'a process without a handler for the signal would die')
  report('node', 'alive')
  t.ok(spawned.signal('SIGKILL'))
  t.strictSame(exits, [])
  report('pidfd', 'dead')
  t.strictSame([calls, exits], [['broke', 'pidfd SIGKILL', 'close'], [{ code: 3, signal: null }]])
})

test('SpawnedProcess: a process that died after Node.js misreported its exit is reaped at once', async (t) => {
  const { calls, exits, report } = wrapFakeChild(t)
  report('node', 'dead')
  t.strictSame([calls, exits], [['close'], [{ code: 3, signal: null }]])
})

test("SpawnedProcess: a zombie held by a tracer is reported once, with the tracer's pid", async (t) => {
  const { calls, exits, report } = wrapFakeChild(t)
  report('pidfd', 'alive')
  report('node', 'alive')
  t.strictSame(exits, [{ code: null, signal: null, unreaped: { tracerPid: 7 } }])
  t.strictSame(calls, ['close', 'unref'])
})

test('SpawnedProcess: gives up 5 s after SIGKILL, and still knows whether the process is alive', async (t) => {
  const { clock, spawned, child, exits } = wrapFakeChild(t)
  spawned.signal('SIGKILL')
  await clock.advanceAsync(4_999)
  t.strictSame(exits, [])
  await clock.advanceAsync(1)
  t.match(exits, [{ unreaped: { tracerPid: 7 } }])
  const isAliveWith = (exitCode: number | null, signalCode: string | null) => {
    Object.assign(child, { exitCode, signalCode })
    return exits[0]?.unreaped?.isAlive?.()
  }
  t.strictSame(
    [isAliveWith(null, null), isAliveWith(0, null), isAliveWith(null, 'SIGKILL')],
    [true, false, false],
  )
})

test('SpawnedProcess: a process that faked its exit counts as alive after the parent gives up', async (t) => {
  const { clock, spawned, child, exits, report } = wrapFakeChild(t)
  child.exitCode = 0
  report('node', 'alive')
  spawned.signal('SIGKILL')
  await clock.advanceAsync(5_000)
  t.ok(exits[0]?.unreaped?.isAlive?.())
})

test('SpawnedProcess: a failed spawn has no pidfd, and is never signaled', async (t) => {
  const { clock, spawned, child, calls, exits } = wrapFakeChild(t, { hasPid: false })
  t.strictSame(
    [spawned.signal('SIGKILL'), spawned.signalIfHandled(60), clock.timerCount],
    [false, false, 0],
  )
  const spawnError = new Error('EAGAIN')
  child.emit('error', spawnError)
  t.strictSame([calls, exits], [[], [{ code: null, signal: null, spawnError }]])
})
