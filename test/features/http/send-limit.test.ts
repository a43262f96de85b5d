/** The limit for a client that takes nothing runs only while there is something to send. */

import { EventEmitter } from 'node:events'
import { test } from 'tap'
import { SendLimit } from '../../../src/features/http/limits/send-limit.js'

test('a client that has taken all may wait for a slow app, and the timeout of an app is its own', async (t) => {
  const socket = Object.assign(new EventEmitter(), {
    ...{ writableLength: 0, timeout: 0 },
    setTimeout: (timeout: number): unknown => Object.assign(socket, { timeout }),
  })
  const limit = new SendLimit(socket, 200, () => {})
  const withUnsent = (writableLength: number) => {
    socket.writableLength = writableLength
    limit.look()
    return [socket.timeout, socket.listenerCount('timeout')].join()
  }
  t.strictSame([0, 9, 5, 0, 9].map(withUnsent), ['0,0', '200,1', '200,1', '0,0', '200,1'])
  socket.setTimeout(700)
  t.strictSame([0, 9].map(withUnsent), ['700,0', '700,0'])
})
