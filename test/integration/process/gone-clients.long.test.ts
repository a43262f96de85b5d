/**
 * Clients that disconnect: running handlers are notified, and waiting connections are skipped and
 * counted.
 */

import { once } from 'node:events'
import { fetchBody } from '../../support/clients/http.js'
import { rawGet, rawUpgrade } from '../../support/clients/raw-http.js'
import type { Client } from '../../support/clients/tcp.js'
import { letTimePass, withTimeout } from '../../support/harness/processes.js'
import { httpApp, isIdle } from '../../support/harness/server-helpers.js'
import { handlerOptions, type TestServer, withServer } from '../../support/harness/test-server.js'
import { useRealTimeScale } from '../../support/harness/time-scale.js'

useRealTimeScale()

function reset(client: Client): Promise<unknown> {
  client.socket.resetAndDestroy()
  return client.outcome
}

for (const reads of ['no', 'yes']) {
  withServer(
    `kid.gone: aborts on a reset but not a half-close, for a handler that ${reads === 'yes' ? 'reads' : 'does not read'}`,
    { ...handlerOptions('stops-for-nobody'), kids: 1, env: { READS: reads } },
    async (t, served) => {
      const stopRecords = () => served.log.filter(({ msg }) => msg === 'stopped: client gone true')
      const client = served.client({ send: 'hello' })
      await client.waitFor(/at work/)
      // The handler's promise is pending, so a half-close only means that the request is complete.
      client.socket.end()
      await letTimePass(2_200)
      t.strictSame(stopRecords(), [])
      await reset(client)
      await withTimeout(served.logged(/^stopped: client gone true$/), 'the handler to stop')
      await served.until(() => served.counters.done === 1)
      t.ok(isIdle(served))
    },
  )
}

const drop = (client: Client) => client.drop()
const app = httpApp('stops-for-nobody')
for (const [whom, options, clientOptions, disconnect] of [
  [
    'a handler that keeps working after it has returned',
    handlerOptions('works-in-the-background'),
    {},
    reset,
  ],
  ['an app whose client resets during the request', app, { send: rawGet() }, reset],
  ['an app whose client closes during the request', app, { send: rawGet() }, drop],
] as const) {
  withServer(`kid.gone: aborts for ${whom}`, { ...options, kids: 1 }, async (t, served) => {
    const client = served.client(clientOptions)
    await client.waitFor(/at work/)
    await disconnect(client)
    await served.logged(/^stopped: client gone$/)
    await served.until(() => served.counters.done === 1)
    t.ok(isIdle(served))
  })
}

/** A client that half-closes this long after its request has given up. */
const giveUpAfterMs = 1_200

/** A client that sends a request and gives up after a while. */
async function impatientClient(testServer: TestServer, send: string): Promise<Client> {
  const client = testServer.client({ send })
  await client.connected
  await letTimePass(giveUpAfterMs)
  await once(client.socket.end(), 'finish')
  return client
}

/** A request that lasts until its client sends one more byte. */
const slowRequest = rawGet('/slow', 'Content-Length: 1\r\n')

withServer(
  'skipGone: HTTP clients that reset or gave up in the backlog are skipped, and the rest are served',
  { ...httpApp('says-what-it-serves'), mayLog: [/^overload /] },
  async (t, served) => {
    const slowClient = served.client({ send: slowRequest })
    await served.logged(/^serves \/slow$/)
    const resettingClient = served.client({ send: rawGet('/reset') })
    await resettingClient.connected
    await reset(resettingClient)
    const halfClosedExchange = served.exchange({ send: rawGet('/ended'), halfClose: true })
    const givesUp = await impatientClient(served, rawGet('/given-up'))
    const waitingRequest = fetchBody(served, '/waits')
    slowClient.send('y')
    await slowClient.waitFor(/slow$/)
    t.match((await halfClosedExchange).text, /quick$/)
    t.match(await waitingRequest, /quick$/)
    t.equal((await givesUp.outcome).text, '', 'the connection is closed without a response')
    await served.until(() => served.counters.skipped === 2)
    t.equal(
      served.seen('skip').reduce((sum, { count }) => sum + count, 0),
      2,
      'skip events are emitted',
    )
    const paths = served.log.flatMap(({ msg }) => /^serves (.*)$/.exec(msg)?.[1] ?? [])
    t.strictSame(paths, ['/slow', '/ended', '/waits'], 'the app saw no other request')
    await slowClient.drop()
    await served.until(() => served.counters.done === 3)
    await served.assertCounters(t, { accepted: 5, done: 3, skipped: 2, cut: 0, held: 0, lost: 0 })
  },
)

for (const skipGone of ['on', 'off'] as const) {
  const skippedCount = skipGone === 'on' ? 1 : 0
  withServer(
    `skipGone ${skipGone}: a TCP client that has reset is ${skippedCount ? '' : 'not '}skipped, and a half-closed one never is`,
    { ...handlerOptions('holds'), kids: 1, skipGone, mayLog: [/^overload /] },
    async (t, served) => {
      const first = served.client()
      await first.answered
      const resettingClient = served.client({ send: 'hello' })
      await resettingClient.connected
      await reset(resettingClient)
      const halfClosingClient = served.client({ send: 'hello', halfClose: true })
      await halfClosingClient.connected
      await letTimePass(giveUpAfterMs)
      await first.end()
      t.match(await halfClosingClient.outcome, { result: 'ok', text: /^\d+\nhello$/ })
      await served.until(() => isIdle(served))
      await served.assertCounters(t, {
        accepted: 3,
        done: 3 - skippedCount,
        skipped: skippedCount,
        cut: 0,
        lost: 0,
      })
    },
  )
}

for (const [skipGone, kind, request, response] of [
  ['on', 'request', rawGet(), /^$/],
  ['off', 'request', rawGet(), /^HTTP\/1\.1 200 /],
  ['off', 'WebSocket upgrade', rawUpgrade(), /^HTTP\/1\.1 101 /],
] as const) {
  withServer(
    `skipGone ${skipGone}: a ${kind} that waits for a slot is ${skipGone === 'on' ? 'dropped' : 'answered'} if its client half-closes`,
    { ...httpApp('ws'), skipGone },
    async (t, served) => {
      const client = served.client()
      await served.until(() => served.counters.accepted === 1)
      const holder = served.client({ send: rawGet('/slow', 'Content-Length: 2\r\n') })
      await holder.waitFor(/^HTTP/)
      await once(client.socket.end(request), 'finish')
      // The kid reads the request and the FIN before it echoes this byte, or in the same turn.
      holder.send('@')
      await holder.waitFor(/@/)
      if (skipGone === 'on') t.not((await client.outcome).result, 'timeout')
      holder.send('.')
      t.match((await client.outcome).text, response)
      await holder.drop()
    },
  )
}
