/** Connections that are kept alive without a slot: the books, orders that they cross, time limits, deaths; run with the other tests. */

import t from 'tap'
import { testRules } from './rules.js'
import { ofType, Scene } from './scene.js'

/** One kid of so many slots that has parked so many connections, each of an order of its own. */
function parked(count = 1, changes: ConstructorParameters<typeof Scene>[0] = {}): Scene {
  const scene = Scene.ready({ startKids: 1, maxKids: 1, ...changes })
  for (let i = 1; i <= count; i++) park(scene, 1)
  return scene
}

/** A kid takes one connection more and parks it; the number of its order. */
function park(scene: Scene, kid: number): number {
  scene.rush()
  const seq = scene.kid(kid).order?.seq ?? 0
  scene.answers(kid, 1)
  scene.says(kid, `park ${seq} 1`)
  scene.turn()
  return seq
}

for (const [line, counted] of [
  ['done 0 1', { done: 1, cut: 0 }],
  ['cut 0 1', { done: 0, cut: 1 }],
] as const) {
  t.test(`${line} ends one that is parked`, async (t) => {
    const scene = parked(2)
    t.match(ofType(scene.says(1, line), 'lost'), [])
    t.match(scene.seen(1), { state: 'idle', held: 0, parked: 1 })
    t.match(scene.counters, { accepted: 2, ...counted })
  })
}

for (const [line, counted] of [
  ['done 1 1', { done: 1, cut: 0, skipped: 0 }],
  ['cut 1 1', { done: 0, cut: 1, skipped: 0 }],
  ['skip 1 1', { done: 0, cut: 0, skipped: 1 }],
] as const) {
  t.test(`${line} ends one in a slot, which is free`, async (t) => {
    const scene = Scene.ready({ startKids: 1, maxKids: 1 })
    scene.rush()
    scene.answers(1, 1)
    t.equal(scene.does(1), 'busy')
    scene.says(1, line)
    t.match(scene.seen(1), { state: 'idle', held: 0, served: counted.done })
    t.match(scene.counters, { accepted: 1, ...counted })
  })
}

t.test('a kid that is so excused is never taken for a liar', async (t) => {
  const scene = Scene.ready({ startKids: 2, maxKids: 2 })
  park(scene, 2)
  for (let round = 1; round <= 9; round++) {
    scene.rush(2)
    t.match(scene.does(2), 'ordered')
    scene.says(2, 'resume 1 1')
    scene.answers(2, 0)
    scene.answers(1, 1)
    t.strictSame(ofType(scene.turn(), 'kill'), [])
    scene.finishes(1)
    scene.turn()
    scene.answers(1, 1)
    scene.finishes(1)
    scene.says(2, 'park 1 1')
    scene.turn()
  }
  t.match(scene.counters, { empty: 9, kills: {} })
})

