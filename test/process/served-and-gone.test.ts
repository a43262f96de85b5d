/** Clients that close in every possible way are all served, and leave no slot occupied. */

import { test } from 'tap'
import { get } from '../features/http/serving.js'
import { request } from '../features/scgi/requests.js'
import { fairNow } from '../harness/fair-time.js'
import { within } from '../harness/processes.js'
import { fixture, handler, type ServerOptions, withServer } from '../harness/served.js'
import { type Invitation, receive } from './guests.js'
import { isInstalled } from './peers.js'
import { isIdle } from './usual.js'

/**
 * The limit for becoming idle, and for the graceful stop. A loaded machine needs four times as long
 * as an idle one.
 */
const soon = 4_000

/**
 * Tests that a server becomes idle soon after a mix of clients, even while some stay connected, and
 * then stops quickly.
 */
function outlives(title: string, options: ServerOptions, invitation: Invitation): void {
  // Some clients half-close and then wait in the backlog, and skipGone would treat them as gone.
  withServer(title, { kids: 4, skipGone: 'off', ...options }, async (t, served) => {
    const { count } = invitation
    const { failures, leave } = await receive(served, invitation)
    t.strictSame(failures, [], 'all were served')
    await served.until(
      () => served.counters.done === count && isIdle(served),
      'no kid to be busy',
      soon,
    )
    leave()
    const begun = fairNow()
    await within(served.server.stop(), 'a graceful stop')
    const lasted = fairNow() - begun
    t.ok(lasted < soon, `the stop lasted ${lasted.toFixed()} ms`)
    await served.counts(t, { accepted: count, cut: 0, lost: 0, kills: {}, deaths: 4, spawns: 4 })
  })
}

const greeting = { words: 'hello\r\n', answer: /^\d+\n$/ }

outlives('no slot leaks: a handler that only responds, as in the README', handler('says-its-pid'), {
  ...greeting,
  count: 1_000,
})

outlives(
  'no slot leaks: several slots',
  { ...handler('says-its-pid'), slots: 8 },
  { ...greeting, count: 200 },
)

outlives('no slot leaks: a stream piped to the socket', handler('pipes-a-stream'), {
  ...greeting,
  count: 100,
})

outlives(
  'no slot leaks: a handler that removes all listeners',
  handler('answers-without-listeners'),
  {
    ...greeting,
    count: 100,
  },
)

outlives('no slot leaks: detached connections', handler('answers-detached'), {
  ...greeting,
  count: 100,
})

outlives(
  'no slot leaks: examples/slow',
  { handler: fixture('../../examples/slow/handler.js'), env: { SLOW_MS: '5' } },
  { words: 'hello\r\n', answer: /^kid \d took 5 ms\n$/, count: 100 },
)

outlives(
  'no slot leaks: behind the PROXY protocol',
  { ...handler('says-its-pid'), proxyProtocol: 'required' },
  {
    words: 'PROXY TCP4 192.0.2.1 192.0.2.2 1 2\r\nhello\r\n',
    answer: greeting.answer,
    count: 200,
  },
)

outlives(
  'no slot leaks: SCGI',
  { ...handler('speaks-scgi'), protocol: 'scgi' },
  {
    words: request('', { REQUEST_URI: '/pid' }),
    answer: /^Status: 200 OK\r\n.*\r\n\r\n\d+$/s,
    count: 200,
  },
)

const asksForUpgrade = get(
  '/',
  'Connection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n',
)

outlives(
  'no slot leaks: a rejected upgrade',
  { handler: fixture('apps/refuses-upgrades.js'), protocol: 'http' },
  { words: asksForUpgrade, answer: /^HTTP\/1\.1 400 .*\r\n\r\n$/s, count: 200 },
)

/** A client's WebSocket close frame with code 1000, masked with zeros. */
const closeFrame = '\x88\x82\0\0\0\0\x03\xe8'

if (isInstalled('ws')) {
  outlives(
    'no slot leaks: WebSockets closed by the ws package',
    { handler: fixture('apps/ws.js'), protocol: 'http' },
    {
      words: Buffer.from(asksForUpgrade + closeFrame, 'latin1'),
      answer: /^HTTP\/1\.1 101 .*\r\n\r\n\x88.{2}\xe8$/s,
      count: 200,
    },
  )
  outlives(
    'no slot leaks: WebSockets rejected by the ws package',
    { handler: fixture('apps/ws.js'), protocol: 'http' },
    {
      words: asksForUpgrade.replace('Version: 13', 'Version: 1'),
      answer: /^HTTP\/1\.1 400 .*Sec-WebSocket-Version/s,
      count: 100,
    },
  )
} else {
  void test('no slot leaks: WebSockets closed by the ws package', {
    skip: 'ws not installed',
  }, async () => {})
}
