/** The real world of a kid behaves as the runtime expects. */

import t from 'tap'
import { realWorld } from '../../../../src/kid/runtime/loop/world.js'
import { openSocketPair, shutdownWrite } from '../../../../src/system/descriptors.js'

t.test('hasUnreadBytes: is true for data, which it leaves unread, and false for EOF', async (t) => {
  const [client, server] = openSocketPair()
  t.teardown(() => [client, server].forEach(realWorld.close))
  t.equal(realWorld.hasUnreadBytes(server), false)
  realWorld.writeText(client, 'x')
  shutdownWrite(client)
  t.equal(realWorld.hasUnreadBytes(server), true)
  t.equal(realWorld.read(server, Buffer.alloc(8)), 1)
  t.equal(realWorld.hasUnreadBytes(server), false)
})
