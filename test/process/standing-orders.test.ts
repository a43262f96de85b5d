/** Busy kids get their next orders ahead of time: on real sockets, with each kind of kid, and when things go wrong meanwhile. */

import { handler, type Served, type ServerOptions, withServer } from '../harness/served.js'

const one = { kids: 1, logLevel: 'debug' } as const

/** Each way to serve, what its client says, and how it ends its connection. */
const ways: Record<string, ServerOptions> = {
  'a handler that gets sockets': handler('holds'),
  'several slots': { ...handler('holds'), slots: 3 },
  'a blocking handler': { ...handler('blocks-as-told'), blocking: 'on' },
  'a batch for a blocking handler': { ...handler('blocks-as-told'), blocking: 'on', slots: 3 },
}

/** Clients that hold every slot, and so many more that wait, for whom the kid has a standing order. */
async function crowd(served: Served, slots: number, more: number) {
  const send = 'lines\n'
  const clients = [served.client({ send })]
  await served.until(() => served.counters.accepted === 1)
  for (let i = 1; i < slots + more; i++) clients.push(served.client({ send }))
  await served.until(() => served.server.status().kids[0]?.booked === true, 'a standing order')
  for (const { connected } of clients) await connected
  return clients
}

for (const [way, options] of Object.entries(ways)) {
  withServer(
    `${way}: the next connection is accepted without a word`,
    { ...one, ...options },
    async (t, served) => {
      const slots = options.blocking === 'on' ? 1 : (options.slots ?? 1)
      const clients = await crowd(served, slots, 5)
      t.equal(served.counters.accepted, slots, 'who waits stays in the backlog')
      const ordinary = () => served.counters.orders - served.counters.standing
      const before = ordinary()
      for (const client of clients) {
        // A kid that is quicker than its parent would need no standing order.
        await served.until(() => {
          const { counters, kids } = served.server.status()
          return kids[0]?.booked === true || counters.accepted === clients.length
        }, 'a standing order for those that wait')
        await client.socket.end()
        t.not((await client.outcome).result, 'reset')
        if (client !== clients[0]) continue
        await served.until(() => served.counters.accepted > slots, 'the next connection')
        t.equal(ordinary(), before, 'a standing order was enough')
      }
      await served.until(() => served.counters.done === clients.length)
      const { empty, accepted } = served.counters
      t.strictSame([accepted, empty], [clients.length, 0])
    },
  )
}
