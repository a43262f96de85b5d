/** Tests how the core counts adopted connections, and keeps kids whose sessions are in use. */

import { testScripts } from './scripts.js'

testScripts({
  'adopted connection: one from another kid starts parked, takes a slot, and ends normally': [
    { startKids: 1, maxKids: 1 },
    `
      kid1 sends adopted count=1; kid1 sends resume seq=9007199254740991 count=1;
      kid1 sends done seq=9007199254740991 count=1: done kid1 count=1`,
  ],
  'sticky sessions: a surplus kid is not retired while its sessions are in use': [
    { startKids: 1, maxKids: 4, minKids: 0, maxSpare: 0, minSpare: 0, idleTimeout: 100 },
    `
      kid1 sends sessions on; runFor 5000ms; kid1 sends sessions off;
      runFor 5000ms: leaving kid1 reason="retire", send leave to kid1`,
  ],
  'sticky sessions: of two surplus kids, the one without sessions retires': [
    { startKids: 3, maxKids: 4, minKids: 0, minSpare: 1, maxSpare: 2 },
    'kid2 sends sessions on; runFor 21000ms: leaving kid3 reason="retire", send leave to kid3',
  ],
})
