/** The old parent's side of an upgrade, step by step, with a scripted new parent. */

import childProcess from 'node:child_process'
import { type Test, test } from 'tap'
import { NewParent } from '../../../../../src/features/operations/service/new-parent.js'
import type { PidFile } from '../../../../../src/features/operations/service/pid-file.js'
import type { ServiceNotifier } from '../../../../../src/features/operations/service/system/notify.js'
import { Upgrade } from '../../../../../src/features/operations/service/upgrade.js'
import { parseOptions } from '../../../../../src/options/parse.js'
import type { Options } from '../../../../../src/options/registry.js'
import { resolvePreforkdCommand } from '../../../../../src/system/processes/preforkd-command.js'
import { handoverState } from '../../../../support/fakes/handover.js'
import { FakeClock, pollUntil } from '../../../../support/harness/fake-clock.js'
import { listOpenFds } from '../../../../support/harness/processes.js'
import { replaceProperties } from '../../../../support/harness/replace.js'
import { useRealTimeScale } from '../../../../support/harness/time-scale.js'
import { FakeProc, firstFakePid } from '../../../parent/fake-proc.js'
import { failsWith, fakeCalls, fakeFiles, throwsErrno } from '../../../system/fakes.js'
import { waitSomeTurns } from '../../../system/observe.js'
import { type FakeChild, fakeSpawn, track } from './fake-process.js'
import { ServiceServer } from './service-server.js'

useRealTimeScale()

function startNewParent(t: Test) {
  const [clock, children] = [new FakeClock(t), fakeSpawn(t)]
  const newParent = new NewParent(resolvePreforkdCommand(), [], {}, handoverState)
  t.teardown(() => newParent.socket.destroy())
  return { clock, newParent, child: children[0] as FakeChild }
}

async function outcomeOf(promise: Promise<unknown>): Promise<string> {
  const tracked = track(promise)
  await pollUntil(() => tracked.outcome !== 'pending', 'the outcome')
  return tracked.outcome
}

test('NewParent: is up once it answers, and does not keep this process alive', async (t) => {
  const { newParent, child } = startNewParent(t)
  child.answer('up\n')
  t.equal(await outcomeOf(newParent.waitUntilUp(1_000)), 'resolved')
  t.strictSame([newParent.pid, child.isReferenced, child.signals], [firstFakePid, false, []])
  t.doesNotThrow(() => newParent.socket.emit('error', new Error('EPIPE')))
})

for (const [answer, code, signal, expected] of [
  [
    'no \x1bconfig',
    2,
    null,
    /^the new parent ended with exit code 2 before it was up: no .+config$/,
  ],
  ['', 1, null, /with exit code 1 before it was up: see standard error for the cause$/],
  ['', null, 'SIGSEGV', /^the new parent ended by SIGSEGV before it was up$/],
] as const) {
  test(`NewParent: an early exit by ${signal ?? code} is explained`, async (t) => {
    const { newParent, child } = startNewParent(t)
    child.answer(answer)
    child.exit(code, signal)
    const message = await outcomeOf(newParent.waitUntilUp(1_000))
    t.match(message, expected)
    t.notMatch(message, '\x1b')
  })
}

test('NewParent: a failed spawn rejects, although no exit follows', async (t) => {
  const { newParent, child } = startNewParent(t)
  child.pid = undefined
  child.emit('error', new Error('spawn ENOENT'))
  await waitSomeTurns()
  t.equal(await outcomeOf(newParent.waitUntilUp(1_000)), 'spawn ENOENT')
  t.equal(newParent.pid, -1)
})

test('NewParent: is killed if it does not start in time, and the error is reported after its exit', async (t) => {
  const { clock, newParent, child } = startNewParent(t)
  const up = track(newParent.waitUntilUp(1_000))
  clock.advance(1_000)
  await waitSomeTurns()
  t.strictSame([up.outcome, child.signals, child.isReferenced], ['pending', ['SIGKILL'], true])
  child.exit(null, 'SIGKILL')
  await waitSomeTurns()
  t.equal(up.outcome, 'the new parent did not start within 1000 ms')
})

