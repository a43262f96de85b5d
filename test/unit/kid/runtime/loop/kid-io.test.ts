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

t.test(
  "hasPendingImmediates: sees ref'd and unref'd immediates, and leaves them to run",
  async (t) => {
    const atPollEnd = () => new Promise<void>(systemIo.runAtPollEnd)
    await atPollEnd()
    t.equal(systemIo.hasPendingImmediates(), false)
    for (const method of ['ref', 'unref'] as const) {
      let hasRun = false
      setImmediate(() => {
        hasRun = true
      })[method]()
      t.equal(systemIo.hasPendingImmediates(), true, method)
      await atPollEnd()
      t.strictSame([hasRun, systemIo.hasPendingImmediates()], [true, false])
    }
  },
)
