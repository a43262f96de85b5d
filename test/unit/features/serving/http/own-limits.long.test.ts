/** Which timeouts apply when an app has set its own on its server. */

import { createServer } from 'node:http'
import { createServer as createHttp2Server } from 'node:http2'
import { test } from 'tap'
import {
  type HttpOptions,
  resolveHttpLimits,
} from '../../../../../src/features/serving/http/limits/limits.js'
import { withServerLimits } from '../../../../../src/features/serving/http/limits/server-limits.js'
import { tcpKeepAliveDelayMs } from '../../../../../src/features/serving/sockets/server-settings.js'
import { minRequestBytesPerSecond } from '../../../../../src/options/request-limits.js'

const noLimit = Number.POSITIVE_INFINITY

test("HTTP timeouts: the app's server settings apply unless an option overrides them", async (t) => {
  const rows: [set: object, given: HttpOptions, counts: object][] = [
    [
      {},
      {},
      {
        headersTimeout: 10_000,
        requestTimeout: 60_000,
        leastRate: minRequestBytesPerSecond,
        keepAliveTimeout: 5_000,
      },
    ],
    [{ requestTimeout: 90_000 }, {}, { requestTimeout: 90_000, leastRate: noLimit }],
    [{ requestTimeout: 90_000 }, { requestTimeout: 7 }, { requestTimeout: 7, leastRate: noLimit }],
    [{ requestTimeout: 90_000 }, { requestTimeout: 0 }, { requestTimeout: noLimit }],
    // Fastify sets this by default.
    [{ requestTimeout: 0 }, {}, { requestTimeout: 60_000, leastRate: minRequestBytesPerSecond }],
    [{ headersTimeout: 30_000 }, {}, { headersTimeout: 30_000 }],
    [{ headersTimeout: 30_000 }, { headersTimeout: 7 }, { headersTimeout: 7 }],
    [{ keepAliveTimeout: 72_000 }, {}, { keepAliveTimeout: 72_000 }],
    [{ keepAliveTimeout: 0 }, {}, { keepAliveTimeout: noLimit }],
    [{ keepAliveTimeout: 72_000 }, { keepAliveTimeout: 7 }, { keepAliveTimeout: 7 }],
    [{ keepAliveTimeoutBuffer: 0 }, {}, { keepAliveBufferMs: 0 }],
    [{ keepAliveTimeoutBuffer: 9_000 }, { keepAliveTimeout: 7 }, { keepAliveBufferMs: 9_000 }],
    [{ keepAliveTimeoutBuffer: undefined }, {}, { keepAliveBufferMs: 1_000 }],
  ]
  for (const [appSettings, given, expected] of rows) {
    const server = createServer()
    const limits = withServerLimits(resolveHttpLimits(given), server)
    // Programs often set these after their server listens.
    Object.assign(server, appSettings)
    t.match(limits, expected, JSON.stringify([appSettings, given]))
  }
  const { keepAliveTimeout } = withServerLimits(resolveHttpLimits(), createHttp2Server() as object)
  t.equal(keepAliveTimeout, noLimit, 'an HTTP/2 server has no keep-alive timeout')
})

test("TCP keep-alive: uses the server's keepAliveInitialDelay", async (t) => {
  t.equal(
    tcpKeepAliveDelayMs(createServer({ keepAlive: true, keepAliveInitialDelay: 60_000 })),
    60_000,
  )
})
