/** Answers that find nothing, and accepts that fail: never a loop, never an innocent killed; run with the other tests. */

import t from 'tap'
import { testRules } from './rules.js'

import { names, ofType, orders, Scene } from './scene.js'

t.test('a kid that accepts in between is no liar', async (t) => {
  const scene = Scene.ready({ startKids: 2, maxKids: 2 })
  for (let round = 1; round <= 9; round++) {
    scene.rush()
    const honest = round % 3 === 0
    t.equal(scene.does(2), 'ordered')
    scene.answers(2, honest ? 1 : 0)
    t.strictSame(ofType(scene.turn(), 'kill'), [])
    if (!honest) scene.answers(1, 1)
    scene.finishes(honest ? 2 : 1)
    scene.turn()
  }
  t.match(scene.counters, { accepted: 9, empty: 6 })
})

t.test('a kid whose accepts meet withdrawn connections only is no liar', async (t) => {
  const scene = Scene.ready({ startKids: 2, maxKids: 2 })
  for (let round = 1; round <= 9; round++) {
    scene.rush()
    const asked = scene.kid(1).order === undefined ? 2 : 1
    scene.fails(asked, 'ECONNABORTED')
    t.strictSame(ofType(scene.turn(), 'kill'), [])
    const other = 3 - asked
    scene.answers(other, 1)
    scene.finishes(other)
    scene.turn()
  }
  t.match(scene.counters, { accepted: 9, empty: 9, kills: {} })
})

t.test('when all answer 0 the listener rests 1, 2, 4 … 100 ms, and nobody is killed', async (t) => {
  const scene = Scene.ready({ startKids: 2, maxKids: 2 })
  scene.rush(2)
  const rests = []
  let told = 0
  for (let step = 1; step <= 9; step++) {
    for (const kid of [1, 2]) scene.answers(kid, 0)
    told += ofType(scene.turn(), 'listenerRests').length
    rests.push(scene.listener().retryAt - scene.now)
    t.strictSame(orders(scene.turn()), [], 'no spinning')
    t.equal(orders(scene.pass(rests.at(-1) ?? 0)).length, 2)
  }
  t.strictSame(rests, [1, 2, 4, 8, 16, 32, 64, 100, 100])
  t.equal(told, 1)
  scene.answers(1, 1)
  scene.answers(2, 0)
  scene.turn()
  t.strictSame(scene.counters.kills, {}, 'also not once others accept again')
})

t.test('a queue that has run dry meanwhile holds nothing against anybody', async (t) => {
  const scene = Scene.ready({ startKids: 2 })
  scene.rush()
  scene.queues[0] = 0
  scene.answers(2, 0)
  t.strictSame(names(scene.turn()), ['watch'])
  t.equal(scene.kid(2).emptyAnswers[0], 0)
})

const shortages: [string, string][] = [
  ['ENFILE', 'idle'],
  ['ENOBUFS', 'idle'],
  ['ENOMEM', 'idle'],
  ['EWEIRD', 'idle'],
]
for (const [code, state] of shortages) {
  t.test(`${code} rests the listener for 100 ms, is told once, and harms no kid`, async (t) => {
    const scene = Scene.ready({ startKids: 2, maxKids: 2 })
    scene.rush()
    t.strictSame(scene.fails(2, code), [{ type: 'listenerRests', listener: 0, code }])
    t.equal(scene.does(2), state)
    t.strictSame(names(scene.pass(99)), [])
    t.strictSame(orders(scene.pass(1)), ['1 x 1'])
    t.strictSame(scene.fails(1, code), [], 'told once until somebody accepts')
    for (let again = 1; again <= 5; again++) {
      scene.pass(200)
      for (const kid of [1, 2]) if (scene.kid(kid).order) scene.fails(kid, code)
    }
    t.strictSame(scene.counters.kills, {})
  })
}

for (const code of ['EBADF', 'ENOTSOCK']) {
  t.test(`${code} kills the kid, which holds no listener any more`, async (t) => {
    const scene = Scene.ready()
    scene.rush()
    t.match(ofType(scene.fails(2, code), 'kill'), [{ kid: 2, reason: 'bad listener' }])
  })
}

