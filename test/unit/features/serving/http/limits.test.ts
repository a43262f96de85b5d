/** HTTP timeouts: they limit slow clients, but not a slow app. */

import { once } from 'node:events'
import type { IncomingMessage, ServerResponse } from 'node:http'
import { connect } from 'node:net'
import t from 'tap'
import {
  resolveHttpLimits,
  tickIntervalMs,
} from '../../../../../src/features/serving/http/limits/limits.js'
import { parseOptions } from '../../../../../src/options/parse.js'
import {
  minRequestBytesPerSecond,
  requestLimits,
} from '../../../../../src/options/request-limits.js'
import { fetchBody } from '../../../../support/clients/http.js'
import { rawGet, rawPost } from '../../../../support/clients/raw-http.js'
import { letTimePass, waitUntil, withTimeout } from '../../../../support/harness/processes.js'
import { serve } from './test-server.js'

/** Responds once the whole request has arrived. */
function respondWhenComplete(request: IncomingMessage, response: ServerResponse) {
  request.resume().on('end', () => response.end('done'))
}

const timedOut = /^HTTP\/1\.1 408 Request Timeout\r\nConnection: close\r\n/

t.test('headersTimeout: late headers get a 408, also on a later request', async (t) => {
  const testServer = await serve(t, respondWhenComplete, { headersTimeout: 100 })
  const first = testServer.ask('GET / HTTP/1.1\r\nHost:')
  const laterClient = testServer.client(rawGet())
  await laterClient.waitFor(/done/)
  laterClient.send('GET / ')
  t.match((await first).text, timedOut)
  t.match((await laterClient.outcome).text.split('done')[1], timedOut)
})

t.test(
  'requestTimeout: a late body gets a 408, or is cut off if the app has already responded',
  async (t) => {
    const testServer = await serve(t, respondWhenComplete, { requestTimeout: 100 })
    t.match((await testServer.ask(rawPost(10, 'four'))).text, timedOut)
    const earlyResponder = await serve(t, (_: unknown, res: ServerResponse) => res.end('hasty'), {
      requestTimeout: 100,
    })
    const { result, text } = await earlyResponder.ask(rawPost(10, 'four'))
    t.equal(result, 'ok')
    t.match(text, /^HTTP\/1\.1 200 .*hasty$/s)
  },
)

t.test('HTTP timeouts: a slow app is not mistaken for a slow client', async (t) => {
  let onReading = () => {}
  const readingStarted = new Promise<void>((resolve) => {
    onReading = resolve
  })
  const app = (request: IncomingMessage, response: ServerResponse) => {
    // The app reads nothing at first, then everything.
    setTimeout(() => {
      respondWhenComplete(request, response)
      onReading()
    }, 1_600)
  }
  const limits = { headersTimeout: 1_000, requestTimeout: 1_000, sendTimeout: 1_000 }
  const testServer = await serve(t, app, limits)
  const wholeBody = fetchBody(testServer.port)
  const partialBodyClient = testServer.client(rawPost(8, 'four'))
  await readingStarted
  // Longer than one check interval, so that the connection is checked, but shorter than the
  // timeout.
  await letTimePass(350)
  partialBodyClient.send('four')
  t.equal(await wholeBody, 'done')
  await partialBodyClient.waitFor(/200 OK.*done$/s)
})

t.test(
  'sendTimeout: closes a client that reads nothing, but not one that reads slowly',
  async (t) => {
    // More than the kernel's buffers hold, in one write.
    const largeBody = Buffer.alloc(32 * 1024 * 1024, 'x')
    const testServer = await serve(t, (_: unknown, res: ServerResponse) => res.end(largeBody), {
      sendTimeout: 400,
    })
    const stuckClient = testServer.client(rawGet())
    await stuckClient.answered
    stuckClient.socket.pause()
    let bytesRead = 0
    let readsAtFullSpeed = false
    const slowSocket = connect({
      host: '127.0.0.1',
      port: testServer.port,
      // Reads half a megabyte, then pauses until it is resumed.
      onread: {
        buffer: Buffer.alloc(512 * 1024),
        callback: (bytes) => {
          bytesRead += bytes
          return readsAtFullSpeed
        },
      },
    })
    t.teardown(() => slowSocket.destroy())
    const closed = once(slowSocket, 'close')
    slowSocket.write(rawGet('/', 'Connection: close\r\n'))
    const resumeTimer = setInterval(() => slowSocket.resume(), 50)
    await waitUntil(() => testServer.open === 2, 'both connections to be open')
    await waitUntil(() => testServer.open === 1, 'the stuck connection to be closed')
    t.ok(
      bytesRead < largeBody.length / 2,
      `the slow client has read only ${bytesRead} bytes so far`,
    )
    readsAtFullSpeed = true
    await withTimeout(closed, 'the slow client to finish')
    clearInterval(resumeTimer)
    t.ok(bytesRead > largeBody.length, 'the slow client receives everything')
  },
)

t.test("resolveHttpLimits: has the options' defaults, and validates its values", async (t) => {
  const unsetLimits = {
    keepAliveBufferMs: undefined,
    overrides: [],
    leastRate: minRequestBytesPerSecond,
  }
  const defaults = { ...requestLimits, ...unsetLimits, isDefaultKeepAlive: true, drainGrace: 5_000 }
  t.strictSame(resolveHttpLimits(), defaults)
  const options = parseOptions({ handler: 'h.js', protocol: 'http' })
  for (const [name, value] of Object.entries(requestLimits)) {
    t.equal(value, options[name as keyof typeof requestLimits], name)
    const isIdle = name === 'keepAliveTimeout'
    const overrides = {
      overrides: [name],
      [name]: isIdle ? 0 : Number.POSITIVE_INFINITY,
      ...(isIdle && { drainGrace: 0, isDefaultKeepAlive: false }),
      ...(name === 'requestTimeout' && { leastRate: Number.POSITIVE_INFINITY }),
    }
    for (const offValue of [0, Number.POSITIVE_INFINITY]) {
      t.strictSame(resolveHttpLimits({ [name]: offValue }), { ...defaults, ...overrides })
    }
    for (const invalidValue of [-1, Number.NaN, 2 ** 31, '5s' as unknown as number]) {
      t.throws(() => resolveHttpLimits({ [name]: invalidValue }), {
        name: 'UsageError',
        message: `${name} must be a number of milliseconds from 1 to 2073600000, or 0 for off, not ${invalidValue}`,
      })
    }
  }
  t.throws(() => resolveHttpLimits({ timeout: 5 } as object), {
    message: 'http has no option timeout',
  })
  t.equal(tickIntervalMs(resolveHttpLimits()), 1_000)
  t.equal(tickIntervalMs(resolveHttpLimits({ sendTimeout: 100 })), 25)
  t.equal(tickIntervalMs(resolveHttpLimits({ sendTimeout: 1 })), 10)
  const disabledTimeouts = {
    headersTimeout: 0,
    requestTimeout: 0,
    sendTimeout: 0,
    keepAliveTimeout: 0,
  }
  t.equal(tickIntervalMs(resolveHttpLimits(disabledTimeouts)), 1_000)
})
