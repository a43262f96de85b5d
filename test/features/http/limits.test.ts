/** HTTP timeouts: they limit slow clients, but not a slow app. */

import { once } from 'node:events'
import type { IncomingMessage, ServerResponse } from 'node:http'
import { connect } from 'node:net'
import t from 'tap'
import { httpLimits, tickIntervalMs } from '../../../src/features/http/limits/limits.js'
import { parseOptions } from '../../../src/options/parse.js'
import { minRequestBytesPerSecond, requestLimits } from '../../../src/options/request-limits.js'
import { fetchBody } from '../../clients/http.js'
import { letTimePass, waitUntil, withTimeout } from '../../harness/processes.js'
import { rawGet, rawPost, serve } from './test-server.js'

/** Responds once the whole request has arrived. */
function respondWhenComplete(request: IncomingMessage, response: ServerResponse) {
  request.resume().on('end', () => response.end('done'))
}

const timedOut = /^HTTP\/1\.1 408 Request Timeout\r\nConnection: close\r\n/

t.test('headersTimeout: late headers get a 408, also on a later request', async (t) => {
  const serving = await serve(t, respondWhenComplete, { headersTimeout: 100 })
  const first = serving.ask('GET / HTTP/1.1\r\nHost:')
  const later = serving.client(rawGet())
  await later.waitFor(/done/)
  later.send('GET / ')
  t.match((await first).text, timedOut)
  t.match((await later.outcome).text.split('done')[1], timedOut)
})

t.test(
  'requestTimeout: a late body gets a 408, or is cut off if the app has already responded',
  async (t) => {
    const serving = await serve(t, respondWhenComplete, { requestTimeout: 100 })
    t.match((await serving.ask(rawPost(10, 'four'))).text, timedOut)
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
  const reading = new Promise<void>((resolve) => {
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
  const serving = await serve(t, app, limits)
  const whole = fetchBody(serving.port)
  const half = serving.client(rawPost(8, 'four'))
  await reading
  // Longer than one check interval, so that the connection is checked, but shorter than the
  // timeout.
  await letTimePass(350)
  half.send('four')
  t.equal(await whole, 'done')
  await half.waitFor(/200 OK.*done$/s)
})

t.test(
  'sendTimeout: closes a client that reads nothing, but not one that reads slowly',
  async (t) => {
    // More than the kernel's buffers hold, in one write.
    const largeBody = Buffer.alloc(32 * 1024 * 1024, 'x')
    const serving = await serve(t, (_: unknown, res: ServerResponse) => res.end(largeBody), {
      sendTimeout: 400,
    })
    const stuck = serving.client(rawGet())
    await stuck.answered
    stuck.socket.pause()
    let bytesRead = 0
    let readsAtFullSpeed = false
    const slow = connect({
      host: '127.0.0.1',
      port: serving.port,
      // Reads half a megabyte, then pauses until it is resumed.
      onread: {
        buffer: Buffer.alloc(512 * 1024),
        callback: (bytes) => {
          bytesRead += bytes
          return readsAtFullSpeed
        },
      },
    })
    t.teardown(() => slow.destroy())
    const closed = once(slow, 'close')
    slow.write(rawGet('/', 'Connection: close\r\n'))
    const resumeTimer = setInterval(() => slow.resume(), 50)
    await waitUntil(() => serving.open === 2, 'both connections to be open')
    await waitUntil(() => serving.open === 1, 'the stuck connection to be closed')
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

t.test("httpLimits: has the options' defaults, and validates its values", async (t) => {
  const unset = { keepAliveBufferMs: undefined, given: [], leastRate: minRequestBytesPerSecond }
  const defaults = { ...requestLimits, ...unset, isDefaultKeepAlive: true, drainGrace: 5_000 }
  t.strictSame(httpLimits(), defaults)
  const options = parseOptions({ handler: 'h.js', protocol: 'http' })
  for (const [name, value] of Object.entries(requestLimits)) {
    t.equal(value, options[name as keyof typeof requestLimits], name)
    const isIdle = name === 'keepAliveTimeout'
    const own = {
      given: [name],
      [name]: isIdle ? 0 : Number.POSITIVE_INFINITY,
      ...(isIdle && { drainGrace: 0, isDefaultKeepAlive: false }),
      ...(name === 'requestTimeout' && { leastRate: Number.POSITIVE_INFINITY }),
    }
    for (const off of [0, Number.POSITIVE_INFINITY]) {
      t.strictSame(httpLimits({ [name]: off }), { ...defaults, ...own })
    }
    for (const bad of [-1, Number.NaN, 2 ** 31, '5s' as unknown as number]) {
      t.throws(() => httpLimits({ [name]: bad }), {
        name: 'UsageError',
        message: `${name} must be a number of milliseconds from 1 to 2073600000, or 0 for off, not ${bad}`,
      })
    }
  }
  t.throws(() => httpLimits({ timeout: 5 } as object), { message: 'http has no option timeout' })
  t.equal(tickIntervalMs(httpLimits()), 1_000)
  t.equal(tickIntervalMs(httpLimits({ sendTimeout: 100 })), 25)
  t.equal(tickIntervalMs(httpLimits({ sendTimeout: 1 })), 10)
  const off = { headersTimeout: 0, requestTimeout: 0, sendTimeout: 0, keepAliveTimeout: 0 }
  t.equal(tickIntervalMs(httpLimits(off)), 1_000)
})