for (const [title, ranMs, killedAfterMs] of [
  ['its wait for a CPU extends the timeout', 5_000, 15_000],
  ['without any CPU, it gets ten times the timeout', 0, 100_000],
] as const) {
  test(`NewParent: ${title}`, async (t) => {
    const { clock, newParent, child } = startNewParent(t)
    const starved = Object.assign(new FakeProc(t).spawn(), { state: 'R' })
    const up = outcomeOf(newParent.waitUntilUp(10_000))
    let elapsedMs = 0
    while (child.signals.length === 0 && elapsedMs < 200_000) {
      elapsedMs += 5_000
      // It gets no CPU in its first 5 s.
      starved.schedstat = { ranMs: (elapsedMs / 5_000 - 1) * ranMs, waitedMs: 0 }
      clock.advance(5_000)
      await waitSomeTurns()
    }
    t.equal(elapsedMs, killedAfterMs)
    child.exit(null, 'SIGKILL')
    t.equal(await up, 'the new parent did not start within 10000 ms')
  })
}

test('NewParent: a graceful stop sends one SIGTERM, and SIGKILL at its timeout', async (t) => {
  const { clock, newParent, child } = startNewParent(t)
  void Promise.all([newParent.stop(500), newParent.stop(500), newParent.ensureExited()])
  clock.advance(499)
  t.strictSame(child.signals, ['SIGTERM'])
  clock.advance(1)
  t.strictSame(child.signals, ['SIGTERM', 'SIGKILL'])
})

test('NewParent: no timer outlives its exit', async (t) => {
  const { clock, newParent, child } = startNewParent(t)
  const stopped = newParent.stop(500)
  child.exit(0)
  await stopped
  await pollUntil(() => clock.timerCount === 0, 'the timers to be cleared')
  t.strictSame(child.signals, ['SIGTERM'])
})

test('NewParent: leaves no descriptor open, whether or not it could be started', async (t) => {
  const before = listOpenFds()
  const newFds = () => listOpenFds().filter((line) => !before.includes(line))
  for (const fail of [
    () => fakeCalls(t, { socketPair: failsWith('EMFILE') }),
    () => replaceProperties(t, childProcess, { spawn: throwsErrno('EMFILE') }),
  ]) {
    const restore = fail()
    t.throws(() => new NewParent(resolvePreforkdCommand(), [], {}, handoverState), {
      code: 'EMFILE',
    })
    restore()
    t.strictSame(newFds(), [])
  }
  startNewParent(t).child.exit(0)
  await pollUntil(() => newFds().length === 0, 'the descriptors to be closed')
})

function createUpgrade(t: Test, options: Partial<Options> = {}, env: NodeJS.ProcessEnv = {}) {
  const [clock, children] = [new FakeClock(t), fakeSpawn(t)]
  const server = new ServiceServer({ upgrade: 'on', ...options }, { readyTimeout: 20_000 })
  const recorder = (name: string) => () => void server.record(name)
  const pidFile = {
    renameForUpgrade: recorder('rename pid file'),
    restoreAfterFailedUpgrade: recorder('restore pid file'),
  }
  const notifier = { notifyMainPid: (pid: number) => server.record('MAINPID', pid) }
  /** Call this for the new parent, when it is about to start its kids. */
  const hooks = { beforeKids: async () => {} }
  const upgrade = new Upgrade(
    server.server,
    {
      admin: {
        handoverListeners: [],
        stopAcceptingForHandover: recorder('hand over admin'),
        onUpgradeStarted() {},
        onUpgradeFailed() {},
      },
      schedule: { handoverState: undefined },
      messages: {
        async sendToNewParent(socket, beforeKids) {
          t.teardown(() => socket.destroy())
          hooks.beforeKids = beforeKids
        },
      },
    },
    notifier as unknown as ServiceNotifier,
    env,
  )
  const run = (files: string[] = []) => upgrade.run(files, pidFile as unknown as PidFile)
  /** Runs the upgrade until it waits for the new parent. */
  const begin = async () => {
    const done = run()
    done.catch(() => {})
    await waitSomeTurns()
    server.takeCalls()
    server.takeLines()
    return { done, child: children.at(-1) as FakeChild }
  }
  return { clock, children, server, upgrade, hooks, run, begin }
}

