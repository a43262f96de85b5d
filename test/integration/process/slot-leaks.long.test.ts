/** Clients that close in every possible way are all served, and leave no slot occupied. */

import { rawUpgrade } from '../../support/clients/raw-http.js'
import { request } from '../../support/clients/scgi-requests.js'
import { adjustedNow } from '../../support/harness/adjusted-timeout.js'
import { withTimeout } from '../../support/harness/processes.js'
import { isIdle } from '../../support/harness/server-helpers.js'
import {
  fixture,
  handlerOptions,
  type ServerOptions,
  withServer,
} from '../../support/harness/test-server.js'
import { type ClientMixOptions, runClientMix } from './client-mix.js'

/**
 * The limit for becoming idle, and for the graceful stop. A loaded machine needs four times as long
 * as an idle one.
 */
const limitMs = 4_000

/**
 * Tests that a server becomes idle soon after a mix of clients, even while some stay connected, and
 * then stops quickly.
 */
function testNoSlotLeak(title: string, options: ServerOptions, mix: ClientMixOptions): void {
  // Some clients half-close and then wait in the backlog, and skipGone would treat them as gone.
  withServer(title, { kids: 4, skipGone: 'off', ...options }, async (t, served) => {
    const { count } = mix
    const { failures, closeRemaining } = await runClientMix(served, mix)
    t.strictSame(failures, [], 'all were served')
    await served.until(
      () => served.counters.done === count && isIdle(served),
      'no kid to be busy',
      limitMs,
    )
    closeRemaining()
    const startedAt = adjustedNow()
    await withTimeout(served.server.stop(), 'a graceful stop')
    const elapsedMs = adjustedNow() - startedAt
    t.ok(elapsedMs < limitMs, `the stop lasted ${elapsedMs.toFixed()} ms`)
    await served.assertCounters(t, {
      accepted: count,
      cut: 0,
      lost: 0,
      kills: {},
      deaths: 4,
      spawns: 4,
    })
  })
}

const greeting = { request: 'hello\r\n', response: /^\d+\n$/ }

testNoSlotLeak(
  'no slot leaks with a handler that only responds, as in the README',
  handlerOptions('says-its-pid'),
  {
    ...greeting,
    count: 1_000,
  },
)

testNoSlotLeak(
  'no slot leaks with several slots per kid',
  { ...handlerOptions('says-its-pid'), slots: 8 },
  { ...greeting, count: 200 },
)

testNoSlotLeak(
  'no slot leaks with a stream piped to the socket',
  handlerOptions('pipes-a-stream'),
  {
    ...greeting,
    count: 100,
  },
)

testNoSlotLeak(
  'no slot leaks with a handler that removes all socket listeners',
  handlerOptions('answers-without-listeners'),
  {
    ...greeting,
    count: 100,
  },
)

testNoSlotLeak('no slot leaks with detached connections', handlerOptions('answers-detached'), {
  ...greeting,
  count: 100,
})

testNoSlotLeak(
  'no slot leaks with examples/slow',
  { handler: fixture('../../../examples/slow/handler.js'), env: { SLOW_MS: '5' } },
  { request: 'hello\r\n', response: /^kid \d took 5 ms\n$/, count: 100 },
)

testNoSlotLeak(
  'no slot leaks behind the PROXY protocol',
  { ...handlerOptions('says-its-pid'), proxyProtocol: 'required' },
  {
    request: 'PROXY TCP4 192.0.2.1 192.0.2.2 1 2\r\nhello\r\n',
    response: greeting.response,
    count: 200,
  },
)

testNoSlotLeak(
  'no slot leaks with an SCGI handler',
  { ...handlerOptions('speaks-scgi'), protocol: 'scgi' },
  {
    request: request('', { REQUEST_URI: '/pid' }),
    response: /^Status: 200 OK\r\n.*\r\n\r\n\d+$/s,
    count: 200,
  },
)

const upgradeRequest = rawUpgrade()

testNoSlotLeak(
  'no slot leaks with rejected HTTP upgrades',
  { handler: fixture('apps/refuses-upgrades.js'), protocol: 'http' },
  { request: upgradeRequest, response: /^HTTP\/1\.1 400 .*\r\n\r\n$/s, count: 200 },
)

/** A client's WebSocket close frame with code 1000, masked with zeros. */
const closeFrame = '\x88\x82\0\0\0\0\x03\xe8'

testNoSlotLeak(
  'no slot leaks with WebSockets closed by the ws package',
  { handler: fixture('apps/ws.js'), protocol: 'http' },
  {
    request: Buffer.from(upgradeRequest + closeFrame, 'latin1'),
    response: /^HTTP\/1\.1 101 .*\r\n\r\n\x88.{2}\xe8$/s,
    count: 200,
  },
)
testNoSlotLeak(
  'no slot leaks with WebSockets rejected by the ws package',
  { handler: fixture('apps/ws.js'), protocol: 'http' },
  {
    request: upgradeRequest.replace('Version: 13', 'Version: 1'),
    response: /^HTTP\/1\.1 400 .*Sec-WebSocket-Version/s,
    count: 100,
  },
)
