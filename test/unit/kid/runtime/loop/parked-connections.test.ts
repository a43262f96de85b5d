/** How a kid keeps its parked connections within `maxParked` and its descriptor limit. */

import { test } from 'tap'
import { appSettings, repeat, TestKid } from './test-kid.js'

/** Parks connections. Returns the first one's slot, and the excesses that it is notified of. */
function parkConnections(kid: TestKid, count: number) {
  const { slot } = kid.park()
  const excesses: number[] = []
  slot.parking.onExcess((excess) => excesses.push(excess))
  repeat(count - 1, () => kid.park())
  return { slot, excesses }
}

test('maxParked: from 90 % of the limit on, each response closes its connection', async (t) => {
  const kid = new TestKid({ maxParked: 10 })
  const { slot } = parkConnections(kid, 8)
  t.notOk(slot.parking.isNearParkedLimit)
  kid.park()
  t.ok(slot.parking.isNearParkedLimit)
  t.equal(
    new TestKid({ maxParked: 10 }).accept().slot.parking.isNearParkedLimit,
    false,
    'not in a new kid',
  )
})

test('maxParked: connections above the limit are closed 10 ms after it is exceeded', async (t) => {
  const kid = new TestKid({ maxParked: 2 })
  const { excesses } = parkConnections(kid, 2)
  kid.io.advance(5)
  repeat(2, () => kid.park())
  kid.io.advance(9)
  t.strictSame(excesses, [], 'a new connection gets time for its first request')
  kid.io.advance(1)
  t.strictSame(excesses, [2])
  kid.queue()
  kid.io.advance(10)
  t.strictSame(excesses, [2, 3])
})

test('maxParked: connections whose requests wait for a slot do not count toward the limit', async (t) => {
  const kid = new TestKid({ maxParked: 2 })
  const { excesses } = parkConnections(kid, 4)
  for (const connection of kid.served.slice(0, 2)) connection.request('request')
  kid.io.advance(10)
  t.strictSame(excesses, [])
})

test('maxParked: the effective limit shrinks with the descriptors that are left', async (t) => {
  // 60 descriptors leave room for ten connections, of which the slot takes one.
  const handlerKid = new TestKid({ maxDescriptors: 60 })
  const handler = parkConnections(handlerKid, 11)
  handlerKid.io.advance(10)
  t.strictSame(handler.excesses, [2])

  const appKid = new TestKid({ ...appSettings, maxDescriptors: 60, maxParked: 1 })
  const app = parkConnections(appKid, 7)
  t.notOk(app.slot.parking.isNearParkedLimit, 'an app has no other limit')
  repeat(3, () => appKid.accept())
  t.ok(app.slot.parking.isNearParkedLimit)
  appKid.io.advance(10)
  t.strictSame(app.excesses, [1], 'its active connections take precedence')
})

test('`closing` command: every later response closes its connection', async (t) => {
  const kid = new TestKid()
  const { slot } = kid.park()
  t.notOk(slot.parking.isStopping)
  kid.send('closing')
  t.ok(slot.parking.isStopping)
  kid.park()
  t.ok(slot.parking.isStopping)
})

test('`rebalance` command: the kid closes eight connections, however often it was sent', async (t) => {
  const kid = new TestKid()
  const { slot } = kid.park()
  const countCloses = () => {
    let count = 0
    for (; slot.parking.isRebalancing && count < 20; count++) slot.parking.onRebalanced()
    return count
  }
  t.equal(countCloses(), 0)
  kid.send('rebalance\nrebalance')
  t.equal(countCloses(), 8)
})

test('`trim` command: the kid closes all idle connections but two', async (t) => {
  const kid = new TestKid()
  const excesses: number[] = []
  for (const { slot } of repeat(5, () => kid.park()).slice(0, 1))
    slot.parking.onExcess((excess) => excesses.push(excess))
  kid.send('trim')
  t.strictSame(excesses, [3])
})
