/** Tests how the parent performs the core's effects, and the order in which it reports them. */

import { test } from 'tap'
import { parseOptions } from '../../src/options/parse.js'
import type { KidNumbers } from '../../src/parent/kids/spawn/kid-spec.js'
import { pinRelease } from '../../src/parent/kids/spawn/release.js'
import { Actions, type ActionsHost } from '../../src/parent/loop/actions.js'
import type { ParentEvents } from '../../src/parent/loop/parent-events.js'
import { realWorld, type World } from '../../src/parent/loop/world.js'
import { readProcStat, waitUntil } from '../harness/processes.js'

test('Actions: a deferred kill is reported before the exit, even if the kid dies first', async (t) => {
  const options = parseOptions({ kid: ['sleep', '60'] })
  const reportedEffects: string[] = []
  const pids = new Map<number, number>()
  const dispatchedEvents: unknown[] = []
  const host = {
    state: { pool: { everUp: true }, kids: new Map() },
    listeners: [],
    prepareSpawn: (numbers: KidNumbers) => ({
      kid: { options, release: pinRelease(options), numbers, listeners: [], files: [] },
      factories: [],
    }),
    dispatch: (event: unknown) => void dispatchedEvents.push(event),
    requestTurn: () => {},
    beforeKill: () => {},
  } as unknown as ActionsHost
  const callbacks = {
    onEffect: (effect) =>
      void ('kid' in effect && reportedEffects.push(`${effect.type} ${effect.kid}`)),
    spawned: (kid, pid) => void pids.set(kid, pid),
    ended: (kid) => void reportedEffects.push(`end ${kid}`),
  } as Partial<ParentEvents> as ParentEvents
  const actions = new Actions(host, callbacks, realWorld())
  const kids = [1, 2, 3, 4, 5, 6, 7, 8]
  for (const kid of kids) actions.perform({ type: 'spawn', kid, index: 0, generation: 1 })
  // CPU starvation is passed on to the core.
  Object.defineProperty(actions.processOf(1), 'starvation', { value: { takeStarvedMs: () => 7 } })
  actions.reportStarvation(1)
  t.strictSame(dispatchedEvents, [{ type: 'starved', kid: 1, time: 7 }])
  // Continue after this turn's poll phase, so that the next poll comes before the deferred kills.
  await new Promise<void>((resolve) => setImmediate(resolve))
  const lastPid = pids.get(8) as number
  process.kill(lastPid, 'SIGKILL')
  while (readProcStat(lastPid)?.state !== 'Z');
  for (const kid of kids) {
    actions.perform({ type: 'kill', kid, reason: 'hangs', detail: '' })
  }
  await waitUntil(() => reportedEffects.length === 16, 'all ends')
  for (const kid of kids) {
    const ofKid = reportedEffects.filter((each) => each.endsWith(` ${kid}`))
    t.strictSame(ofKid, [`kill ${kid}`, `end ${kid}`])
  }
  await actions.outputFlushed
})

test('Actions: a command that cannot be written is dispatched as unsent, with its order number', async (t) => {
  const dispatchedEvents: unknown[] = []
  const host = { listeners: [], dispatch: (event: unknown) => void dispatchedEvents.push(event) }
  const callbacks = { onEffect: ({ type }: { type: string }) => void dispatchedEvents.push(type) }
  const actions = new Actions(
    host as Partial<ActionsHost> as ActionsHost,
    callbacks as Partial<ParentEvents> as ParentEvents,
    realWorld(),
  )
  actions.perform({ type: 'order', kid: 1, listener: 0, seq: 5, count: 1, standing: false })
  actions.perform({ type: 'leave', kid: 1 })
  const unsentEvent = { type: 'unsent', kid: 1, why: 'gone' }
  t.strictSame(dispatchedEvents, [{ ...unsentEvent, seq: 5 }, unsentEvent])
})

// Each kill costs kernel time.
test('Actions: twelve simultaneous kills are spread over turns, five at a time', async (t) => {
  const turns: (() => void)[] = []
  let killCount = 0
  const actions = new Actions(
    { listeners: [], beforeKill: () => {} } as Partial<ActionsHost> as ActionsHost,
    {
      onEffect: ({ type }) => void (type === 'kill' && killCount++),
    } as Partial<ParentEvents> as ParentEvents,
    { setImmediate: (next: () => void) => void turns.push(next) } as Partial<World> as World,
  )
  for (let kid = 1; kid <= 12; kid++) {
    actions.perform({ type: 'kill', kid, reason: 'hangs', detail: '' })
  }
  const killCounts = [killCount]
  for (let nextTurn = turns.shift(); nextTurn !== undefined; nextTurn = turns.shift()) {
    nextTurn()
    killCounts.push(killCount)
  }
  t.strictSame(killCounts, [5, 10, 12, 12])
})