t.test('a listener that cannot be measured rests, and is tried again', async (t) => {
  const scene = Scene.ready()
  scene.arrive()
  t.strictSame(scene.feed({ type: 'turn', depths: [-22] }), [])
  t.strictSame(scene.feed({ type: 'turn', depths: [1] }), [])
  t.strictSame(orders(scene.pass(100)), ['2 x 1'])
})

testRules({
  'who answers 0 goes to the back: the others are asked first': [
    { startKids: 3 },
    `
      come 1: unwatch, order 3 x 1; 3 accepts 0; turn: order 2 x 1; 2 accepts 1;
      come 1: order 3 x 1 (and is asked again once somebody has accepted)`,
  ],
  'a liar that answers 0 three times while others accept is killed': [
    { startKids: 2, maxKids: 2 },
    `
      come 1: unwatch, order 2 x 1; kids: idle, ordered (the suspect is asked first);
      2 accepts 0; turn: order 1 x 1; 1 accepts 1; 1 finishes: done 1 1; turn: watch;
      come 1: unwatch, order 2 x 1; kids: idle, ordered (the suspect is asked first);
      2 accepts 0; turn: order 1 x 1; 1 accepts 1; 1 finishes: done 1 1; turn: watch;
      come 1: unwatch, order 2 x 1; kids: idle, ordered (the suspect is asked first);
      2 accepts 0; turn: kill 2 for accepts nothing, order 1 x 1, spawn 3; 1 accepts 1;
      1 finishes: done 1 1; turn: watch (and every connection was served)`,
  ],
  'whoever turns idle during such a rest is asked at once': [
    { startKids: 2, maxKids: 2 },
    `
      2 takes; come 1: order 1 x 1; 1 accepts 0; turn; 2 finishes: done 2 1; turn: order 2 x 1;
      2 accepts 1 (and what it accepts ends the rest)`,
  ],
  'a shortage after some good accepts is told once too': [
    { startKids: 1, maxKids: 1, slots: 8 },
    `
      come 8: unwatch, order 1 x 8; 1 fails ENFILE 1: listenerRests ENFILE;
      pass 100: order 1 x 7; 1 fails ENFILE 1; pass 100: order 1 x 6; 1 accepts 1;
      turn: order 1 x 5; 1 fails ENFILE: listenerRests ENFILE (and again after that)`,
  ],
  'EMFILE is the kid’s own: it is told to leave, keeps what it has, and is replaced': [
    { startKids: 1, maxKids: 1, slots: 2 },
    `
      come 2: unwatch, order 1 x 2;
      1 fails EMFILE 1: leaving 1 accept failed with EMFILE, leave 1; turn: spawn 2;
      1 finishes: done 1 1; 1 dies: gone 1`,
  ],
  'a withdrawn connection is like an empty answer': [
    {},
    `
      come 1: unwatch, order 2 x 1; 2 fails ECONNABORTED; count failed empty: 1, 1;
      turn: order 1 x 1`,
  ],
  'shortages and crossed orders are no emptyAnswers': [
    { startKids: 2, maxKids: 2 },
    `
      come 1: unwatch, order 2 x 1; 2 fails ENFILE: listenerRests ENFILE; pass 100: order 1 x 1;
      1 accepts 1; 1 finishes: done 1 1; pass 100: watch; 1 takes; pass 100: watch;
      1 finishes: done 1 1; pass 100; 1 takes; pass 100: watch; 1 finishes: done 1 1; pass 100;
      1 takes; pass 100: watch; 1 finishes: done 1 1; pass 100`,
  ],
  'a kid that leaves crossing an order and answers it with 0 is no liar': [
    { startKids: 2, maxKids: 2 },
    `
      come 1: unwatch, order 2 x 1; kids: idle, ordered; 2 accepts 0; turn: order 1 x 1;
      1 accepts 1; 1 finishes: done 1 1; come 1: order 2 x 1; kids: idle, ordered;
      2 accepts 0; turn: order 1 x 1; 1 accepts 1; 1 finishes: done 1 1; come 1: order 2 x 1;
      kids: idle, ordered; 2 says leaving tired: leaving 2 tired; 2 accepts 0;
      turn: order 1 x 1, spawn 3; 1 accepts 1; 1 finishes: done 1 1`,
  ],
})
