/** Clients that say something and go, in every way there is: all are served, and no kid stays busy with one that is gone. */

import { test } from 'tap'
import { get } from '../features/http/serving.js'
import { request } from '../features/scgi/requests.js'
import { fairNow } from '../harness/fair-time.js'
import { within } from '../harness/processes.js'
import { fixture, handler, type ServerOptions, withServer } from '../harness/served.js'
import { type Invitation, receive } from './guests.js'
import { isInstalled } from './peers.js'
import { isIdle } from './usual.js'

/** In milliseconds, after the last client was served, and for a graceful stop when all have gone; a busy machine needs four times as long as an idle one. */
const soon = 4_000

/** A server that has had so many guests is soon at rest, also while some of them stay, and stops soon when they have gone. */
function outlives(title: string, options: ServerOptions, invitation: Invitation): void {
  // Who has ended its side and then waits in a queue, as some guests do, would pass for gone.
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

outlives("a handler that only answers, as README's does", handler('says-its-pid'), {
  ...greeting,
  count: 1_000,
})

outlives(
  'with several slots',
  { ...handler('says-its-pid'), slots: 8 },
  { ...greeting, count: 200 },
)

outlives('a stream that is piped to the socket', handler('pipes-a-stream'), {
  ...greeting,
  count: 100,
})

outlives('a handler that takes all listeners away', handler('answers-without-listeners'), {
  ...greeting,
  count: 100,
})

outlives('connections that were detached', handler('answers-detached'), { ...greeting, count: 100 })

outlives(
  'examples/slow',
  { handler: fixture('../../examples/slow/handler.js'), env: { SLOW_MS: '5' } },
  { words: 'hello\r\n', answer: /^kid \d took 5 ms\n$/, count: 100 },
)

outlives(
  'behind a proxy that says whose connection it is',
  { ...handler('says-its-pid'), proxyProtocol: 'required' },
  {
    words: 'PROXY TCP4 192.0.2.1 192.0.2.2 1 2\r\nhello\r\n',
    answer: greeting.answer,
    count: 200,
  },
)

outlives(
  'SCGI',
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
  'an upgrade that a handler refuses',
  { handler: fixture('apps/refuses-upgrades.js'), protocol: 'http' },
  { words: asksForUpgrade, answer: /^HTTP\/1\.1 400 .*\r\n\r\n$/s, count: 200 },
)

/** Closes with 1000, as a client does: masked, here with zeros. */
const closeFrame = '\x88\x82\0\0\0\0\x03\xe8'

if (isInstalled('ws')) {
  outlives(
    'WebSockets that the package ws has ended',
    { handler: fixture('apps/ws.js'), protocol: 'http' },
    {
      words: Buffer.from(asksForUpgrade + closeFrame, 'latin1'),
      answer: /^HTTP\/1\.1 101 .*\r\n\r\n\x88.{2}\xe8$/s,
      count: 200,
    },
  )
  outlives(
    'WebSockets that the package ws refuses',
    { handler: fixture('apps/ws.js'), protocol: 'http' },
    {
      words: asksForUpgrade.replace('Version: 13', 'Version: 1'),
      answer: /^HTTP\/1\.1 400 .*Sec-WebSocket-Version/s,
      count: 100,
    },
  )
} else {
  void test('WebSockets that the package ws has ended', {
    skip: 'ws not installed',
  }, async () => {})
}
