/** Tests how KidProcess reports a kid's exit, and a failed spawn. */

import { writeSync } from 'node:fs'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { type Test, test } from 'tap'
import { parseOptions } from '../../../src/options/parse.js'
import type { PreforkerOptions } from '../../../src/options/registry.js'
import type { KidOutput } from '../../../src/parent/kids/kid-output.js'
import {
  type KidExit,
  KidProcess,
  type LaunchEvents,
} from '../../../src/parent/kids/kid-process.js'
import type { KidResource } from '../../../src/parent/kids/spawn/kid-resource.js'
import { pinRelease } from '../../../src/parent/kids/spawn/release.js'
import { waitUntil } from '../../support/harness/processes.js'
import { FakeProc, firstFakePid } from './fake-proc.js'
import { trackPipes } from './fakes.js'

/** A kid that reports `idle` and then sleeps. */
const idleKidCommand = ['sh', '-c', 'eval "echo idle 1 >&$PREFORKD_STATUS_FD"; exec sleep 60']

function spawnKid(t: Test, extraArgs: string[] = []) {
  const options = parseOptions({ kid: [...idleKidCommand, ...extraArgs] })
  const received: string[] = []
  const exits: KidExit[] = []
  const process = new KidProcess(
    {
      options,
      release: pinRelease(options),
      listeners: [],
      identifiers: { number: 7, index: 0, generation: 1 },
      files: [],
    },
    {
      onStatus: ({ type }) => void received.push(type),
      onProtocolViolation: (detail) => t.fail(detail),
      onHangup: () => {},
      onExit: (each) => void exits.push(each),
      onOutputLine: () => {},
    },
  )
  t.teardown(() => process.flushOutput())
  return { process, received, ends: exits }
}

test('KidProcess: an exit counts as requested only if the parent sent the signal', async (t) => {
  for (const isAsked of [true, false]) {
    const { process: kid, received, ends } = spawnKid(t)
    await waitUntil(() => received.includes('idle'), 'the kid to be up')
    if (isAsked) kid.signal('SIGQUIT')
    else process.kill(kid.pid as number, 'SIGQUIT')
    await waitUntil(() => ends.length > 0, 'its end')
    t.match(ends, [{ code: null, signal: 'SIGQUIT', wasRequested: isAsked }])
  }
})

test('KidProcess: a failed spawn is reported asynchronously, as an exit without a pid', async (t) => {
  // execve() rejects such a long argument with E2BIG.
  const { process: kid, ends } = spawnKid(t, ['x'.repeat(1_000_000)])
  t.equal(kid.pid, undefined)
  t.equal(ends.length, 0)
  await waitUntil(() => ends.length > 0, 'its end')
  t.match(ends, [{ code: null, signal: null, spawnError: { message: /E2BIG/ } }])
})

/** Prepares a kid whose launcher starts no process. `calls` has the hooks of a feature's part. */
function prepareFakeKid(
  given: PreforkerOptions,
  { lacksFds = false, fails = false, canSignal = true, notifies = false } = {},
) {
  const options = parseOptions(given)
  const identifiers = { number: 7, index: 0, generation: 1 }
  const spec = { options, release: pinRelease(options), listeners: [], identifiers, files: [] }
  const { open, countOpenEnds } = trackPipes(notifies ? 3 : 2)
  const calls: string[] = []
  const exits: KidExit[] = []
  const hooks = ['start', 'onSpawnFailed', 'stopReading', 'onReaped', 'end']
  const part: KidResource = Object.fromEntries(hooks.map((name) => [name, () => calls.push(name)]))
  const notificationHandlers = {
    appFinished: () => calls.push(`appFinished, ${exits.length} exits`),
  }
  if (notifies) Object.assign(part, { notificationHandlers })
  let launchEvents: LaunchEvents | undefined
  const launcher = {
    output: { shareWithWorker: () => ({}) } as KidOutput,
    open,
    launch(_spec: unknown, parts: KidResource[], on: LaunchEvents) {
      const fd = parts.at(-1)?.fds?.notificationFd
      if (fd !== undefined) writeSync(fd, '{"type":"appFinished"}\n')
      if (fails) throw new Error('no launcher')
      launchEvents = on
      const signal = (name: string) => canSignal && calls.push(name) > 0
      return { pid: firstFakePid, signal, signalIfHandled: () => canSignal }
    },
  }
  const ignore = () => {}
  const onExit = (exit: KidExit) => void exits.push(exit)
  const events = {
    onStatus: ignore,
    onProtocolViolation: ignore,
    onHangup: ignore,
    onOutputLine: ignore,
    onExit,
  }
  const factories = [
    { createKidResource: () => part },
    { createKidResource: () => (lacksFds ? void open() : undefined) },
  ]
  return {
    create: () => new KidProcess(spec, events, factories, launcher),
    exit: (exit: Partial<KidExit> = {}) =>
      launchEvents?.onExit({ code: null, signal: null, ...exit }),
    calls,
    exits,
    countOpenEnds,
  }
}

