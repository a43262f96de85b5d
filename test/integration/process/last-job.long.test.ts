/** Recycling lets the job of a kid with one slot finish, in every way to serve. */

import { once } from 'node:events'
import { connect } from 'node:http2'
import type { ServerAddress } from '../../../src/index.js'
import { portOf } from '../../support/clients/tcp.js'
import {
  fixture,
  foreignKidOptions,
  handlerOptions,
  type ServerOptions,
  type TestServer,
  withServer,
} from '../../support/harness/test-server.js'

const mayLog = [/^overload/]
const handler = (way: string) => ({ ...handlerOptions('last-job'), env: { WAY: way } })
const httpHead = 'POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 2\r\n\r\n'
const scgiHead = '24:CONTENT_LENGTH\x002\x00SCGI\x001\x00,'

/** The options, and what a client sends to begin its job. */
const ways: Record<string, [ServerOptions, string]> = {
  'a TCP handler': [handler('tcp'), ''],
  'a blocking handler': [{ ...handler('blocking'), blocking: 'on' }, ''],
  'an HTTP handler': [{ ...handler('http'), protocol: 'http' }, httpHead],
  'an SCGI handler': [{ ...handler('scgi'), protocol: 'scgi' }, scgiHead],
  'a program': [{ program: 'read line; echo "pid $PPID, aborted false"' }, ''],
  'a foreign kid': [foreignKidOptions('behaves', { FAULTS_LEDGER: '/dev/null' }), ''],
}

const hasDrained = ({ log }: TestServer) => log.some(({ msg }) => /leaves/.test(msg))

for (const [way, [options, head]] of Object.entries(ways)) {
  withServer(
    `maxConnections 1: ${way} finishes its job before the next one begins`,
    { ...options, kids: 1, maxConnections: 1, mayLog },
    async (t, served) => {
      const first = served.client()
      // An HTTP connection is parked until its request arrives.
      await served.until(() => served.counters.accepted === 1)
      first.send(head)
      await served.logged(/^kid 2 is up/)
      const second = served.client({ send: `${head}!\n` })
      await served.event('overload')
      t.equal(served.counters.accepted, 1, 'the second client waits')
      t.notOk(hasDrained(served), 'the job has no deadline')
      first.send('!\n')
      for (const [index, { outcome }] of [first, second].entries())
        t.match((await outcome).text, new RegExp(`${served.pid(index + 1)}(, aborted false)?\n`))
      await served.logged(/^kid 1 leaves: maxConnections/)
    },
  )
}

withServer(
  'maxConnections 1: each HTTP/2 session gets a response from a fresh kid',
  {
    app: fixture('listening/long-lived.cjs'),
    env: { PROTOCOL: 'http2' },
    kids: 1,
    slots: 1,
    maxConnections: 1,
    mayLog,
  },
  async (t, served) => {
    for (const kid of [1, 2]) {
      const session = connect(
        `http://127.0.0.1:${portOf(served.server.addresses[0] as ServerAddress)}`,
      )
      const closed = once(session, 'close')
      await once(session, 'remoteSettings')
      const [headers] = await once(session.request().resume(), 'response')
      t.equal(headers[':status'], 200)
      await closed
      await served.event('gone', (event) => event.kid === kid)
    }
  },
)

withServer(
  'maxConnections: an idle keep-alive connection does not hold up the successor',
  { ...handler('http'), protocol: 'http', kids: 1, maxConnections: 2, mayLog },
  async (t, served) => {
    const send = `${httpHead}!\n`
    const idle = served.client({ send })
    await idle.waitFor(/keep-alive.*pid/s)
    t.match((await served.exchange({ send })).text, /Connection: close/i)
    t.match(await served.client({ send }).answered, `pid ${served.pid(2)}`)
  },
)

for (const blocking of ['off', 'on'] as const) {
  withServer(
    `maxAge: kid.signal lets a handler end a permanent connection (blocking ${blocking})`,
    {
      ...handler(blocking === 'on' ? 'blockingWait' : 'wait'),
      blocking,
      kids: 1,
      maxAge: '500ms',
      mayLog,
    },
    async (t, served) => {
      t.match((await served.exchange()).text, /aborted true/)
    },
  )
}

withServer(
  'maxAge: a job outlasts the drain timeout, and its kid is reported as overdue',
  {
    ...handler('tcp'),
    kids: 1,
    maxAge: '500ms',
    stopTimeout: '1s',
    logs: [/^kid \d+ is overdue: .*connectionTimeout/],
    // The short timeout is also that of the idle kids that are recycled meanwhile.
    mayLog: [...mayLog, /^killed kid/, /^kid \d+ ended/],
  },
  async (t, served) => {
    const client = served.client()
    await served.logged(/is overdue/)
    client.send('!')
    t.match((await client.outcome).text, /aborted true/)
  },
)

withServer(
  'maxConnections 1: a kid that exits with 0 after its job is replaced, even with autoRestart off',
  {
    ...handler('exit'),
    kids: 1,
    maxConnections: 1,
    autoRestart: 'off',
    mayLog: [...mayLog, /exited during its drain/],
  },
  async (t, served) => {
    for (const kid of [1, 2, 3]) t.match((await served.exchange()).text, `pid ${served.pid(kid)}`)
  },
)