testRules({
  'its slot is free at once, and it is still held': [
    { startKids: 1, maxKids: 1 },
    `
      1 parks 1; kids: idle; count accepted done lost: 1, 0, 0; kids: idle;
      come 1: unwatch, order 1 x 1 (and others are served)`,
  ],
  'an idle kid whose last slot is resumed is busy, and is ordered nothing': [
    { startKids: 1, maxKids: 1 },
    '1 parks 1; 1 says resume 1 1; kids: busy; come 1: unwatch; 1 says park 1 1; turn: order 1 x 1',
  ],
  'one with another slot stays idle': [
    { startKids: 1, maxKids: 1, slots: 2 },
    `
      1 parks 1; 1 parks 2; 1 says resume 2 1; kids: idle;
      come 2: unwatch, order 1 x 1 (for the slot that is left)`,
  ],
  'more than the slots take cannot be resumed': [
    { startKids: 1, maxKids: 1 },
    '1 parks 1; 1 parks 2; 1 says resume 1 1; 1 says resume 2 1: kill 1 for protocol',
  ],
  'an order that meets a slot taken by a resumption is excused': [
    { startKids: 1, maxKids: 1 },
    `
      1 parks 1; come 1: unwatch, order 1 x 1; 1 says resume 1 1; kids: ordered; 1 accepts 0;
      kids: busy; count empty late: 1, 0; turn (no rest, no other order); 1 says park 1 1;
      turn: order 1 x 1 (and it is asked again in the same step); 1 accepts 1;
      count accepted empty: 2, 1`,
  ],
  'another kid gets it at once': [
    { startKids: 2, maxKids: 2 },
    `
      2 parks 1; come 2: unwatch, order 1 x 1, order 2 x 1; 2 says resume 1 1; 1 accepts 1;
      2 accepts 0; turn; 1 finishes: done 1 1; turn: order 1 x 1`,
  ],
  'one that answers 0 with a slot free has no excuse': [
    { startKids: 1, maxKids: 1, slots: 2 },
    '1 parks 1; come 1: unwatch, order 1 x 1; 1 says resume 1 1; 1 accepts 0; turn',
  ],
  'a late order is excused as well': [
    { startKids: 1, maxKids: 1 },
    `
      1 parks 1; come 1: unwatch, order 1 x 1; pass 5; 1 says resume 1 1; kids: late; 1 accepts 0;
      kids: busy; count empty late: 1, 1; 1 says done 1 1: done 1 1; turn: order 1 x 1`,
  ],
  'an order that is excused may find a slot free after all': [
    { startKids: 1, maxKids: 1 },
    `
      1 parks 1; come 1: unwatch, order 1 x 1; 1 says resume 1 1; 1 says park 1 1; kids: ordered;
      1 accepts 1; kids: busy`,
  ],
  'and may accept no more than is free': [
    { startKids: 1, maxKids: 1 },
    `
      1 parks 1; come 1: unwatch, order 1 x 1; 1 says resume 1 1;
      1 says accepted 2 1: kill 1 for protocol`,
  ],
  'the time of connectionTimeout begins anew with each resumption': [
    { startKids: 1, maxKids: 1, connectionTimeout: 2000 },
    `
      1 parks 1; pass 60000 (what is parked may take its time); 1 says resume 1 1; pass 1999;
      1 says park 1 1; 1 says resume 1 1; pass 1999;
      pass 1: kill 1 for connection timeout, spawn 2`,
  ],
  'of one order the connection at work longest is taken to be the one that ends': [
    { startKids: 1, maxKids: 1, slots: 2, connectionTimeout: 2000 },
    `
      come 2: unwatch, order 1 x 2; 1 accepts 2; 1 says park 1 2; 1 says resume 1 1;
      pass 1000: watch; 1 says resume 1 1; 1 says park 1 1 (the younger one is left);
      pass 2999 (so no limit comes too early); pass 1: kill 1 for connection timeout, spawn 2`,
  ],
  'done for more than one resumption of an order takes of them all': [
    { startKids: 1, maxKids: 1, slots: 3 },
    `
      come 3: unwatch, order 1 x 3; 1 accepts 3; 1 says park 1 2; 1 says resume 1 1;
      1 says resume 1 1; 1 says done 1 3: done 1 3; kids: idle; count accepted done: 3, 3`,
  ],
  'a label is over when its connection is parked': [
    { startKids: 1, maxKids: 1 },
    `
      1 parks 1; 1 says resume 1 1; 1 says label 1 GET /; 1 says park 1 1;
      1 says label 1 GET /: kill 1 for protocol`,
  ],
  'no more requests wait than connections are parked': [
    { startKids: 1, maxKids: 1 },
    `
      1 parks 1; 1 parks 2; 1 parks 3; 1 says waiting 3; kids: idle; 1 says resume 1 1; kids: busy;
      1 says done 0 1: done 1 1; 1 says cut 0 1: cut 1 1; kids: busy`,
  ],
  'those of a kid that dies are lost, and idle': [
    { startKids: 1, maxKids: 1, slots: 2 },
    `
      1 parks 1; 1 parks 2; 1 says waiting 1; 1 says resume 1 1; 1 says label 1 GET /;
      come 1: unwatch, order 1 x 1; 1 dies: lost 2 and 1 of 1, gone 1;
      count accepted lost lostIdle unanswered: 2, 2, 1, 1; kids`,
  ],
  'a kid that is killed has what it parked until it is reaped': [
    { startKids: 1, maxKids: 1 },
    `
      1 parks 1; 1 parks 2; 1 says nonsense: kill 1 for protocol; kids: killed;
      1 says done 0 1 (and is not listened to); 1 dies: lost 2 and 0 of 1, gone 1;
      count lost lostIdle: 2, 2`,
  ],
  'a kid that is leaving may resume, and goes once it has nothing': [
    { startKids: 1, maxKids: 1 },
    `
      1 parks 1; 1 parks 2; 1 says leaving tired: leaving 1 tired; 1 says resume 1 1;
      1 says done 1 1: done 1 1; 1 says done 0 1: done 1 1; 1 dies: gone 1;
      count accepted done lost: 2, 2, 0`,
  ],
  'maxConnections counts connections, not resumptions': [
    { startKids: 1, maxKids: 2, maxConnections: 3 },
    `
      1 parks 1; 1 says resume 1 1; 1 says park 1 1; 1 says resume 1 1; 1 says park 1 1;
      1 says resume 1 1; 1 says park 1 1; 1 says resume 1 1; 1 says park 1 1; 1 says resume 1 1;
      1 says park 1 1; 1 says resume 1 1; 1 says park 1 1; 1 says resume 1 1; 1 says park 1 1;
      1 says resume 1 1; 1 says park 1 1; 1 says resume 1 1; 1 says park 1 1; kids: idle`,
  ],
})
