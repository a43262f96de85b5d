/** Tests how the parent performs the core's effects, and the order in which it reports them. */

import { test } from 'tap'
import type { Effect, Event } from '../../../src/core/events.js'
import { parseOptions } from '../../../src/options/parse.js'
import type { KidIdentifiers } from '../../../src/parent/kids/spawn/kid-spec.js'
import { pinRelease } from '../../../src/parent/kids/spawn/release.js'
import { ActionExecutor, type ActionsHost } from '../../../src/parent/loop/actions.js'
import type { ParentEvents } from '../../../src/parent/loop/parent-events.js'
import { createSystemIo, type ParentIo } from '../../../src/parent/loop/parent-io.js'
import { readProcStat, waitUntil } from '../../support/harness/processes.js'
import { Scenario } from '../core/scenario.js'

test('ActionExecutor: a deferred kill is reported before the exit, even if the kid dies first', async (t) => {
  const options = parseOptions({ kid: ['sleep', '60'] })
  const reportedEffects: string[] = []
  const pids = new Map<number, number>()
  const dispatchedEvents: unknown[] = []
  const host = {
    state: Scenario.ready({ startKids: 8 }).state,
    listeners: [],
    prepareSpawn: (numbers: KidIdentifiers) => ({
      kid: {
        options,
        release: pinRelease(options),
        identifiers: numbers,
        listeners: [],
        files: [],
      },
      resourceFactories: [],
    }),
    dispatch: (event: unknown) => void dispatchedEvents.push(event),
    requestTurn: () => {},
    getKidActivity: () => ({}),
    beforeKill: () => {},
  } as unknown as ActionsHost
  const callbacks = {
    onEffect: (effect) =>
      void ('kid' in effect && reportedEffects.push(`${effect.type} ${effect.kid}`)),
    onKidSpawned: (kid, pid) => void pids.set(kid, pid),
    onKidExit: (kid) => void reportedEffects.push(`end ${kid}`),
  } as Partial<ParentEvents> as ParentEvents
  const actions = new ActionExecutor(host, callbacks, createSystemIo())
  const kids = [1, 2, 3, 4, 5, 6, 7, 8]
  for (const kid of kids) actions.performEffect({ type: 'spawn', kid, index: 0, generation: 1 })
  // CPU starvation is passed on to the core.
  Object.defineProperty(actions.processOf(1), 'cpuStarvation', {
    value: { takeCpuWaitMs: () => 7 },
  })
  actions.reportCpuStarvation(1)
  t.strictSame(dispatchedEvents, [{ type: 'starved', kid: 1, cpuWaitMs: 7 }])
  // Continue after this turn's poll phase, so that the next poll comes before the deferred kills.
  await new Promise<void>((resolve) => setImmediate(resolve))
  const lastPid = pids.get(8) as number
  process.kill(lastPid, 'SIGKILL')
  while (readProcStat(lastPid)?.state !== 'Z');
  for (const kid of kids) {
    actions.performEffect({ type: 'kill', kid, reason: 'hangs', detail: '' })
  }
  await waitUntil(() => reportedEffects.length === 16, 'all ends')
  for (const kid of kids) {
    const ofKid = reportedEffects.filter((each) => each.endsWith(` ${kid}`))
    t.strictSame(ofKid, [`kill ${kid}`, `end ${kid}`])
  }
  await actions.outputFlushed
})

test('ActionExecutor: a command that cannot be written causes an `unsent` event with its order number', async (t) => {
  const dispatchedEvents: unknown[] = []
  const host = {
    listeners: [],
    dispatch: (event: unknown) => void dispatchedEvents.push(event),
  }
  const callbacks = { onEffect: ({ type }: { type: string }) => void dispatchedEvents.push(type) }
  const actions = new ActionExecutor(
    host as Partial<ActionsHost> as ActionsHost,
    callbacks as Partial<ParentEvents> as ParentEvents,
    createSystemIo(),
  )
  actions.performEffect({ type: 'order', kid: 1, listener: 0, seq: 5, count: 1, isStanding: false })
  actions.performEffect({ type: 'leave', kid: 1 })
  const unsentEvent = { type: 'unsent', kid: 1, reason: 'gone' }
  t.strictSame(dispatchedEvents, [{ ...unsentEvent, seq: 5 }, unsentEvent])
})

// Each kill costs kernel time.
test('ActionExecutor: twelve simultaneous kills are spread over turns, five at a time', async (t) => {
  const turns: (() => void)[] = []
  let killCount = 0
  const actions = new ActionExecutor(
    { listeners: [], beforeKill: () => {} } as Partial<ActionsHost> as ActionsHost,
    {
      onEffect: ({ type }) => void (type === 'kill' && killCount++),
    } as Partial<ParentEvents> as ParentEvents,
    { setImmediate: (next: () => void) => void turns.push(next) } as Partial<ParentIo> as ParentIo,
  )
  for (let kid = 1; kid <= 12; kid++) {
    actions.performEffect({ type: 'kill', kid, reason: 'hangs', detail: '' })
  }
  const killCounts = [killCount]
  for (let nextTurn = turns.shift(); nextTurn !== undefined; nextTurn = turns.shift()) {
    nextTurn()
    killCounts.push(killCount)
  }
  t.strictSame(killCounts, [5, 10, 12, 12])
})

