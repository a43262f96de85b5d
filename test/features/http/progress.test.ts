/** How long a client may take in each phase of a request, judged only by bytes and time. */

import type { IncomingMessage } from 'node:http'
import type { Socket } from 'node:net'
import { test } from 'tap'
import { httpLimits } from '../../../src/features/http/limits/limits.js'
import { Progress } from '../../../src/features/http/limits/progress.js'

const given = { headersTimeout: 10_000, requestTimeout: 60_000, keepAliveTimeout: 5_000 }
const limits = { ...httpLimits(given), leastRate: 500 }
const beat = 1_000

/** A fake client whose byte count the test controls. It is checked once per interval. */
function clientOf(kind: object = {}) {
  const socket = { bytesRead: 0, ...kind }
  const request = { complete: false, readableLength: 0 }
  const progress = new Progress(socket as Socket, limits)
  let now = 0
  return {
    socket,
    request,
    progress,
    /**
     * The seconds until the client times out, calling `each` every second; undefined if it never
     * does.
     */
    lateAfter(each = () => {}): number | undefined {
      // Use whole milliseconds, so that sums are exact.
      now ||= Math.ceil(performance.now())
      for (let seconds = 1; seconds <= 300; seconds++) {
        each()
        now += beat
        if (progress.isLate(now, beat, request as unknown as IncomingMessage)) return seconds
      }
      return undefined
    },
  }
}

test('client timeouts: each phase has its own limit', async (t) => {
  t.equal(
    clientOf().lateAfter(),
    undefined,
    'a silent client is limited by firstByteTimeout instead',
  )
  t.equal(
    clientOf({ encrypted: true }).lateAfter(),
    10,
    'after a TLS handshake, headersTimeout applies',
  )
  t.equal(clientOf({ bytesRead: 9 }).lateAfter(), 10, 'headers that arrived with the PROXY header')
  const slow = clientOf()
  t.equal(
    slow.lateAfter(() => slow.socket.bytesRead++),
    11,
    'headersTimeout starts at the check that finds the first byte',
  )
  const idle = clientOf({ bytesRead: 9 })
  idle.progress.hasCome(performance.now())
  idle.progress.awaitNext('idle', performance.now())
  t.equal(
    idle.lateAfter(),
    6,
    'an idle connection lives until the first check after keepAliveTimeout',
  )
  idle.progress.phase = 'over'
  t.equal(idle.lateAfter(), undefined)
})

test("client timeouts: a local proxy's idle connection has none, because the proxy closes it", async (t) => {
  const proxy = clientOf({ bytesRead: 9 })
  proxy.progress.isKept = true
  proxy.progress.awaitNext('idle', performance.now())
  t.equal(proxy.lateAfter(), undefined)
})

test('client timeouts: a body may take longer while bytes arrive or the app is not reading', async (t) => {
  const begun = () => {
    const client = clientOf()
    // These bytes belong to an earlier request.
    client.socket.bytesRead = 1_000_000
    client.progress.awaitNext('idle', performance.now())
    client.progress.hasCome(performance.now())
    return client
  }
  const silent = begun()
  t.equal(silent.lateAfter(), 60)
  const steady = begun()
  const send = (bytes: number) => () => {
    steady.socket.bytesRead += bytes
  }
  t.equal(steady.lateAfter(send(500)), undefined)
  t.equal(steady.lateAfter(send(250)), 120, 'half the minimum rate earns half a second per second')
  const unread = begun()
  unread.request.readableLength = 1
  t.equal(unread.lateAfter(), undefined)
  const whole = begun()
  whole.request.complete = true
  t.equal(whole.lateAfter(), undefined, 'a complete request has no client timeout')
})

test('client timeouts: time in which the kid was blocked does not count', async (t) => {
  const client = clientOf({ bytesRead: 9 })
  client.progress.forgive(30_000)
  t.equal(client.lateAfter(), 40)
})
