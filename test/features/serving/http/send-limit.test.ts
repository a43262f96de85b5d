/** `sendTimeout` runs only while there is unsent data. */

import { EventEmitter } from 'node:events'
import { test } from 'tap'
import { SendTimeout } from '../../../../src/features/serving/http/limits/send-timeout.js'

test("sendTimeout: is off while nothing is unsent, and leaves the app's own socket timeout alone", async (t) => {
  const socket = Object.assign(new EventEmitter(), {
    writableLength: 0,
    timeout: 0,
    setTimeout: (timeout: number): unknown => Object.assign(socket, { timeout }),
  })
  const limit = new SendTimeout(socket, 200, () => {})
  const withUnsent = (writableLength: number) => {
    socket.writableLength = writableLength
    limit.onTick()
    return [socket.timeout, socket.listenerCount('timeout')].join()
  }
  t.strictSame([0, 9, 5, 0, 9].map(withUnsent), ['0,0', '200,1', '200,1', '0,0', '200,1'])
  socket.setTimeout(700)
  t.strictSame([0, 9].map(withUnsent), ['700,0', '700,0'])
})

test('sendTimeout: restarts after the kid was blocked, but only if it was running', async (t) => {
  const callsWith = (timeoutMs: number) => {
    const calls: number[] = []
    const setTimeout = (timeout: number) => calls.push(timeout)
    const socket = Object.assign(new EventEmitter(), { writableLength: 9, setTimeout })
    const limit = new SendTimeout(socket, timeoutMs, () => {})
    limit.restart()
    limit.onTick()
    limit.onTick()
    limit.restart()
    return calls
  }
  t.strictSame([callsWith(200), callsWith(Infinity)], [[200, 200], []])
})
