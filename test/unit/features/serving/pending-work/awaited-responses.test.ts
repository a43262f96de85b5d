/** Deciding from TCP_INFO whether a connection is waiting for a response. */

import t from 'tap'
import { isAwaitingResponse } from '../../../../../src/features/serving/pending-work/system/awaited-responses.js'
import type { TcpActivity } from '../../../../../src/system/tcp-info.js'

/** A request and its response within one clock tick, 300 ms ago, and both acknowledged. */
const answeredAtOnce = {
  msSinceSent: 300,
  msSinceReceived: 300,
  msSinceAck: 300,
  unackedSegments: 0,
  segmentsSent: 1,
  segmentsReceived: 1,
}

for (const [what, changes, expected] of [
  ['a request that was answered immediately', {}, false],
  ['a connection without any data', { segmentsSent: 0, segmentsReceived: 0 }, false],
  ['a first request, right after the connect', { segmentsReceived: 0 }, true],
  ['a request some time after the last response', { msSinceSent: 200, msSinceAck: 160 }, true],
  ['a response that took a while', { msSinceReceived: 200, msSinceAck: 200 }, false],
  ['a request right after a response', { msSinceAck: 260, segmentsSent: 2 }, true],
  [
    'a request right after a response, not yet acknowledged',
    { unackedSegments: 1, segmentsSent: 2 },
    true,
  ],
  [
    'an idle connection with keep-alive probes',
    { msSinceReceived: 5_000, msSinceSent: 5_000 },
    false,
  ],
] as readonly (readonly [string, Partial<TcpActivity>, boolean])[]) {
  t.equal(isAwaitingResponse({ ...answeredAtOnce, ...changes }), expected, what)
}
