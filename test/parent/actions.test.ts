/** Tests how the parent performs the core's effects, and the order in which it reports them. */

import { test } from 'tap'
import { parseOptions } from '../../src/options/parse.js'
import { pinRelease } from '../../src/parent/kids/spawn/release.js'
import type { KidNumbers } from '../../src/parent/kids/spawn/wanted-kid.js'
import { Actions, type Commander } from '../../src/parent/loop/actions.js'
import type { ParentEvents } from '../../src/parent/loop/parent-events.js'
import { realWorld, type World } from '../../src/parent/loop/world.js'
import { lookAt, until } from '../harness/processes.js'

test('Actions: a deferred kill is reported before the exit, even if the kid dies first', async (t) => {
  const options = parseOptions({ kid: ['sleep', '60'] })
  const heard: string[] = []
  const pids = new Map<number, number>()
  const told: unknown[] = []
  const commander = {
    state: { pool: { everUp: true }, kids: new Map() },
    listeners: [],
    wanted: (numbers: KidNumbers) => ({
      kid: { options, release: pinRelease(options), numbers, listeners: [], files: [] },
      makers: [],
    }),
    tell: (event: unknown) => void told.push(event),
    ask: () => {},
    condemn: () => {},
  } as unknown as Commander
  const on = {
    news: (effect) => void ('kid' in effect && heard.push(`${effect.type} ${effect.kid}`)),
    spawned: (kid, pid) => void pids.set(kid, pid),
    ended: (kid) => void heard.push(`end ${kid}`),
  } as Partial<ParentEvents> as ParentEvents
  const actions = new Actions(commander, on, realWorld())
  const kids = [1, 2, 3, 4, 5, 6, 7, 8]
  for (const kid of kids) actions.perform({ type: 'spawn', kid, index: 0, generation: 1 })
  // CPU starvation is passed on to the core.
  Object.defineProperty(actions.processOf(1), 'starvation', { value: { next: () => 7 } })
  actions.noteStarving(1)
  t.strictSame(told, [{ type: 'starved', kid: 1, time: 7 }])
  // Continue after this turn's poll phase, so that the next poll comes before the deferred kills.
  await new Promise<void>((resolve) => setImmediate(resolve))
  const last = pids.get(8) as number
  process.kill(last, 'SIGKILL')
  while (lookAt(last)?.state !== 'Z');
  for (const kid of kids) {
    actions.perform({ type: 'kill', kid, reason: 'hangs', detail: '' })
  }
  await until(() => heard.length === 16, 'all ends')
  for (const kid of kids) {
    const its = heard.filter((each) => each.endsWith(` ${kid}`))
    t.strictSame(its, [`kill ${kid}`, `end ${kid}`])
  }
  await actions.lastWords
})

test('Actions: a command that cannot be written is dispatched as unsent, with its order number', async (t) => {
  const told: unknown[] = []
  const commander = { listeners: [], tell: (event: unknown) => void told.push(event) }
  const on = { news: ({ type }: { type: string }) => void told.push(type) }
  const actions = new Actions(
    commander as Partial<Commander> as Commander,
    on as Partial<ParentEvents> as ParentEvents,
    realWorld(),
  )
  actions.perform({ type: 'order', kid: 1, listener: 0, seq: 5, count: 1, standing: false })
  actions.perform({ type: 'leave', kid: 1 })
  const unsent = { type: 'unsent', kid: 1, why: 'gone' }
  t.strictSame(told, [{ ...unsent, seq: 5 }, unsent])
})

// Each kill costs kernel time.
test('Actions: twelve simultaneous kills are spread over turns, five at a time', async (t) => {
  const turns: (() => void)[] = []
  let killed = 0
  const actions = new Actions(
    { listeners: [], condemn: () => {} } as Partial<Commander> as Commander,
    {
      news: ({ type }) => void (type === 'kill' && killed++),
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