test('Upgrade: hands over to the new parent only once that is up', async (t) => {
  const env = { A: 'a', WATCHDOG_PID: '1', SYSTEMD_EXEC_PID: '1' }
  const { clock, children, server, upgrade, hooks, run } = createUpgrade(t, {}, env)
  const finishPreparing = server.hold('prepareUpgrade')
  const done = run([process.execPath])
  await waitSomeTurns()
  t.strictSame([server.takeCalls(), children], [['prepareUpgrade'], []])
  finishPreparing()
  await waitSomeTurns()
  await hooks.beforeKids()
  t.strictSame(server.takeCalls(), ['rename pid file'])
  const child = children[0] as FakeChild
  t.hasStrict(child.options.env, { A: 'a', WATCHDOG_PID: undefined, SYSTEMD_EXEC_PID: undefined })
  t.hasStrict(child.handover, { firstKid: server.scenario.state.numbers.nextKid + 100, workers: 0 })
  child.answer('up\n')
  t.equal(await outcomeOf(done), 'resolved')
  t.strictSame(server.takeCalls(), [`MAINPID ${firstFakePid}`, 'hand over admin', 'handOver'])
  void Promise.all([upgrade.stopNewParent(false), upgrade.close()])
  t.strictSame([child.signals, clock.timerCount], [[], 0], 'the new parent is on its own now')
})

test('Upgrade: a removed configuration file or a stop prevents it', async (t) => {
  const { children, server, run } = createUpgrade(t)
  await t.rejects(run(['/no/such.json']), /^\/no\/such.json was removed after the server started/)
  t.match(server.takeLines(), [/^error: upgrade failed: .*; this parent keeps serving$/])
  t.strictSame(server.takeCalls(), ['restore pid file'])
  server.state = 'draining'
  await t.rejects(run(), { message: 'the server is stopping' })
  t.strictSame(children, [])
})

test('Upgrade: is refused under a supervisor, as process 1, and with upgrade off', async (t) => {
  const { server, upgrade, run } = createUpgrade(t)
  const refusalWith = (value: Options['upgrade']) => {
    server.options = { ...server.options, upgrade: value }
    return upgrade.refusalReason
  }
  const startedBy = (command: string) =>
    fakeFiles(t, {
      [`/proc/${process.ppid}/stat`]: '1 (a) S 0',
      [`/proc/${process.ppid}/cmdline`]: command,
    })
  startedBy('-bash')
  t.equal(refusalWith('auto'), undefined)
  startedBy('runsv\0web')
  t.match(refusalWith('auto'), /^no upgrade: runsv would start a second server/)
  replaceProperties(t, process, { env: { ...process.env, PREFORKD_BEQUEST: '{}' } })
  t.equal(createUpgrade(t, { upgrade: 'auto' }).upgrade.refusalReason, undefined, 'an upgraded one')
  t.equal(refusalWith('on'), undefined)
  t.equal(refusalWith('off'), 'no upgrade: the option upgrade is off')
  await t.rejects(run(), { message: 'no upgrade: the option upgrade is off' })
  const restore = replaceProperties(t, process, { pid: 1 })
  const asInit = refusalWith('on')
  restore()
  t.match(asInit, /^no upgrade as process 1/)
})

for (const [reloadStep, timeoutMs] of [
  [1, 25_000],
  [0, 39_000],
] as const) {
  test(`Upgrade: with reloadStep ${reloadStep}, gives up after ${timeoutMs} ms`, async (t) => {
    const { clock, server, begin } = createUpgrade(t, { reloadStep, leaveTimeout: 7_000 })
    const { done, child } = await begin()
    clock.advance(10_000)
    t.strictSame(server.takeLines(), ['warn: upgrade: the new parent is not up yet'])
    clock.advance(timeoutMs)
    child.exit(null, 'SIGKILL')
    t.equal(await outcomeOf(done), `the new parent did not start within ${timeoutMs} ms`)
    t.strictSame(server.takeCalls(), ['emit slowStart', 'restore pid file'])
  })
}

