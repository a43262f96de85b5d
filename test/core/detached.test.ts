/** Connections that live on without a slot: counted, asked about, never ended for want of other work; run with the other tests. */

import t from 'tap'
import { MAX_REPORTED } from '../../src/protocol/limits.js'
import { testRules } from './rules.js'
import { names, Scene } from './scene.js'

/** A kid of one slot that has detached the one connection it had. */
function detached(changes: ConstructorParameters<typeof Scene>[0] = {}): Scene {
  const scene = Scene.ready({ startKids: 1, maxKids: 1, ...changes })
  scene.rush()
  scene.answers(1, 1)
  scene.turn()
  scene.says(1, 'detach 1 1')
  return scene
}

for (const [line, detail] of [
  ['detach 9 1', 'reported detached for order 9, but holds no connection from it'],
  ['detach 1 1', 'reported detached for order 1, but holds no connection from it'],
  ['ended 2', 'reported 2 ended, but has only 1 detached'],
  ['detached 1 chat', 'sent detached without a report request'],
  ['reported 1', 'sent reported without a report request'],
] as const) {
  t.test(`${line} breaks the protocol`, async (t) => {
    const scene = detached()
    t.match(scene.says(1, line), [{ type: 'kill', kid: 1, reason: 'protocol', detail }])
  })
}

t.test('a kid that can name its clients is asked while it has any', async (t) => {
  const scene = Scene.ready({ startKids: 1, maxKids: 1 }, ' clients')
  t.strictSame(names(scene.feed({ type: 'ask', kid: 1 })), [], 'it has none')
  scene.rush()
  scene.answers(1, 1)
  t.strictSame(names(scene.feed({ type: 'ask', kid: 1 })), ['report'])
  t.strictSame(scene.says(1, 'client 1 10.0.0.2:5'), [
    { type: 'client', kid: 1, seq: 1, text: '10.0.0.2:5' },
  ])
  scene.says(1, 'reported 0')
  const plain = Scene.ready({ startKids: 1, maxKids: 1 })
  plain.rush()
  plain.answers(1, 1)
  t.strictSame(names(plain.feed({ type: 'ask', kid: 1 })), [], 'a kid that does not know the word')
})

t.test('a report that never ends is ended', async (t) => {
  const scene = detached()
  scene.feed({ type: 'ask', kid: 1 })
  for (let i = 0; i < MAX_REPORTED; i++) t.same(scene.says(1, `detached ${i} x`).length, 1)
  t.match(scene.says(1, 'detached 0 x'), [{ type: 'kill', reason: 'protocol' }])
})

testRules({
  'its slot is free at once, and it is still held': [
    { startKids: 1, maxKids: 1 },
    `
      1 serves; 1 says detach 1 1; kids: idle; count accepted done detached: 1, 0, 1; 1 takes;
      1 says ended 1: done 1 1; count accepted done lost: 2, 1, 0`,
  ],
  'those of a kid that dies are lost': [
    { startKids: 1, maxKids: 1 },
    `
      1 serves; 1 says detach 1 1; 1 dies: lost 1 and 0 of 1, gone 1;
      count accepted done lost: 1, 0, 1`,
  ],
  'a kid is asked what they do, once at a time, and only when it has some': [
    { startKids: 1, maxKids: 1 },
    `
      1 serves; 1 says detach 1 1; 1 ask: report 1; 1 ask;
      1 says detached 7 talks with ann: detached 1; 1 says reported 1: reported 1 1;
      1 says ended 1: done 1 1; 1 ask; 99 ask (a kid that is gone)`,
  ],
  'a surplus kid that has some is let be until it has none': [
    { startKids: 1, maxKids: 4, leastKids: 0, maxSpare: 0, minSpare: 0, idleTimeout: 100 },
    `
      1 serves; 1 says detach 1 1; pass 5000; 1 says ended 1: done 1 1;
      pass 5000: leaving 1 retire, leave 1`,
  ],
  'of two surplus kids the one without any goes': [
    { startKids: 3, maxKids: 4, leastKids: 0, minSpare: 1, maxSpare: 2 },
    '3 takes; 3 says detach 1 1; pass 21000: watch, leaving 2 retire, leave 2',
  ],
  'a kid that is leaving stays until they have ended, or its time is up': [
    { startKids: 1, maxKids: 1 },
    `
      1 serves; 1 says detach 1 1; stop: unwatch; turn: leave 1, closeListener;
      pass 30000: kill 1 for stop timeout`,
  ],
})
