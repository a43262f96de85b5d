/** Which timeouts apply when an app has set its own on its server. */

import { createServer } from 'node:http'
import { createServer as createHttp2Server } from 'node:http2'
import { test } from 'tap'
import { tcpKeepAliveOf } from '../../../src/features/handlers/sockets/server-settings.js'
import { type HttpOptions, httpLimits } from '../../../src/features/http/limits/limits.js'
import { ownLimits } from '../../../src/features/http/limits/own-limits.js'
import { leastRate } from '../../../src/options/request-limits.js'

const never = Number.POSITIVE_INFINITY

test("HTTP timeouts: the app's server settings apply unless an option overrides them", async (t) => {
  const rows: [set: object, given: HttpOptions, counts: object][] = [
    [
      {},
      {},
      { headersTimeout: 10_000, requestTimeout: 60_000, leastRate, keepAliveTimeout: 5_000 },
    ],
    [{ requestTimeout: 90_000 }, {}, { requestTimeout: 90_000, leastRate: never }],
    [{ requestTimeout: 90_000 }, { requestTimeout: 7 }, { requestTimeout: 7, leastRate: never }],
    [{ requestTimeout: 90_000 }, { requestTimeout: 0 }, { requestTimeout: never }],
    // Fastify sets this by default.
    [{ requestTimeout: 0 }, {}, { requestTimeout: 60_000, leastRate }],
    [{ headersTimeout: 30_000 }, {}, { headersTimeout: 30_000 }],
    [{ headersTimeout: 30_000 }, { headersTimeout: 7 }, { headersTimeout: 7 }],
    [{ keepAliveTimeout: 72_000 }, {}, { keepAliveTimeout: 72_000 }],
    [{ keepAliveTimeout: 0 }, {}, { keepAliveTimeout: never }],
    [{ keepAliveTimeout: 72_000 }, { keepAliveTimeout: 7 }, { keepAliveTimeout: 7 }],
    [{ keepAliveTimeoutBuffer: 0 }, {}, { keepAliveBuffer: 0 }],
    [{ keepAliveTimeoutBuffer: 9_000 }, { keepAliveTimeout: 7 }, { keepAliveBuffer: 9_000 }],
    [{ keepAliveTimeoutBuffer: undefined }, {}, { keepAliveBuffer: 1_000 }],
  ]
  for (const [set, given, counts] of rows) {
    const server = createServer()
    const limits = ownLimits(httpLimits(given), server)
    // Programs often set these after their server listens.
    Object.assign(server, set)
    t.match(limits, counts, JSON.stringify([set, given]))
  }
  const { keepAliveTimeout } = ownLimits(httpLimits(), createHttp2Server() as object)
  t.equal(keepAliveTimeout, never, 'an HTTP/2 server has no keep-alive timeout')
})

test("TCP keep-alive: uses the server's keepAliveInitialDelay", async (t) => {
  t.equal(tcpKeepAliveOf(createServer({ keepAlive: true, keepAliveInitialDelay: 60_000 })), 60_000)
})