/** Actions for one listener. `calls` has everything that reaches the outside, in order. */
function recordActions() {
  const calls: string[] = []
  const record = (name: string) => () => void calls.push(name)
  const watch = {
    started: false,
    start: record('start'),
    stop: record('stop'),
    close: record('unwatch'),
  }
  const worldCalls = ['close', 'retireListener', 'closeListener', 'shutListener']
  const world = {
    ...Object.fromEntries(worldCalls.map((name) => [name, record(name)])),
    watch: () => watch,
    setImmediate: (callback: () => void) => callback(),
    spawn: ({ number }: KidIdentifiers) => {
      if (number === 0) throw new Error('EMFILE')
      return {
        pipes: { send: (line: string) => calls.push(line.trim()) && 'sent' },
        cpuStarvation: { takeCpuWaitMs: () => number - 1 },
        output: { releaseWithheldLines: record(`release ${number}`) },
        stopReading: record('ignore'),
        signal: (name: string) => calls.push(name),
      }
    },
  }
  const state = {
    listeners: [{ open: true }],
    settings: { takesOrders: true },
    pool: {},
    kids: new Map(),
  }
  const listener = { depthKnown: true }
  const host = {
    state,
    listeners: [listener],
    prepareSpawn: (numbers: KidIdentifiers) => numbers,
    dispatch: ({ type }: Event) => calls.push(`dispatch ${type}`),
    getKidActivity: () => ({}),
    beforeKill: record('beforeKill'),
  }
  const callbacks = {
    onEffect: ({ type }: Effect) => calls.push(`report ${type}`),
    onKidExit: record('ended'),
  }
  const actions = new ActionExecutor(
    host as unknown as ActionsHost,
    callbacks as unknown as ParentEvents,
    world as unknown as ParentIo,
  )
  const perform = (...effects: object[]) => {
    for (const effect of effects) actions.performEffect(effect as Effect)
    return calls.splice(0).join(', ')
  }
  return { actions, perform, state, listener, watch, calls }
}

const spawnOf = (kid: number) => ({ type: 'spawn', kid })

test('ActionExecutor: each command reaches its kid, and CPU starvation is measured before `report`', async (t) => {
  const { perform } = recordActions()
  perform(spawnOf(1), spawnOf(2))
  const order = { type: 'order', kid: 1, seq: 5, listener: 0, count: 2 }
  t.equal(perform(order), 'accept 5 0 2, report order')
  t.equal(perform({ ...order, isStanding: true }), 'next 5 0 2, report order')
  t.equal(perform({ ...order, forQueue: true }), 'queue 5 0 2, report order')
  t.equal(perform({ type: 'ping', kid: 1 }), 'ping')
  t.equal(perform({ type: 'report', kid: 2 }), 'dispatch starved, report')
  t.equal(perform({ type: 'unpark', kid: 1 }), 'unpark, report unpark')
  t.equal(perform({ type: 'unpark', kid: 3 }), 'dispatch unsent')
  t.equal(perform({ type: 'kill', kid: 1 }), 'ignore, beforeKill, SIGKILL, report kill')
})

test('ActionExecutor: a listener is shut down only if no other parent or server still accepts from it', async (t) => {
  const { perform, state, listener } = recordActions()
  const close = { type: 'closeListener', listener: 0 }
  t.equal(perform({ ...close, handedOver: true }), 'unwatch, close')
  t.equal(perform(close), 'unwatch, retireListener')
  state.settings.takesOrders = false
  t.equal(perform(close), 'unwatch, closeListener')
  t.equal(perform({ type: 'distrustDepth', listener: 0 }), 'report distrustDepth')
  t.equal(listener.depthKnown, false)
  t.throws(() => perform({ ...close, listener: 1 }), /no listener 1/)
})

test("ActionExecutor: withListenerUnwatched pauses and restores a listener's watch, and skips a closed listener", async (t) => {
  const { actions, state, watch, calls } = recordActions()
  const run = () => {
    actions.withListenerUnwatched(0, () => calls.push('callback'))
    return calls.splice(0).join(', ')
  }
  t.equal(run(), 'stop, callback')
  watch.started = true
  t.equal(run(), 'stop, callback, start')
  state.listeners = [{ open: false }]
  t.equal(run(), '')
})

test('ActionExecutor: the output of dead kids is kept until a kid is up, or the attempt has failed', async (t) => {
  const { actions, perform, state } = recordActions()
  const knownKids = () => [1, 2, 3].filter((kid) => actions.processOf(kid) !== undefined)
  for (const kid of [2, 3]) state.kids.set(kid, {})
  t.equal(
    perform(...[1, 2, 3].map(spawnOf), { type: 'up', kid: 2 }),
    'release 2, release 1, report up',
  )
  t.strictSame(knownKids(), [2, 3])
  t.strictSame([perform({ type: 'startFailed' }), knownKids()], ['report startFailed', []])
  state.kids.set(0, {})
  t.equal(perform(spawnOf(0)), 'ended, dispatch reaped', 'a spawn without fds counts as a death')
})
