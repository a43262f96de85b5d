/** How long a client may take in each phase of a request, judged only by bytes and time. */

import type { IncomingMessage } from 'node:http'
import type { Socket } from 'node:net'
import { test } from 'tap'
import { ClientProgress } from '../../../../../src/features/serving/http/limits/client-progress.js'
import { resolveHttpLimits } from '../../../../../src/features/serving/http/limits/limits.js'

const timeouts = { headersTimeout: 10_000, requestTimeout: 60_000, keepAliveTimeout: 5_000 }
const limits = { ...resolveHttpLimits(timeouts), leastRate: 500 }
const checkIntervalMs = 1_000

/** A fake client whose byte count the test controls. It is checked once per interval. */
function createClient(kind: object = {}) {
  const socket = { bytesRead: 0, ...kind }
  const request = { complete: false, readableLength: 0 }
  const progress = new ClientProgress(socket as Socket, limits)
  let now = 0
  return {
    socket,
    request,
    progress,
    /**
     * The seconds until the client times out, calling `each` every second; undefined if it never
     * does.
     */
    secondsUntilTimeout(each = () => {}): number | undefined {
      // Use whole milliseconds, so that sums are exact.
      now ||= Math.ceil(performance.now())
      for (let seconds = 1; seconds <= 300; seconds++) {
        each()
        now += checkIntervalMs
        if (progress.hasTimedOut(now, checkIntervalMs, request as unknown as IncomingMessage))
          return seconds
      }
      return undefined
    },
  }
}

test('client timeouts: each phase has its own limit', async (t) => {
  t.equal(
    createClient().secondsUntilTimeout(),
    undefined,
    'a silent client is limited by firstByteTimeout instead',
  )
  t.equal(
    createClient({ encrypted: true }).secondsUntilTimeout(),
    10,
    'after a TLS handshake, headersTimeout applies',
  )
  t.equal(
    createClient({ bytesRead: 9 }).secondsUntilTimeout(),
    10,
    'headers that arrived with the PROXY header',
  )
  const slowClient = createClient()
  t.equal(
    slowClient.secondsUntilTimeout(() => slowClient.socket.bytesRead++),
    11,
    'headersTimeout starts at the check that finds the first byte',
  )
  const idleClient = createClient({ bytesRead: 9 })
  idleClient.progress.markRequestReceived(performance.now())
  idleClient.progress.waitForNextRequest('idle', performance.now())
  t.equal(
    idleClient.secondsUntilTimeout(),
    6,
    'an idle connection lives until the first check after keepAliveTimeout',
  )
  idleClient.progress.phase = 'over'
  t.equal(idleClient.secondsUntilTimeout(), undefined)
})

test("client timeouts: a local proxy's idle connection has none, because the proxy closes it", async (t) => {
  const proxy = createClient({ bytesRead: 9 })
  proxy.progress.hasProxyKeepAlive = true
  proxy.progress.waitForNextRequest('idle', performance.now())
  t.equal(proxy.secondsUntilTimeout(), undefined)
})

test('client timeouts: a body may take longer while bytes arrive or the app is not reading', async (t) => {
  const clientInBody = () => {
    const client = createClient()
    // These bytes belong to an earlier request.
    client.socket.bytesRead = 1_000_000
    client.progress.waitForNextRequest('idle', performance.now())
    client.progress.markRequestReceived(performance.now())
    return client
  }
  const silentClient = clientInBody()
  t.equal(silentClient.secondsUntilTimeout(), 60)
  const steadyClient = clientInBody()
  const makeSender = (bytes: number) => () => {
    steadyClient.socket.bytesRead += bytes
  }
  t.equal(steadyClient.secondsUntilTimeout(makeSender(500)), undefined)
  t.equal(
    steadyClient.secondsUntilTimeout(makeSender(250)),
    120,
    'half the minimum rate earns half a second per second',
  )
  const unreadBodyClient = clientInBody()
  unreadBodyClient.request.readableLength = 1
  t.equal(unreadBodyClient.secondsUntilTimeout(), undefined)
  const wholeBodyClient = clientInBody()
  wholeBodyClient.request.complete = true
  t.equal(
    wholeBodyClient.secondsUntilTimeout(),
    undefined,
    'a complete request has no client timeout',
  )
})

test('client timeouts: time in which the kid was blocked does not count', async (t) => {
  const client = createClient({ bytesRead: 9 })
  client.progress.extendTimeouts(30_000)
  t.equal(client.secondsUntilTimeout(), 40)
})
