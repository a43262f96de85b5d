/** Standing orders on real sockets: a busy kid of each kind gets its next order in advance. */

import {
  handlerOptions,
  type ServerOptions,
  type TestServer,
  withServer,
} from '../../support/harness/test-server.js'

const singleKid = { kids: 1, logLevel: 'debug' } as const

/** The kinds of kid under test. */
const setups: Record<string, ServerOptions> = {
  'a socket handler': handlerOptions('holds'),
  'several slots': { ...handlerOptions('holds'), slots: 3 },
  'a blocking handler': { ...handlerOptions('blocks-as-told'), blocking: 'on' },
  'a batch for a blocking handler': {
    ...handlerOptions('blocks-as-told'),
    blocking: 'on',
    slots: 3,
  },
}

/** Fills every slot and adds waiting clients, until the kid has a standing order. */
async function fillSlots(served: TestServer, slots: number, waitingCount: number) {
  const payload = 'lines\n'
  const clients = [served.client({ send: payload })]
  await served.until(() => served.counters.accepted === 1)
  for (let i = 1; i < slots + waitingCount; i++) clients.push(served.client({ send: payload }))
  await served.until(() => served.server.status().kids[0]?.booked === true, 'a standing order')
  for (const { connected } of clients) await connected
  return clients
}

for (const [way, options] of Object.entries(setups)) {
  withServer(
    `standing order, ${way}: the next connection is accepted without a new order`,
    { ...singleKid, ...options },
    async (t, served) => {
      const slots = options.blocking === 'on' ? 1 : (options.slots ?? 1)
      let longOrderCount = 0
      served.server.on('order', ({ count }) => {
        if (count === 64) longOrderCount++
      })
      const clients = await fillSlots(served, slots, 5)
      t.equal(served.counters.accepted, slots, 'waiting clients stay in the backlog')
      const ordinaryOrders = () => served.counters.orders - served.counters.standing
      const before = ordinaryOrders()
      for (const client of clients) {
        // Wait for it, because a kid that outpaces its parent would have no standing order.
        await served.until(() => {
          const { counters, kids } = served.server.status()
          return kids[0]?.booked === true || counters.accepted === clients.length
        }, 'a standing order for the waiting clients')
        await client.socket.end()
        t.not((await client.outcome).result, 'reset')
        if (client !== clients[0]) continue
        await served.until(() => served.counters.accepted > slots, 'the next connection')
        t.equal(ordinaryOrders(), before, 'a standing order was enough')
      }
      await served.until(() => served.counters.done === clients.length)
      const { empty, accepted } = served.counters
      t.equal(accepted, clients.length)
      t.ok(empty <= longOrderCount, 'only a long order ends with an empty answer')
    },
  )
}
