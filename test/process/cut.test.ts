/** Connections that time out are counted as cut in every protocol. Also covers TCP keep-alive. */

import { spawnSync } from 'node:child_process'
import { ask, Connection } from '../clients/http.js'
import type { ClientOptions } from '../clients/tcp.js'
import { portOf } from '../clients/tcp.js'
import { get, post } from '../features/http/serving.js'
import { handler, type ServerOptions, withServer } from '../harness/served.js'
import { findPeer, without } from './peers.js'
import { httpApp, isIdle } from './usual.js'

const web = httpApp('says-what-it-serves')
const scgi = { ...handler('speaks-scgi'), protocol: 'scgi' } as const

/** Tests a client that exceeds a 300 ms timeout, and that its slot is freed. */
function cuts(title: string, options: ServerOptions, client: ClientOptions, answer: RegExp): void {
  withServer(title, { kids: 1, ...options }, async (t, served) => {
    const { text, endedAfter } = await served.ask(client)
    t.match(text, answer)
    t.ok(endedAfter > 250, `ended after ${endedAfter.toFixed()} ms`)
    // A handler with a pending promise gets a moment to settle.
    await served.until(() => served.counters.cut === 1, 'the cut to be counted')
    t.match(served.seen('cut'), [{ kid: 1, count: 1 }], 'the cut event is emitted')
    await served.until(() => isIdle(served), 'the slot to be free')
    await served.counts(t, { accepted: 1, done: 0, cut: 1, skipped: 0, held: 0, lost: 0 })
  })
}

const limit = 300

cuts(
  'firstByteTimeout: cuts a silent TCP client',
  { ...handler('waits-for-words'), firstByteTimeout: limit },
  {},
  /^$/,
)
cuts('firstByteTimeout: cuts a silent HTTP client', { ...web, firstByteTimeout: limit }, {}, /^$/)
cuts(
  'headersTimeout: cuts an HTTP client with incomplete headers',
  { ...web, headersTimeout: limit },
  { send: get().slice(0, 9) },
  /^HTTP\/1\.1 408 /,
)
cuts(
  'requestTimeout: cuts an HTTP client with an incomplete body',
  { ...httpApp('sums-bodies'), requestTimeout: limit },
  { send: post(10, 'half') },
  /^HTTP\/1\.1 408 /,
)
cuts('firstByteTimeout: cuts a silent SCGI client', { ...scgi, firstByteTimeout: limit }, {}, /^$/)
cuts(
  'headersTimeout: cuts an SCGI client with an incomplete header',
  { ...scgi, headersTimeout: limit },
  { send: '24:CONT' },
  /^Status: 408 /,
)
cuts(
  'connectionTimeout: cuts a connection that holds its slot too long',
  { ...handler('holds'), slots: 2, connectionTimeout: limit },
  { send: 'hello' },
  /^\d+\nhello$/,
)

withServer(
  "connectionTimeout: a slow app's client gets a 503, and the late response is discarded",
  { ...httpApp('takes-its-time'), slots: 2, connectionTimeout: limit },
  async (t, served) => {
    t.match(await new Connection(served).ask('/slow/500'), {
      status: 503,
      headers: { connection: 'close' },
    })
    await served.until(() => served.counters.cut === 1, 'the cut to be counted')
    await served.logged(/^limits have ended 1 connection$/)
    t.match(await ask(served), { status: 200 })
    await served.counts(t, { kills: {}, lost: 0, deaths: 0 })
  },
)

withServer(
  'tcpKeepAlive: enables keep-alive probes on accepted connections',
  { ...handler('holds'), kids: 1, tcpKeepAlive: '40s' },
  async (t, served) => {
    await served.client().answered
    await t.test('ss shows the keep-alive timer', { skip: without('ss') }, async (t) => {
      const args = ['-tnoH', 'src', `:${portOf(served)}`]
      const { stdout } = spawnSync(findPeer('ss') as string, args, { encoding: 'utf8' })
      t.match(stdout, /^ESTAB.*timer:\(keepalive,(39|40)/)
    })
  },
)
