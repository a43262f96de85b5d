/** The round as stories: who is ordered for what waits, and what follows from the answers; run with the other tests. */

import t from 'tap'
import { wantsDepth } from '../../src/core/scoreboard.js'
import { testRules } from './rules.js'
import { names, ofType, Scene } from './scene.js'

t.test(
  'the queue is measured again after each answer, and watched only when it is dry',
  async (t) => {
    const scene = Scene.ready({ startKids: 1, maxKids: 1 })
    scene.rush(2)
    t.notOk(scene.listener().watched)
    scene.answers(1, 1)
    scene.finishes(1)
    t.strictSame(names(scene.turn()), ['order'])
    scene.answers(1, 1)
    t.ok(wantsDepth(scene.state, 0, scene.now))
    t.strictSame(names(scene.turn()), ['watch'])
    t.notOk(wantsDepth(scene.state, 0, scene.now), 'the poller knows from here on')
  },
)

t.test('an order that could not be written was never sent', async (t) => {
  for (const [why, state, reason] of [
    ['gone', 'leaving', undefined],
    ['full', 'killed', 'reads nothing'],
  ] as const) {
    const scene = Scene.ready({ startKids: 1 })
    scene.rush()
    const effects = scene.feed({ type: 'unsent', kid: 1, why, seq: 1 })
    t.equal(scene.does(1), state)
    t.equal(ofType(effects, 'kill')[0]?.reason, reason)
    t.match(scene.counters, { orders: 0, unanswered: 0 })
    t.strictSame(ofType(scene.reaped(1), 'lost'), [])
  }
})

testRules({
  'one connection orders exactly one kid': [
    { startKids: 4 },
    'arrive 1: unwatch; turn: order 4 x 1; turn (and a second turn orders nobody else)',
  ],
  'two connections order two kids, once each': [
    { startKids: 4 },
    'come 2: unwatch, order 4 x 1, order 3 x 1; turn',
  ],
  'a third that comes meanwhile orders a third kid at once': [
    { startKids: 4 },
    'come 2: unwatch, order 4 x 1, order 3 x 1; come 1: order 2 x 1',
  ],
  'more connections than kids fill the kids’ slots evenly': [
    { startKids: 2, slots: 4 },
    'come 5: unwatch, order 2 x 3, order 1 x 2',
  ],
  'orders go out in the turn, after all that was said before it': [
    { startKids: 2 },
    `
      come 2: unwatch, order 2 x 1, order 1 x 1;
      arrive 1 (the poller is not asked while orders are out); 1 accepts 1; 2 accepts 1;
      1 finishes: done 1 1; 2 finishes: done 2 1;
      turn: order 2 x 1 (the turn knows of both, and takes the lastIdle)`,
  ],
  'a readable listener that is not watched means nothing': [{}, 'arrive 1: unwatch; readable'],
  'a queue whose length is unknown is taken one by one': [
    { startKids: 3, depthKnown: [false] },
    'come 5: unwatch, order 3 x 1; 3 accepts 1; turn: order 2 x 1',
  ],
  'the first kid to come up gets the order that waits': [
    { startKids: 2 },
    `
      begin; turn: watch, spawn 1; turn: spawn 2; turn; come 1: unwatch; 2 says idle 1: up 2;
      turn: order 2 x 1; 1 says idle 1: up 1; turn`,
  ],
  'kids are spawned one a turn, and another turn is asked for while more are wanted': [
    { startKids: 3 },
    'begin; turn: watch, spawn 1; turn: spawn 2; turn: spawn 3; turn',
  ],
  'the pool grows while connections wait, as far as maxKids': [
    { startKids: 1, maxKids: 3 },
    '1 takes; come 9: spawn 2; turn: spawn 3; turn',
  ],
  'kids that are idle in the meantime need no more kids': [
    { startKids: 2, maxKids: 9 },
    'come 9: unwatch, order 2 x 1, order 1 x 1',
  ],
  'an order is counted, and a round is a turn that ordered': [
    { startKids: 3 },
    `
      come 2: unwatch, order 3 x 1, order 2 x 1; turn; come 1: order 1 x 1;
      count orders rounds: 3, 2`,
  ],
  'a notice that could not be written does not undo the order before it': [
    { startKids: 1 },
    `
      come 1: unwatch, order 1 x 1; 1 unsent gone; count orders: 1;
      1 dies: lost 0 and 1 of 1, gone 1; count unanswered: 1`,
  ],
  'a kid that hangs up is ordered no more, and its room is filled': [
    { startKids: 2 },
    '2 hangup; turn: spawn 3; come 2: unwatch, order 1 x 1',
  ],
  'a line that is none kills its kid at once': [{}, '1 broke: kill 1 for protocol'],
})
