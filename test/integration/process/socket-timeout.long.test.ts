/** `socketTimeout` closes the connections on which nothing moves, and no others. */

import { setTimeout } from 'node:timers/promises'
import { Client, resolveEndpoint } from '../../support/clients/tcp.js'
import { shortTempDirectory } from '../../support/harness/addresses.js'
import { makeCertificate } from '../../support/harness/certificates.js'
import { skipIfMissing } from '../../support/harness/peers.js'
import { isIdle, withServerUnless } from '../../support/harness/server-helpers.js'
import {
  handlerOptions,
  type ServerOptions,
  socketPath,
  type TestServer,
  withServer,
} from '../../support/harness/test-server.js'

const socketTimeout = 600
const ordinary: ServerOptions = { ...handlerOptions('stalls'), kids: 1, socketTimeout }
const blocking: ServerOptions = {
  ...ordinary,
  ...handlerOptions('stalls-blocking'),
  blocking: 'on',
}

/** Sends ten bytes over more than twice the timeout. Returns what the handler answers. */
async function trickle(served: TestServer, way: string, endsInput = false): Promise<string> {
  const client = served.client({ send: `${way}\n` })
  await client.answered
  for (let i = 0; i < 10; i++) client.socket.write(await setTimeout(socketTimeout / 4, 'x'))
  if (endsInput) client.socket.end()
  return (await client.outcome).text
}

for (const [name, options, ways] of [
  ['an ordinary handler', ordinary, ['', 'lines\n', 'iterator\n']],
  ['a blocking handler', blocking, ['', 'lines\n', 'polls\n']],
] as const) {
  withServer(`socketTimeout: frees the only slot of ${name}`, options, async (t, served) => {
    // All but the first wait in the backlog, which must not count.
    const outcomes = await Promise.all(ways.map((send) => served.exchange({ send })))
    const endTimes = outcomes.map(({ endedAt }) => endedAt).sort((one, other) => one - other)
    t.strictSame(
      outcomes.map(({ result }) => result),
      ['closed', 'ok', 'ok'],
    )
    for (const [i, endedAt] of endTimes.slice(1).entries())
      t.ok(endedAt - (endTimes[i] as number) > socketTimeout * 0.75, 'each gets the whole timeout')

    const stalledReader = served.client({ send: 'flood\n' })
    stalledReader.socket.pause()
    await served.until(() => served.counters.cut === 4, 'a client that reads nothing to be cut')
    await served.until(() => isIdle(served), 'the slot to be free')

    t.equal(await trickle(served, 'record'), 'ready\ncomplete', 'slow input is no stall')
    await served.assertCounters(t, { accepted: 5, cut: 4, done: 1, spawns: 1, deaths: 0 })
  })

  withServer(
    `socketTimeout: closes a silent Unix socket of ${name}`,
    (t) => ({ ...options, listen: `unix:${socketPath(t)}` }),
    async (t, served) => {
      const { text, endedAfter } = await served.exchange({ send: 'lines\n' })
      t.equal(text, 'ready\n')
      t.ok(endedAfter >= socketTimeout, `ended after ${endedAfter.toFixed()} ms`)
      await served.assertCounters(t, { cut: 1, deaths: 0 })
    },
  )
}

withServer(
  'socketTimeout: a handler that still works keeps its slot',
  ordinary,
  async (t, served) => {
    const outcomes = await Promise.all([1, 2].map(() => served.exchange({ send: 'job\n' })))
    t.strictSame(
      outcomes.map(({ text }) => text),
      ['ready\n1', 'ready\n1'],
    )
    await served.until(() => isIdle(served), 'the slot to be free')
    await served.assertCounters(t, { cut: 2, deaths: 0 })
  },
)

withServer(
  'socketTimeout: spares slow output, a detached connection and the stdin of a child',
  { ...ordinary, slots: 3 },
  async (t, served) => {
    const detached = served.client({ send: 'detached\n' })
    const ticks = served.exchange({ send: 'ticks\n' })
    t.equal(await trickle(served, 'child', true), 'ready\nread')
    t.equal((await ticks).text, 'ready\n..........')
    detached.socket.write('x')
    t.equal((await detached.outcome).text, 'ready\nstill open')
    await served.assertCounters(t, { accepted: 3, cut: 0 })
  },
)

withServerUnless(
  skipIfMissing('openssl'),
  'socketTimeout: follows a connection through its TLS handshake',
  (t) => {
    const { cert, key } = makeCertificate(shortTempDirectory(t))
    return { ...ordinary, slots: 3, listen: '127.0.0.1:0?tls', tlsCert: cert, tlsKey: key }
  },
  async (t, served) => {
    const endpoint = { ...resolveEndpoint(served), secure: true }
    const outcomes = await Promise.all([
      served.exchange(),
      new Client(endpoint, { send: 'lines\n' }).outcome,
      new Client(endpoint, { send: 'ticks\n' }).outcome,
    ])
    t.strictSame(
      outcomes.map(({ text }) => text),
      ['', 'ready\n', 'ready\n..........'],
    )
    await served.assertCounters(t, { cut: 2, done: 1, deaths: 0 })
  },
)
