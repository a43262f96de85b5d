/** Kids that die: what they leave behind is counted, and they are replaced within a budget; run with the other tests. */

import t from 'tap'
import { testRules } from './rules.js'
import { ofType, Scene } from './scene.js'

t.test('kids that die after they have accepted are replaced at once, however many', async (t) => {
  const scene = Scene.ready({ startKids: 1, maxKids: 1 })
  for (let kid = 1; kid <= 20; kid++) {
    scene.rush()
    scene.answers(kid, 1)
    scene.reaped(kid)
    t.equal(ofType(scene.turn(), 'spawn').length, 1)
    scene.says(kid + 1, 'idle 1')
    scene.turn()
  }
})

/** How kids fail that are up, and the rests that eight of them bring. */
const faults: Record<string, [(scene: Scene, kid: number) => unknown, number[]]> = {
  'die before they accept anything': [() => {}, [1_000, 2_000, 4_000, 8_000]],
  'break the protocol': [(scene, kid) => scene.says(kid, 'nonsense'), [1_000, 2_000, 4_000, 8_000]],
  'do not read their commands': [
    (scene, kid) => scene.feed({ type: 'unsent', kid, why: 'full' }),
    [1_000, 2_000, 4_000, 8_000],
  ],
  // The seventh is newer than the rest, and what it accepts clears the budget.
  'break the protocol after they have accepted': [
    (scene, kid) => {
      scene.rush()
      scene.answers(kid, 1)
      scene.says(kid, 'nonsense')
    },
    [1_000],
  ],
}

for (const [name, [misbehave, expected]] of Object.entries(faults)) {
  t.test(`kids that ${name} are replaced after more and more rest`, async (t) => {
    const scene = Scene.ready({ startKids: 1, maxKids: 1 })
    const rests: number[] = []
    for (let kid = 1; kid <= 8; kid++) {
      misbehave(scene, kid)
      rests.push(...ofType(scene.reaped(kid), 'spawnsRest').map(({ rest }) => rest))
      // The successor of a killed kid is spawned before that one is reaped.
      if (!scene.state.kids.has(kid + 1)) scene.pass(rests.at(-1) ?? 0)
      scene.says(kid + 1, 'idle 1')
      scene.turn()
    }
    t.strictSame(rests, expected)
  })
}

/** The first of them was up. Whether the others are before they die, how long after a rest they do, and what rest that brings. */
const rests: Record<string, readonly [isUp: boolean, after: readonly number[], rests: string]> = {
  'the rest doubles, up to 30 s': [
    false,
    new Array(12).fill(0),
    '0 0 0 0 0 1000 2000 4000 8000 16000 30000 30000',
  ],
  'a death is forgotten after 10 s': [false, [0, 0, 0, 0, 0, 10_000], '0 0 0 0 0 0'],
  'and not before': [false, [0, 0, 0, 0, 0, 9_999], '0 0 0 0 0 1000'],
  'kids that were up are forgotten half a minute after their rest': [
    true,
    [0, 0, 0, 0, 0, 30_000, 30_001],
    '0 0 0 0 1000 2000 0',
  ],
}

for (const [rule, [isUp, after, expected]] of Object.entries(rests)) {
  t.test(`of kids that die again and again ${rule}`, async (t) => {
    const scene = Scene.ready({ startKids: 2, maxKids: 2 })
    const found = after.map((milliseconds, at) => {
      const kid = at + 2
      if (isUp && at > 0) scene.says(kid, 'idle 1')
      scene.pass(milliseconds)
      const [{ rest } = { rest: 0 }] = ofType(scene.reaped(kid), 'spawnsRest')
      scene.pass(rest)
      return rest
    })
    t.equal(found.join(' '), expected)
  })
}

t.test('an older kid that goes on serving does not end the trouble', async (t) => {
  const scene = Scene.ready({ startKids: 2, maxKids: 2 })
  const rests: number[] = []
  for (let kid = 2; kid <= 8; kid++) {
    rests.push(...ofType(scene.reaped(kid), 'spawnsRest').map(({ rest }) => rest))
    scene.rush()
    scene.answers(1, 1)
    scene.finishes(1)
    scene.pass(rests.at(-1) ?? 0)
    scene.says(kid + 1, 'idle 1')
  }
  t.strictSame(rests, [1_000, 2_000, 4_000])
})

t.test('kids that were told to leave, or were merely slow, are no reason to rest', async (t) => {
  const scene = Scene.ready({ startKids: 1, maxKids: 1, connectionTimeout: 100 })
  for (let kid = 1; kid <= 20; kid++) {
    scene.rush()
    scene.answers(kid, 1)
    t.match(ofType(scene.pass(100), 'kill'), [{ reason: 'connection timeout' }])
    t.strictSame(ofType(scene.reaped(kid), 'spawnsRest'), [])
    scene.says(kid + 1, 'idle 1')
    scene.turn()
  }
})

