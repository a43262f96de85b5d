/** Overload: when it is told, when it is over, and who is shed for it; run with the other tests. */

import t from 'tap'
import { timeOverloaded } from '../../src/core/listeners/overload.js'
import { testRules } from './rules.js'
import { names, ofType, Scene } from './scene.js'

/** One kid of one slot that is busy, and so many more waiting. */
function full(waiting: number, changes = {}): Scene {
  const scene = Scene.ready({ startKids: 1, maxKids: 1, ...changes })
  scene.rush()
  scene.answers(1, 1)
  scene.turn()
  scene.rush(waiting)
  return scene
}

t.test('a graceful overload watches nothing, orders nobody, and waits', async (t) => {
  const scene = full(50)
  t.notOk(scene.listener().watched)
  t.strictSame(names(scene.turn()), [])
  scene.pass(50)
  t.equal(scene.state.due, scene.now + 50, 'and wants no turn but to tell of it')
})

t.test('a kid that says nothing is told a hundred times, and again when it does', async (t) => {
  const scene = Scene.ready({ startKids: 2, maxKids: 2, pressure: true })
  scene.rush(2)
  scene.answers(1, 1)
  scene.answers(2, 1)
  const pressed = new Map<number, number>()
  const overloads = (times: number) => {
    for (let i = 0; i < times; i++) {
      const effects = [...scene.rush(), ...scene.pass(10)]
      for (const { kid } of ofType(effects, 'pressure')) {
        pressed.set(kid, (pressed.get(kid) ?? 0) + 1)
      }
      scene.finishes(2)
      scene.turn()
      scene.answers(2, 1)
      scene.turn()
    }
  }
  overloads(150)
  t.strictSame(
    [...pressed],
    [
      [1, 100],
      [2, 150],
    ],
  )
  scene.says(1, `label ${scene.kid(1).holds[0]?.seq} at work`)
  overloads(1)
  t.equal(pressed.get(1), 101)
})

t.test('an overload that comes back within a second is the same', async (t) => {
  const scene = full(1)
  scene.pass(100)
  scene.finishes(1)
  scene.turn()
  scene.answers(1, 1)
  scene.pass(500)
  t.strictSame(names(scene.rush()), ['unwatch'])
  t.strictSame(names(scene.pass(900)), [])
  t.equal(timeOverloaded(scene.state, scene.now), 1_000, 'and its breaks are not counted')
})

testRules({
  'it is told after 100 ms, with whom is held': [
    { startKids: 1, maxKids: 1 },
    `
      1 serves; come 1: unwatch; 1 says label 1 GET /slow; pass 99; pass 1: overloadBegan;
      pass 10000 (once)`,
  ],
  'kids that may keep something alive are told at once, once in each stretch': [
    { startKids: 2, maxKids: 2, slots: 2, pressure: true },
    `
      come 4: unwatch, order 2 x 2, order 1 x 2; 1 accepts 2; 2 accepts 2; turn: watch;
      come 1: unwatch, pressure 1, pressure 2; pass 1000: overloadBegan (once);
      2 finishes: done 2 1; turn: order 2 x 1; 2 accepts 1; turn: watch; pass 1;
      come 1: unwatch, pressure 1, pressure 2 (and again when it comes back);
      1 finishes: done 1 1; turn: order 1 x 1; 1 accepts 1; turn: watch;
      come 1: unwatch (but not within a moment); pass 10: pressure 1, pressure 2`,
  ],
  'kids without anything to keep alive are told nothing': [
    { startKids: 1, maxKids: 1 },
    '1 serves; come 1: unwatch; pass 1000: overloadBegan',
  ],
  'an overload of less than 100 ms is not told at all': [
    { startKids: 1, maxKids: 1 },
    `
      1 serves; come 1: unwatch; pass 99; 1 finishes: done 1 1; turn: order 1 x 1; 1 accepts 1;
      pass 5000: watch`,
  ],
  'it is over when nobody has waited in vain for a second': [
    { startKids: 1, maxKids: 1 },
    `
      1 serves; come 1: unwatch; pass 100: overloadBegan; 1 finishes: done 1 1; turn: order 1 x 1;
      1 accepts 1; pass 999: watch; pass 1: overloadEnded 100`,
  ],
  'it is not over while all slots are stuck, though all who waited were shed': [
    { startKids: 1, maxKids: 1, overload: 'abrupt' },
    `
      1 takes; come 1: overloadBegan, turnAway 1; shed 1: shed 1; turn: watch; pass 10000;
      1 finishes: done 1 1; turn: overloadEnded 0 (but once one is free)`,
  ],
  'of many connections held the three oldest are named': [
    { startKids: 5, maxKids: 5 },
    `
      come 1: unwatch, order 5 x 1; pass 1; 5 accepts 1; pass 1: watch;
      come 1: unwatch, order 4 x 1; pass 1; 4 accepts 1; pass 1: watch;
      come 1: unwatch, order 3 x 1; pass 1; 3 accepts 1; pass 1: watch;
      come 1: unwatch, order 2 x 1; pass 1; 2 accepts 1; pass 1: watch;
      come 1: unwatch, order 1 x 1; pass 1; 1 accepts 1; pass 1: watch; come 1: unwatch;
      pass 100: overloadBegan`,
  ],
  'abrupt overload is told at once and sheds all that wait, and no more': [
    { startKids: 1, maxKids: 1, overload: 'abrupt' },
    '1 serves; come 5: unwatch, overloadBegan, turnAway 5; shed 5: shed 5; turn: watch',
  ],
  'if connections seem to wait but none can be shed, the next turn does not try': [
    { startKids: 1, maxKids: 1, overload: 'abrupt' },
    `
      1 serves; come 5: unwatch, overloadBegan, turnAway 5; shed 0; turn; pass 1: turnAway 5;
      turn: turnAway 5 (it tries a millisecond later)`,
  ],
  'abrupt overload sheds a bounded burst a turn, and takes another turn at once': [
    { startKids: 1, maxKids: 1, overload: 'abrupt' },
    `
      1 serves; come 74: unwatch, overloadBegan, turnAway 64; shed 64: shed 64; turn: turnAway 10;
      shed 10: shed 10`,
  ],
  'nobody is shed while a kid is idle, about to answer, on its way, or may be spawned': [
    { startKids: 1, maxKids: 2, overload: 'abrupt' },
    `
      begin; turn: watch, spawn 1; come 9: unwatch; kids: pending; 1 says idle 1: up 1;
      come 9: order 1 x 1; 1 accepts 1; turn: spawn 2; turn (pending); 2 says idle 1: up 2;
      turn: order 2 x 1; 2 accepts 1; turn: overloadBegan, turnAway 16`,
  ],
  'the room of late kids is not shed away': [
    { startKids: 1, maxKids: 1, slots: 4, overload: 'abrupt' },
    `
      come 1: unwatch, order 1 x 1; pass 5; come 3 (four wait and four slots are there);
      come 2: overloadBegan, turnAway 2`,
  ],
  'a shed that ran short of descriptors gives the listener a rest': [
    { startKids: 1, maxKids: 1, overload: 'abrupt' },
    `
      1 serves; come 5: unwatch, overloadBegan, turnAway 5;
      shed 2 EMFILE: shed 2, listenerRests EMFILE; pass 99; pass 1: turnAway 3`,
  ],
})
