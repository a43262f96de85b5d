/** The real world of a kid behaves as the runtime expects. */

import t from 'tap'
import { systemIo } from '../../../../../src/kid/runtime/loop/kid-io.js'
import { openSocketPair, shutdownWrite } from '../../../../../src/system/descriptors.js'

t.test('hasUnreadBytes: is true for data, which it leaves unread, and false for EOF', async (t) => {
  const [client, server] = openSocketPair()
  t.teardown(() => [client, server].forEach(systemIo.close))
  t.equal(systemIo.hasUnreadBytes(server), false)
  systemIo.writeText(client, 'x')
  shutdownWrite(client)
  t.equal(systemIo.hasUnreadBytes(server), true)
  t.equal(systemIo.read(server, Buffer.alloc(8)), 1)
  t.equal(systemIo.hasUnreadBytes(server), false)
})
