/** Connections that time out are counted as cut in every protocol. Also covers TCP keep-alive. */

import { spawnSync } from 'node:child_process'
import { Connection, sendRequest } from '../../support/clients/http.js'
import { rawGet, rawPost } from '../../support/clients/raw-http.js'
import { type ClientOptions, portOf } from '../../support/clients/tcp.js'
import { findProgram, skipIfMissing } from '../../support/harness/peers.js'
import { waitUntil } from '../../support/harness/processes.js'
import { httpApp, isIdle } from '../../support/harness/server-helpers.js'
import {
  handlerOptions,
  type ServerOptions,
  withServer,
} from '../../support/harness/test-server.js'

const httpOptions = httpApp('says-what-it-serves')
const scgiOptions = { ...handlerOptions('speaks-scgi'), protocol: 'scgi' } as const

/** Tests a client that exceeds a 300 ms timeout, and that its slot is freed. */
function testCut(
  title: string,
  options: ServerOptions,
  client: ClientOptions,
  expectedResponse: RegExp,
): void {
  withServer(title, { kids: 1, ...options }, async (t, served) => {
    const { text, endedAfter } = await served.exchange(client)
    t.match(text, expectedResponse)
    t.ok(endedAfter > 250, `ended after ${endedAfter.toFixed()} ms`)
    // A handler with a pending promise gets a moment to settle.
    await served.until(() => served.counters.cut === 1, 'the cut to be counted')
    t.match(served.seen('cut'), [{ kid: 1, count: 1 }], 'the cut event is emitted')
    await served.until(() => isIdle(served), 'the slot to be free')
    await served.assertCounters(t, { accepted: 1, done: 0, cut: 1, skipped: 0, held: 0, lost: 0 })
  })
}

const timeoutMs = 300

testCut(
  'firstByteTimeout: cuts a silent TCP client',
  { ...handlerOptions('waits-for-words'), firstByteTimeout: timeoutMs },
  {},
  /^$/,
)
testCut(
  'firstByteTimeout: cuts a silent HTTP client',
  { ...httpOptions, firstByteTimeout: timeoutMs },
  {},
  /^$/,
)
testCut(
  'headersTimeout: cuts an HTTP client with incomplete headers',
  { ...httpOptions, headersTimeout: timeoutMs },
  { send: rawGet().slice(0, 9) },
  /^HTTP\/1\.1 408 /,
)
testCut(
  'requestTimeout: cuts an HTTP client with an incomplete body',
  { ...httpApp('sums-bodies'), requestTimeout: timeoutMs },
  { send: rawPost(10, 'half') },
  /^HTTP\/1\.1 408 /,
)
testCut(
  'firstByteTimeout: cuts a silent SCGI client',
  { ...scgiOptions, firstByteTimeout: timeoutMs },
  {},
  /^$/,
)
testCut(
  'headersTimeout: cuts an SCGI client with an incomplete header',
  { ...scgiOptions, headersTimeout: timeoutMs },
  { send: '24:CONT' },
  /^Status: 408 /,
)
testCut(
  'connectionTimeout: cuts a connection that holds its slot too long',
  { ...handlerOptions('holds'), slots: 2, connectionTimeout: timeoutMs },
  { send: 'hello' },
  /^\d+\nhello$/,
)

withServer(
  "connectionTimeout: a slow app's client gets a 503, and the late response is discarded",
  { ...httpApp('takes-its-time'), slots: 2, connectionTimeout: timeoutMs },
  async (t, served) => {
    t.match(await new Connection(served).request('/slow/500'), {
      status: 503,
      headers: { connection: 'close' },
    })
    await served.until(() => served.counters.cut === 1, 'the cut to be counted')
    await served.logged(/^closed 1 connection for exceeding /)
    t.match(await sendRequest(served), { status: 200 })
    await served.assertCounters(t, { kills: {}, lost: 0, deaths: 0 })
  },
)

const keepAliveKinds: Record<string, ServerOptions> = {
  'a handler': handlerOptions('holds'),
  'a blocking handler': { ...handlerOptions('blocks-as-told'), blocking: 'on' },
  'a program': { program: 'cat' },
}

for (const [kind, options] of Object.entries(keepAliveKinds)) {
  withServer(
    `tcpKeepAlive: enables keep-alive probes on the connections of ${kind}`,
    { ...options, kids: 1, tcpKeepAlive: '40s' },
    async (t, served) => {
      const client = served.client(kind === 'a handler' ? {} : { send: 'lines\nhello\n' })
      await client.answered
      await t.test(
        'tcpKeepAlive: the ss tool shows the keep-alive timer of an accepted connection',
        { skip: skipIfMissing('ss') },
        async (t) => {
          const args = ['-tnoH', 'src', `:${portOf(served)}`]
          const list = () =>
            spawnSync(findProgram('ss') as string, args, { encoding: 'utf8' }).stdout
          // Until the response is acknowledged, ss shows the retransmission timer.
          await waitUntil(() => list().includes('keepalive'), 'the keep-alive timer')
          t.match(list(), /^ESTAB.*timer:\(keepalive,(3\d|40)/)
        },
      )
      await client.drop()
    },
  )
}