test("KidProcess: calls a feature's hooks in the order of the kid's life", async (t) => {
  const { create, exit, calls, countOpenEnds } = prepareFakeKid({ kid: 'kid' })
  const kid = create()
  t.ok(kid.signalIfHandled(60))
  kid.stopReading()
  exit()
  await kid.flushOutput()
  t.strictSame([calls, countOpenEnds()], [['start', 'stopReading', 'onReaped', 'end'], 0])
})

test("KidProcess: releases every feature's resources if opening a pipe or the launch fails", async (t) => {
  const withoutFds = prepareFakeKid({ kid: 'kid' }, { lacksFds: true })
  t.throws(withoutFds.create, /EMFILE/)
  t.strictSame([withoutFds.calls, withoutFds.countOpenEnds()], [['onSpawnFailed'], 0])
  const { create, calls, countOpenEnds } = prepareFakeKid({ kid: 'kid' }, { fails: true })
  t.notOk(create().signalIfHandled(60))
  await nextTurn()
  t.strictSame([calls, countOpenEnds()], [['onSpawnFailed', 'onReaped'], 0])
})

test('KidProcess: an exit by a termination signal counts as requested only after `leave`', async (t) => {
  const cases: [Partial<KidExit>, afterLeave: boolean][] = [
    [{ signal: 'SIGTERM' }, true],
    [{ code: 130 }, true],
    [{ signal: 'SIGSEGV' }, false],
    [{ code: 1 }, false],
  ]
  for (const [end, afterLeave] of cases) {
    const results = [false, true].map((leaves) => {
      const { create, exit, exits } = prepareFakeKid({ kid: 'kid' })
      const kid = create()
      if (leaves) kid.drain()
      exit(end)
      return exits[0]?.wasRequested
    })
    t.strictSame(results, [false, afterLeave], JSON.stringify(end))
  }
})

test('KidProcess: a server is drained with SIGTERM, because it has no pipes', async (t) => {
  const { create, calls } = prepareFakeKid({ server: 'server' })
  t.strictSame([create().drain(), calls], ['sent', ['SIGTERM']])
})

test('KidProcess: closes the command pipe of a kid that it may not signal', async (t) => {
  for (const canSignal of [true, false]) {
    const { create, exit, countOpenEnds } = prepareFakeKid({ kid: 'kid' }, { canSignal })
    create().signal('SIGKILL')
    t.equal(countOpenEnds(), canSignal ? 2 : 1)
    exit()
  }
})

test('KidProcess: killChildren finds processes that started just before a leave or a signal', async (t) => {
  const proc = new FakeProc(t)
  const root = proc.spawn()
  for (const [killChildren, endKid, expected] of [
    ['off', (kid: KidProcess) => kid.drain(), []],
    ['on', (kid: KidProcess) => kid.drain(), ['SIGTERM']],
    ['on', (kid: KidProcess) => kid.signal('SIGKILL'), ['SIGTERM']],
  ] as const) {
    proc.processes.set(root.pid, root)
    const { create, exit } = prepareFakeKid({ kid: 'kid', killChildren })
    const kid = create()
    const child = proc.spawn(root, { detached: true })
    endKid(kid)
    proc.exit(root)
    exit()
    await kid.flushOutput()
    t.strictSame(child.signals, expected)
  }
})

test("KidProcess: delivers a killed kid's notifications before its exit", async (t) => {
  const { create, exit, calls, countOpenEnds } = prepareFakeKid(
    { handler: 'h.js' },
    { notifies: true },
  )
  create().stopReading()
  exit()
  t.strictSame([calls.at(-1), countOpenEnds()], ['appFinished, 0 exits', 0])
})

test('KidProcess: a kid has no notification pipe if it is foreign, or nobody handles any', async (t) => {
  for (const { create, exit } of [
    prepareFakeKid({ kid: 'kid' }, { notifies: true }),
    prepareFakeKid({ handler: 'h.js' }),
  ]) {
    t.equal(create().notifications, undefined)
    exit()
  }
})
