/** Tests how the core counts adopted connections, and keeps kids whose sessions are in use. */

import { testScripts } from './scripts.js'

testScripts({
  'adopted connection: one from another kid starts parked, takes a slot, and ends normally': [
    { startKids: 1, maxKids: 1 },
    '1 says adopted 1; 1 says resume 9007199254740991 1; 1 says done 9007199254740991 1: done 1 1',
  ],
  'sticky sessions: a surplus kid is not retired while its sessions are in use': [
    { startKids: 1, maxKids: 4, minKids: 0, maxSpare: 0, minSpare: 0, idleTimeout: 100 },
    '1 says sessions on; pass 5000; 1 says sessions off; pass 5000: leaving 1 retire, leave 1',
  ],
  'sticky sessions: of two surplus kids, the one without sessions retires': [
    { startKids: 3, maxKids: 4, minKids: 0, minSpare: 1, maxSpare: 2 },
    '2 says sessions on; pass 21000: leaving 3 retire, leave 3',
  ],
})
