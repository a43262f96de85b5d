/** Which connections count as idle, by the ages of their last sent and received data. */

import t from 'tap'
import { isIdleConnection } from '../../../../../src/kid/runtime/loop/idle-connections.js'

t.test('isIdleConnection: true if the app sent the last data at least 5 s ago', async (t) => {
  const table: [sent: number, received: number, plain: boolean, http: boolean, what: string][] = [
    [9_000, 9_500, true, true, 'the program has responded, or is streaming'],
    [9_500, 9_000, false, false, 'the client is waiting for a response'],
    [9_000, 9_000, true, false, 'an immediate response, or a request right after a response'],
    [4_999, 9_000, false, false, 'the program may still continue'],
    [5_000, 9_000, true, true, 'the program has paused for 5 s'],
    [9_000, 10, false, false, 'the client has just sent a request'],
    [-95, -95, false, false, 'the ages are unknown'],
  ]
  for (const [msSinceSent, msSinceReceived, plain, http, what] of table) {
    t.equal(isIdleConnection({ msSinceSent, msSinceReceived }, false), plain, what)
    t.equal(isIdleConnection({ msSinceSent, msSinceReceived }, true), http, `${what}, over HTTP`)
  }
})
