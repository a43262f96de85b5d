/** Programs that fork: their first kid stands apart, and the pool has as many others as before; run with the others. */

import t from 'tap'
import { primaryOf } from '../../src/core/kids/primary.js'
import type { CoreSettings } from '../../src/core/settings.js'
import { testRules } from './rules.js'
import { ofType, Scene } from './scene.js'

function turns(scene: Scene): void {
  while (scene.turn().some(({ type }) => type === 'again'));
}

/** The first kid forks, and the others come up. */
function forked(kids: number, changes: Partial<CoreSettings> = {}): Scene {
  const sizes = { startKids: kids, maxKids: kids, leastKids: kids }
  const scene = new Scene({ ...sizes, startsAlone: true, ...changes })
  turns(scene)
  scene.says(1, 'primary')
  turns(scene)
  comeUp(scene)
  return scene
}

function comeUp(scene: Scene): void {
  for (const kid of scene.those('pending')) scene.says(kid, 'idle 1')
  turns(scene)
}

t.test('nobody else may say that it is the primary', async (t) => {
  const scene = forked(2)
  t.match(ofType(scene.says(2, 'primary'), 'kill'), [{ reason: 'protocol' }])
  t.match(ofType(scene.says(1, 'primary'), 'kill'), [{ reason: 'protocol' }])
  const plain = Scene.ready()
  t.match(ofType(plain.says(1, 'primary'), 'kill'), [{ reason: 'protocol' }])
})

t.test('a primary that was killed is none, even before it is dead', async (t) => {
  const scene = forked(2)
  t.equal(primaryOf(scene.state)?.number, 1)
  scene.says(1, 'nonsense')
  t.equal(scene.kid(1).stage, 'killed')
  t.equal(primaryOf(scene.state), undefined)
})

testRules({
  'the primary serves nobody, and counts neither in the pool nor in the indexes': [
    { startKids: 3, maxKids: 3, leastKids: 3, startsAlone: true },
    `
      begin; turn: watch, spawn 1; 1 says primary: up 1; turn: spawn 2; turn: spawn 3;
      turn: spawn 4; 2 says idle 1: up 2; 3 says idle 1: up 3; 4 says idle 1: up 4; turn;
      come 3: unwatch, order 4 x 1, order 3 x 1, order 2 x 1;
      kids: busy, ordered, ordered, ordered`,
  ],
  'if it dies, its successor stands apart too, and nobody has to leave for it': [
    { startKids: 3, maxKids: 3, leastKids: 3, startsAlone: true },
    `
      begin; turn: watch, spawn 1; 1 says primary: up 1; turn: spawn 2; turn: spawn 3;
      turn: spawn 4; 2 says idle 1: up 2; 3 says idle 1: up 3; 4 says idle 1: up 4; turn;
      1 dies: gone 1; turn: spawn 5; pass 5000 (however long it takes to start);
      5 says primary: up 5; turn`,
  ],
  'in a reload the old primary leaves when the new one is up, and before the others': [
    { startKids: 3, maxKids: 3, leastKids: 3, startsAlone: true },
    `
      begin; turn: watch, spawn 1; 1 says primary: up 1; turn: spawn 2; turn: spawn 3;
      turn: spawn 4; 2 says idle 1: up 2; 3 says idle 1: up 3; 4 says idle 1: up 4; turn;
      reload; turn: spawn 5 (nobody knows yet whether the new program forks);
      5 says primary: up 5, leaving 1 reload, leave 1; turn: spawn 6;
      6 says idle 1: up 6, leaving 2 reload, leave 2; turn: spawn 7;
      7 says idle 1: up 7, leaving 3 reload, leave 3; turn: spawn 8;
      8 says idle 1: up 8, leaving 4 reload, leave 4, reloaded; turn;
      kids: leaving, leaving, leaving, leaving, busy, idle, idle, idle (the reload has ended)`,
  ],
  'a program that forks no more is served by all of its kids': [
    { startKids: 2, maxKids: 2, leastKids: 2, startsAlone: true },
    `
      begin; turn: watch, spawn 1; 1 says primary: up 1; turn: spawn 2; turn: spawn 3;
      2 says idle 1: up 2; 3 says idle 1: up 3; turn; reload; turn: spawn 4;
      4 says idle 1: up 4, leaving 1 reload, leave 1, leaving 2 reload, leave 2 (the primary, and one that serves);
      turn: spawn 5; 5 says idle 1: up 5, leaving 3 reload, leave 3, reloaded; turn`,
  ],
  'one that serves first and forks then finishes what it has': [
    { startKids: 2, maxKids: 2, leastKids: 2, startsAlone: true },
    `
      begin; turn: watch, spawn 1; 1 says idle 4 next: up 1;
      come 1: unwatch, order 1 x 1, spawn 2; 1 accepts 1; 1 says primary;
      turn: watch, spawn 3; 2 says idle 1: up 2; 3 says idle 1: up 3; turn;
      1 finishes: done 1 1; come 1: unwatch, order 3 x 1`,
  ],
})
