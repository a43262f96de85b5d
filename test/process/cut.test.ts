/** Connections that end by a time limit are counted as cut, whatever is spoken on them; and keep-alive probes of the kernel. */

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

/** A client that exceeds a limit of 300 ms; then another is served. */
function cuts(title: string, options: ServerOptions, client: ClientOptions, answer: RegExp): void {
  withServer(title, { kids: 1, ...options }, async (t, served) => {
    const { text, endedAfter } = await served.ask(client)
    t.match(text, answer)
    t.ok(endedAfter > 250, `ended after ${endedAfter.toFixed()} ms`)
    // A handler whose promise is still pending has a moment to settle.
    await served.until(() => served.counters.cut === 1, 'it to be counted')
    t.match(served.seen('cut'), [{ kid: 1, count: 1 }], 'and told')
    await served.until(() => isIdle(served), 'its slot to be free')
    await served.counts(t, { accepted: 1, done: 0, cut: 1, skipped: 0, held: 0, lost: 0 })
  })
}

const limit = 300

cuts(
  'a client of plain TCP that says nothing',
  { ...handler('waits-for-words'), firstByteTimeout: limit },
  {},
  /^$/,
)
cuts('a client of HTTP that says nothing', { ...web, firstByteTimeout: limit }, {}, /^$/)
cuts(
  'a client of HTTP that does not finish the head of its request',
  { ...web, headersTimeout: limit },
  { send: get().slice(0, 9) },
  /^HTTP\/1\.1 408 /,
)
cuts(
  'a client of HTTP that does not finish its request',
  { ...httpApp('sums-bodies'), requestTimeout: limit },
  { send: post(10, 'half') },
  /^HTTP\/1\.1 408 /,
)
cuts('a client of SCGI that says nothing', { ...scgi, firstByteTimeout: limit }, {}, /^$/)
cuts(
  'a client of SCGI that does not finish its header',
  { ...scgi, headersTimeout: limit },
  { send: '24:CONT' },
  /^Status: 408 /,
)
cuts(
  'a connection that holds its slot for too long',
  { ...handler('holds'), slots: 2, connectionTimeout: limit },
  { send: 'hello' },
  /^\d+\nhello$/,
)

withServer(
  'an app that takes longer than connectionTimeout: its client gets 503, and what it says later goes nowhere',
  { ...httpApp('takes-its-time'), slots: 2, connectionTimeout: limit },
  async (t, served) => {
    t.match(await new Connection(served).ask('/slow/500'), {
      status: 503,
      headers: { connection: 'close' },
    })
    await served.until(() => served.counters.cut === 1, 'it to be counted')
    await served.logged(/^limits have ended 1 connection$/)
    t.match(await ask(served), { status: 200 })
    await served.counts(t, { kills: {}, lost: 0, deaths: 0 })
  },
)

withServer(
  'with tcpKeepAlive the kernel asks a silent client whether it is there',
  { ...handler('holds'), kids: 1, tcpKeepAlive: '40s' },
  async (t, served) => {
    await served.client().answered
    await t.test('as ss shows', { skip: without('ss') }, async (t) => {
      const args = ['-tnoH', 'src', `:${portOf(served)}`]
      const { stdout } = spawnSync(findPeer('ss') as string, args, { encoding: 'utf8' })
      t.match(stdout, /^ESTAB.*timer:\(keepalive,(39|40)/)
    })
  },
)