testRules({
  'what a kid held is lost, what it was ordered is unanswered': [
    { startKids: 1, maxKids: 1, slots: 8 },
    `
      come 3: unwatch, order 1 x 3; 1 accepts 3; turn: watch; 1 finishes: done 1 1;
      come 2: unwatch, order 1 x 2; 1 dies: lost 2 and 2 of 1, gone 1;
      count accepted done lost unanswered deaths: 3, 1, 2, 2, 1`,
  ],
  'a killed kid counts only when it has been reaped': [
    { startKids: 1, maxKids: 1 },
    `
      1 takes; 1 says nonsense: kill 1 for protocol; count lost deaths: 0, 0;
      1 dies: lost 1 and 0 of 1, gone 1; count lost deaths: 1, 1`,
  ],
  'a kid that dies idle leaves nothing behind': [{}, '1 dies: gone 1'],
  'the connection of an order that nobody accepted is ordered again': [
    { startKids: 2 },
    `
      come 1: unwatch, order 2 x 1; 2 dies: lost 0 and 1 of 2, gone 2;
      turn: order 1 x 1, spawn 3`,
  ],
  'an order of a kid that is killed and not reaped holds its connection': [
    { startKids: 2, maxKids: 2 },
    `
      come 1: unwatch, order 2 x 1; 2 says nonsense: kill 2 for protocol; turn: spawn 3;
      come 1: order 1 x 1 (but no more than that)`,
  ],
  'a killed kid makes room for another before it is reaped': [
    { startKids: 1, maxKids: 1 },
    '1 says nonsense: kill 1 for protocol; turn: spawn 2; kids: killed, pending',
  ],
  'when none of the first kids comes up the server gives up': [
    { startKids: 2 },
    `
      begin; turn: watch, spawn 1; turn: spawn 2; 1 dies: gone 1;
      turn (a first kid that failed is not replaced); 2 dies: gone 2;
      turn: unwatch, closeListener, stopped`,
  ],
  'giving up counts those who wait': [
    {},
    `
      begin; turn: watch, spawn 1; come 3: unwatch; 1 dies: gone 1;
      turn: closeListener, stopped; count abandoned: 3`,
  ],
  'a first kid that does not report in time counts as failed': [
    {},
    `
      begin; turn: watch, spawn 1; pass 10000: kill 1 for ready timeout; 1 dies: gone 1;
      turn: unwatch, closeListener, stopped`,
  ],
  'if one of them comes up, the others are replaced': [
    { startKids: 2 },
    `
      begin; turn: watch, spawn 1; turn: spawn 2; 1 dies: gone 1; 2 says idle 1: up 2;
      turn: spawn 3`,
  ],
  'a pending kid that does not report is killed and another takes its place': [
    { startKids: 1, maxKids: 2 },
    '1 takes; come 1: spawn 2; kids: busy, pending; pass 10000: kill 2 for ready timeout, spawn 3',
  ],
  'five early deaths bring a rest, which is told and kept, and doubled by the next': [
    { startKids: 2, maxKids: 2 },
    `
      1 dies: gone 1; turn: spawn 3; 3 dies: gone 3; turn: spawn 4; 4 dies: gone 4;
      turn: spawn 5; 5 dies: gone 5; turn: spawn 6; 6 dies: gone 6; turn: spawn 7;
      7 dies: gone 7, spawnsRest 1000; pass 999; pass 1: spawn 8;
      8 dies: gone 8, spawnsRest 2000; pass 1999; pass 1: spawn 9; 9 says idle 1: up 9;
      9 dies: gone 9; turn: spawn 10 (one that came up ends it)`,
  ],
  'while new kids misbehave, a pool without any tries one a second': [
    { startKids: 2, maxKids: 2 },
    `
      2 dies: gone 2; turn: spawn 3; 3 says idle 1: up 3; 3 dies: gone 3; turn: spawn 4;
      4 says idle 1: up 4; 4 dies: gone 4; turn: spawn 5; 5 says idle 1: up 5; 5 dies: gone 5;
      turn: spawn 6; 6 says idle 1: up 6; 6 dies: gone 6, spawnsRest 1000; turn; pass 999;
      pass 1: spawn 7; 7 says idle 1: up 7; 7 dies: gone 7, spawnsRest 2000;
      pass 1500 (the rest is two seconds long); 1 dies: gone 1;
      turn: spawn 8 (but not with nobody there); 8 says idle 1: up 8; 8 dies: gone 8; pass 499`,
  ],
  'a kid that hangs up before it is up keeps its place until its death is counted': [
    { startKids: 1, maxKids: 1 },
    `
      1 dies: gone 1; turn: spawn 2; 2 hangup; turn (so that it cannot cheat the budget);
      2 dies: gone 2; turn: spawn 3; 3 hangup; turn (so that it cannot cheat the budget);
      3 dies: gone 3; turn: spawn 4; 4 hangup; turn (so that it cannot cheat the budget);
      4 dies: gone 4; turn: spawn 5; 5 hangup; turn (so that it cannot cheat the budget);
      5 dies: gone 5; turn: spawn 6; 6 hangup; turn (so that it cannot cheat the budget);
      6 dies: gone 6, spawnsRest 1000; turn`,
  ],
  'a kid that hangs up before it is up and lives is killed after acceptTimeout': [
    { startKids: 1, maxKids: 1 },
    `
      1 dies: gone 1; turn: spawn 2; 2 hangup; pass 999;
      pass 1: kill 2 for closed its pipe, spawn 3`,
  ],
  'a kid that closed its pipe before it came up is ordered once at most': [
    { maxKids: 1 },
    `
      begin; turn: watch, spawn 1; 1 hangup; 1 says idle 1: up 1; turn;
      come 1: unwatch, order 1 x 1; 1 unsent gone 1; turn: spawn 2; kids: leaving, pending`,
  ],
})
