/** `maxPerClient` and `allowFrom` in every way to serve, through kills and reloads. */

import { createPreforker } from 'preforkd'
import { type Test, test } from 'tap'
import { Visits } from '../../support/clients/visits.js'
import { shortTempDirectory } from '../../support/harness/addresses.js'
import { makeCertificate } from '../../support/harness/certificates.js'
import {
  handlerOptions,
  type ServerOptions,
  socketPath,
  withServer,
} from '../../support/harness/test-server.js'

const handler = handlerOptions('greets-and-stays')
const pool = { kids: 2, slots: 4, mayLog: [/^refused /] }
const request = 'GET / HTTP/1.1\r\nHost: a\r\n\r\n'

function withTls(t: Test): ServerOptions {
  const { cert, key } = makeCertificate(shortTempDirectory(t))
  return { ...handler, listen: '127.0.0.1:0?tls', tlsCert: cert, tlsKey: key }
}

const ways: Record<string, (t: Test) => ServerOptions> = {
  TCP: () => handler,
  TLS: withTls,
  HTTP: () => ({ ...handlerOptions('greets-over-http'), protocol: 'http' }),
  blocking: () => ({ ...handler, blocking: 'on', kids: 4, slots: 1 }),
  program: () => ({ program: 'echo hello; cat >/dev/null' }),
}

for (const [way, optionsOf] of Object.entries(ways)) {
  for (const proxyProtocol of way === 'program'
    ? ['off' as const]
    : (['off', 'required'] as const)) {
    const isProxied = proxyProtocol === 'required'
    withServer(
      `client limits: ${way}${isProxied ? ' behind a proxy' : ''} serves an allowed client up to its limit`,
      (t) => ({
        ...pool,
        ...optionsOf(t),
        proxyProtocol,
        maxPerClient: 2,
        allowFrom: '127.0.2.0/24',
      }),
      async (t, served) => {
        const visits = new Visits(t, served.server.addresses[0])
        const from = (address: string) => {
          const header = isProxied ? `PROXY TCP4 ${address} 127.0.0.1 1 2\r\n` : ''
          const send = header + (way === 'HTTP' ? request : '')
          return [isProxied ? '127.0.0.1' : address, { send, isTls: way === 'TLS' }] as const
        }
        t.equal(await visits.countServed(6, ...from('127.0.2.1')), 2)
        t.equal(await visits.isServed(...from('127.0.3.1')), false, 'a stranger is refused')
        t.equal(await visits.isServed(...from('127.0.2.2')), true, 'another client is served')
        await served.logged(/^refused \d connections?: over maxPerClient; .* 127\.0\.2\.1$/)
        await served.logged(/^refused 1 connection: not in allowFrom; .* 127\.0\.3\.1$/)

        visits.closeAll()
        await visits.waitUntilServed(...from('127.0.2.1'))
        await visits.waitUntilServed(...from('127.0.2.1'))
        t.equal(await visits.isServed(...from('127.0.2.1')), false)
        visits.closeAll()
        t.equal(served.log.filter(({ msg }) => /over maxPerClient/.test(msg)).length, 1)
      },
    )
  }
}

withServer(
  'maxPerClient: old and new kids count together, and the connections of a killed kid do not',
  { ...pool, ...handler, kids: 1, maxPerClient: 2, mayLog: [/./], unfinished: true },
  async (t, served) => {
    const visits = new Visits(t, served.server.addresses[0])
    t.equal(await visits.countServed(3), 2)
    const reloaded = served.server.reload({ maxPerClient: 3 })
    await served.until(() => served.server.status().kids[0]?.state === 'leaving')
    t.equal(await visits.countServed(3), 1)
    process.kill(served.pid(1), 'SIGKILL')
    await served.event('gone')
    t.equal(await visits.countServed(3), 2)
    visits.closeAll()
    await reloaded
  },
)

withServer(
  'maxPerClient: a proxy itself is not limited, and IPv6 counts by /64',
  { ...pool, ...handler, proxyProtocol: 'required', maxPerClient: 1 },
  async (t, served) => {
    const visits = new Visits(t, served.server.addresses[0])
    t.equal(await visits.countServed(3, '127.0.0.1', { send: 'PROXY UNKNOWN\r\n' }), 3)
    const outcomes: boolean[] = []
    for (const address of ['2001:db8::1', '2001:db8::2', '2001:db8:0:1::1'])
      outcomes.push(
        await visits.isServed('127.0.0.1', { send: `PROXY TCP6 ${address} ::1 1 2\r\n` }),
      )
    t.strictSame(outcomes, [true, false, true])
    visits.closeAll()
  },
)

for (const [allowFrom, count] of [
  ['unix', 3],
  ['127.0.0.1', 0],
] as const) {
  withServer(
    `client limits: allowFrom ${allowFrom} admits ${count} of 3 Unix clients, which have no limit`,
    (t) => ({
      ...pool,
      ...handler,
      kids: 1,
      listen: `unix:${socketPath(t)}`,
      maxPerClient: 1,
      allowFrom,
    }),
    async (t, served) => {
      const visits = new Visits(t, served.server.addresses[0])
      t.equal(await visits.countServed(3), count)
      visits.closeAll()
    },
  )
}

test('client limits: they are rejected where preforkd cannot enforce them', async (t) => {
  for (const target of [{ app: handler.handler as string }, { kid: 'true' }, { server: 'true' }])
    for (const limit of [{ maxPerClient: 1 }, { allowFrom: 'loopback' }])
      t.throws(() => createPreforker({ ...target, ...limit }), /can enforce it only for handler/)
  for (const limit of [
    { maxPerClient: 0 },
    { maxPerClient: 1_001 },
    { allowFrom: [] },
    { allowFrom: 'a' },
  ])
    t.throws(() => createPreforker({ ...handler, ...limit }), { name: 'UsageError' })
})