test('Upgrade: a slow start gets a hint only if the app is expected to listen', async (t) => {
  for (const listen of ['8000', 'off']) {
    await t.test(listen, async (t) => {
      const app = { ...parseOptions({ app: 'a.js', listen }), upgrade: 'on' } as const
      const { clock, server, begin } = createUpgrade(t, app)
      await begin()
      clock.advance(10_000)
      t.equal(/waits for the app to listen/.test(server.takeLines().join()), listen !== 'off')
    })
  }
})

test('Upgrade: with reloadStep 0 the old kids drain first, and are restarted if it fails', async (t) => {
  const { server, hooks, begin } = createUpgrade(t, { reloadStep: 0 })
  const fail = async ({ done, child }: Awaited<ReturnType<typeof begin>>) => {
    child.exit(1)
    await outcomeOf(done)
    return server.takeCalls()
  }
  const first = await begin()
  const finishDraining = server.hold('parkAndWait')
  const drained = track(hooks.beforeKids())
  await waitSomeTurns()
  t.equal(drained.outcome, 'pending')
  finishDraining()
  t.strictSame(await fail(first), ['parkAndWait', 'restore pid file', 'restartKids'])
  t.strictSame(await fail(await begin()), ['restore pid file'], 'it failed before they drained')

  const canceled = await begin()
  await hooks.beforeKids()
  // A park cancels the queued reload, and with it the restart that waits for that reload.
  const restore = replaceProperties(t, server.reloads.changeQueue, { runAfterQueuedReloads() {} })
  t.strictSame(await fail(canceled), ['parkAndWait', 'restore pid file'])
  restore()

  server.state = 'parked'
  const whileParked = await begin()
  await hooks.beforeKids()
  t.strictSame(await fail(whileParked), ['restore pid file'], 'a parked server stays parked')

  server.state = 'running'
  const stopped = await begin()
  await hooks.beforeKids()
  server.state = 'draining'
  await hooks.beforeKids()
  t.strictSame(await fail(stopped), ['parkAndWait', 'restore pid file'], 'a stop goes on')
  t.notMatch(server.takeLines().join(), 'keeps serving')
})

test('Upgrade: a new parent that comes up during a stop is stopped gracefully', async (t) => {
  const { clock, server, begin } = createUpgrade(t, { stopTimeout: 1_000 })
  const { done, child } = await begin()
  const upgraded = track(done)
  server.state = 'draining'
  child.answer('up\n')
  await pollUntil(() => child.signals.length > 0, 'a signal')
  clock.advance(5_999)
  await waitSomeTurns()
  t.strictSame([upgraded.outcome, child.signals], ['pending', ['SIGTERM']])
  clock.advance(1)
  t.strictSame(child.signals, ['SIGTERM', 'SIGKILL'])
  child.exit(null, 'SIGKILL')
  t.equal(await outcomeOf(done), 'this server was stopped in the meantime')
})

test('Upgrade: a new parent that a stop has ended is not blamed for its exit', async (t) => {
  const { server, upgrade, begin } = createUpgrade(t)
  const { done, child } = await begin()
  server.state = 'draining'
  void upgrade.stopNewParent(true)
  child.exit(0, null)
  t.equal(await outcomeOf(done), 'this server was stopped in the meantime')
})

test('Upgrade: a quick stop and close kill the new parent, and wait for it', async (t) => {
  const { upgrade, begin } = createUpgrade(t)
  const { done, child } = await begin()
  const waits = [upgrade.stopNewParent(false), upgrade.close()].map(track)
  await waitSomeTurns()
  t.strictSame(child.signals, ['SIGKILL', 'SIGKILL'])
  t.match(waits, [{ outcome: 'pending' }, { outcome: 'pending' }])
  child.exit(null, 'SIGKILL')
  await outcomeOf(done)
  t.match(waits, [{ outcome: 'resolved' }, { outcome: 'resolved' }])
})
