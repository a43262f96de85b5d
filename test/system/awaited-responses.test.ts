/** Deciding from TCP_INFO whether a connection is waiting for a response. */

import t from 'tap'
import {
  isAwaitingResponse,
  type TcpActivity,
} from '../../src/features/apps/system/awaited-responses.js'

/** A request and its response within one clock tick, 300 ms ago, and both acknowledged. */
const answeredAtOnce = {
  sent: 300,
  received: 300,
  acknowledged: 300,
  inFlight: 0,
  sentCount: 1,
  receivedCount: 1,
}

for (const [what, changes, expected] of [
  ['a request that was answered immediately', {}, false],
  ['a connection without any data', { sentCount: 0, receivedCount: 0 }, false],
  ['a first request, right after the connect', { receivedCount: 0 }, true],
  ['a request some time after the last response', { sent: 200, acknowledged: 160 }, true],
  ['a response that took a while', { received: 200, acknowledged: 200 }, false],
  ['a request right after a response', { acknowledged: 260, sentCount: 2 }, true],
  ['a request right after a response, not yet acknowledged', { inFlight: 1, sentCount: 2 }, true],
  ['an idle connection with keep-alive probes', { received: 5_000, sent: 5_000 }, false],
] as readonly (readonly [string, Partial<TcpActivity>, boolean])[]) {
  t.equal(isAwaitingResponse({ ...answeredAtOnce, ...changes }), expected, what)
}
