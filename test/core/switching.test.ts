/** `reloadStep: 'all'`: all clients go to the new kids in one turn, or none; run with the others. */

import t from 'tap'
import { testRules } from './rules.js'
import { ofType, Scene } from './scene.js'

function turns(scene: Scene): void {
  while (scene.turn().some(({ type }) => type === 'again'));
}

/** A reload of so many kids that has begun. */
function reloading(kids: number): Scene {
  const sizes = { startKids: kids, maxKids: kids, leastKids: kids, readyTimeout: 60_000 }
  const scene = Scene.ready({ ...sizes, reloadStep: 'all', pressure: true })
  scene.feed({ type: 'reload', settings: scene.state.settings })
  turns(scene)
  return scene
}

t.test('so it is if one that was ready dies or leaves while others start', async (t) => {
  for (const end of ['dies', 'leaves']) {
    const scene = reloading(2)
    scene.says(3, 'idle 1')
    if (end === 'leaves') scene.says(3, 'leaving tired')
    t.equal(ofType(scene.reaped(3), 'reloadFailed').length, 1, end)
  }
})

t.test('a stop, and a parked server, need no last kid', async (t) => {
  for (const end of ['stop', 'park'] as const) {
    const scene = reloading(2)
    scene.says(3, 'idle 1')
    if (end === 'stop') scene.stop()
    else scene.feed({ type: 'park' })
    turns(scene)
    t.same(scene.those('leaving'), [1, 2, 3, 4], end)
  }
})

t.test('another reload that waits gives no limit to who is ready', async (t) => {
  const scene = reloading(2)
  scene.says(3, 'idle 1')
  scene.feed({ type: 'hurry' })
  scene.pass(30_000)
  t.same(scene.those('killed'), [])
})

testRules({
  'until the last new kid is up the old ones serve, and a second later none does': [
    { startKids: 3, maxKids: 3, leastKids: 3, reloadStep: 'all', pressure: true },
    `
      reload; turn: spawn 4; turn: spawn 5; turn: spawn 6;
      kids: idle, idle, idle, pending, pending, pending; 4 says idle 1; 5 says idle 1; pass 9500;
      kids: idle, idle, idle, pending, pending, pending (who has said idle is not late); 3 takes;
      6 says idle 1;
      turn: closing 1, closing 2, closing 3, watch (old kids announce the end of their connections);
      2 takes; 2 says park 2 1; pass 990: watch; kids: idle, idle, busy, pending, pending, pending;
      pass 20: up 4, leaving 1 reload, leave 1, up 5, leaving 2 reload, leave 2, up 6, leaving 3 reload, leave 3, reloaded, unpark 2 stop (no client goes on with the old release);
      come 3: unwatch, order 6 x 1, order 5 x 1, order 4 x 1`,
  ],
  'if the last one fails, the whole reload is taken back': [
    { startKids: 3, maxKids: 3, leastKids: 3, reloadStep: 'all', pressure: true },
    `
      reload; turn: spawn 4; turn: spawn 5; turn: spawn 6; 4 says idle 1; 5 says idle 1;
      6 dies: gone 6, kill 4 for failed reload, kill 5 for failed reload, reloadFailed 6;
      turn; kids: idle, idle, idle, killed, killed`,
  ],
  'who is ready says nothing else': [
    { startKids: 2, maxKids: 2, leastKids: 2, reloadStep: 'all', pressure: true },
    'reload; turn: spawn 3; turn: spawn 4; 3 says idle 1; 3 says idle 1: kill 3 for protocol',
  ],
})
