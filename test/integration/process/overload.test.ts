/**
 * More connections than slots: clients wait in the backlog, or are shed at once or after a delay.
 */

import type { Client } from '../../support/clients/tcp.js'
import { letTimePass } from '../../support/harness/processes.js'
import { openHoldingClients } from '../../support/harness/server-helpers.js'
import { handlerOptions, withServerInBothRounds } from '../../support/harness/test-server.js'
import { useRealTimeScale } from '../../support/harness/time-scale.js'

useRealTimeScale()

const shedLog = /^shed \d+ connections, because every slot was taken$/
const overloadLogs = [
  /^overload begins: all kids are busy and (connections are waiting|new connections are closed); the oldest connection/,
]

withServerInBothRounds(
  'graceful overload: clients wait at no cost to the parent, and are served in order',
  { ...handlerOptions('holds'), kids: 2, logs: overloadLogs },
  async (t, served) => {
    const busyClients = await openHoldingClients(served, 2)
    const order: number[] = []
    const waitingClients: Client[] = []
    for (let i = 0; i < 20; i++) {
      const client = served.client()
      await client.connected
      void client.answered.then(() => order.push(i))
      waitingClients.push(client)
    }
    await served.event('overload', ({ on }) => on)
    t.match(served.server.status().listeners, [{ waiting: 20 }])
    const line = await served.logged(/^overload begins/)
    t.match(line.oldest, [{ label: /^holds \d+$/ }, { label: /^holds \d+$/ }])

    const { orders } = served.counters
    let rounds = 0
    served.server.on('round', () => rounds++)
    await letTimePass(300)
    t.equal(served.counters.orders, orders, 'no orders are sent')
    t.ok(rounds < 50, `${rounds} rounds in 300 ms of waiting`)

    // Each finished client frees a slot for the next.
    for (const client of [...busyClients, ...waitingClients]) {
      await client.answered
      t.equal((await client.end()).result, 'ok')
    }
    t.equal(order.length, 20)
    // Two kids respond concurrently, so either response may arrive first.
    t.ok(
      order.every((client, at) => Math.abs(client - at) <= 1),
      `in order: ${order}`,
    )
    await served.until(() => served.counters.done === 22)
    await served.assertCounters(t, { accepted: 22, shed: 0, lost: 0, kills: {} })
  },
)

withServerInBothRounds(
  'abrupt overload: clients get overloadReply even after sending data, and served ones are unaffected',
  {
    ...handlerOptions('holds'),
    kids: 2,
    overload: 'abrupt',
    overloadReply: 'HTTP/1.1 503 Busy\r\n\r\n',
    logs: [...overloadLogs, shedLog],
  },
  async (t, served) => {
    const busyClients = await openHoldingClients(served, 2)
    const reply = { result: 'ok', text: 'HTTP/1.1 503 Busy\r\n\r\n' }
    t.match(await served.exchange({ send: 'GET / HTTP/1.1\r\n\r\n' }), reply)
    const silentOutcomes = await Promise.all(Array.from({ length: 49 }, () => served.exchange()))
    t.match(silentOutcomes, Array(49).fill(reply))
    for (const client of busyClients) {
      client.send('still here?')
      await client.waitFor(/still here\?/)
    }
    await served.assertCounters(t, { accepted: 2, shed: 50, held: 2, lost: 0 })
    t.equal(
      served.seen('shed').reduce((sum, { count }) => sum + count, 0),
      50,
    )
    await busyClients[0]?.end()
    await served.until(() => served.counters.done === 1)
    t.match(
      await served.client().answered,
      /^\d+\n$/,
      'once a slot is free clients are served again',
    )
  },
)

withServerInBothRounds(
  'shedAfter: clients wait that long, and then get overloadReply',
  {
    ...handlerOptions('holds'),
    kids: 1,
    shedAfter: 2_000,
    overloadReply: 'come back later\n',
    logs: [...overloadLogs, shedLog],
  },
  async (t, served) => {
    const [busy] = await openHoldingClients(served, 1)
    const outcomes = await Promise.all(Array.from({ length: 5 }, () => served.exchange()))
    for (const { result, text, endedAfter } of outcomes) {
      t.match({ result, text }, { result: 'ok', text: 'come back later\n' })
      t.ok(endedAfter > 1_950, `after ${endedAfter.toFixed()} ms`)
    }
    await served.assertCounters(t, { shed: 5, held: 1 })
    const patientClient = served.client()
    await patientClient.connected
    await busy?.end()
    t.match(await patientClient.answered, /^\d+\n$/, 'a client whose turn comes in time is served')
  },
)
