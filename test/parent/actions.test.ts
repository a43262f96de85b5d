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
  const reported: string[] = []
  const pids = new Map<number, number>()
  const dispatched: unknown[] = []
  const host = {
    state: { pool: { everUp: true }, kids: new Map() },
    listeners: [],
    prepareSpawn: (numbers: KidNumbers) => ({
      kid: { options, release: pinRelease(options), numbers, listeners: [], files: [] },
      factories: [],
    }),
    dispatch: (event: unknown) => void dispatched.push(event),
    requestTurn: () => {},
    beforeKill: () => {},
  } as unknown as ActionsHost
  const on = {
    onEffect: (effect) => void ('kid' in effect && reported.push(`${effect.type} ${effect.kid}`)),
    spawned: (kid, pid) => void pids.set(kid, pid),
    ended: (kid) => void reported.push(`end ${kid}`),
  } as Partial<ParentEvents> as ParentEvents
  const actions = new Actions(host, on, realWorld())
  const kids = [1, 2, 3, 4, 5, 6, 7, 8]
  for (const kid of kids) actions.perform({ type: 'spawn', kid, index: 0, generation: 1 })
  // CPU starvation is passed on to the core.
  Object.defineProperty(actions.processOf(1), 'starvation', { value: { takeStarvedMs: () => 7 } })
  actions.reportStarvation(1)
  t.strictSame(dispatched, [{ type: 'starved', kid: 1, time: 7 }])
  // Continue after this turn's poll phase, so that the next poll comes before the deferred kills.
  await new Promise<void>((resolve) => setImmediate(resolve))
  const last = pids.get(8) as number
  process.kill(last, 'SIGKILL')
  while (readProcStat(last)?.state !== 'Z');
  for (const kid of kids) {
    actions.perform({ type: 'kill', kid, reason: 'hangs', detail: '' })
  }
  await waitUntil(() => reported.length === 16, 'all ends')
  for (const kid of kids) {
    const ofKid = reported.filter((each) => each.endsWith(` ${kid}`))
    t.strictSame(ofKid, [`kill ${kid}`, `end ${kid}`])
  }
  await actions.outputFlushed
})

test('Actions: a command that cannot be written is dispatched as unsent, with its order number', async (t) => {
  const dispatched: unknown[] = []
  const host = { listeners: [], dispatch: (event: unknown) => void dispatched.push(event) }
  const on = { onEffect: ({ type }: { type: string }) => void dispatched.push(type) }
  const actions = new Actions(
    host as Partial<ActionsHost> as ActionsHost,
    on as Partial<ParentEvents> as ParentEvents,
    realWorld(),
  )
  actions.perform({ type: 'order', kid: 1, listener: 0, seq: 5, count: 1, standing: false })
  actions.perform({ type: 'leave', kid: 1 })
  const unsent = { type: 'unsent', kid: 1, why: 'gone' }
  t.strictSame(dispatched, [{ ...unsent, seq: 5 }, unsent])
})

// Each kill costs kernel time.
test('Actions: twelve simultaneous kills are spread over turns, five at a time', async (t) => {
  const turns: (() => void)[] = []
  let killed = 0
  const actions = new Actions(
    { listeners: [], beforeKill: () => {} } as Partial<ActionsHost> as ActionsHost,
    {
      onEffect: ({ type }) => void (type === 'kill' && killed++),
    } as Partial<ParentEvents> as ParentEvents,
    { setImmediate: (next: () => void) => void turns.push(next) } as Partial<World> as World,
  )
  for (let kid = 1; kid <= 12; kid++) {
    actions.perform({ type: 'kill', kid, reason: 'hangs', detail: '' })
  }
  const after = [killed]
  for (let next = turns.shift(); next !== undefined; next = turns.shift()) {
    next()
    after.push(killed)
  }
  t.strictSame(after, [5, 10, 12, 12])
})
