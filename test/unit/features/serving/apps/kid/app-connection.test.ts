/** When a program's idle connection releases its slot, and how it gets one again. */

import { once } from 'node:events'
import { type Test, test } from 'tap'
import { AppConnection } from '../../../../../../src/features/serving/apps/kid/app-connection.js'
import type { Work } from '../../../../../../src/kid/runtime/contract.js'
import { slotKey } from '../../../../../../src/kid/runtime/handler/shared-symbols.js'
import { binding } from '../../../../../../src/system/binding.js'
import {
  close,
  openSocketPair,
  shutdownWrite,
  writeText,
} from '../../../../../../src/system/descriptors.js'
import { FakeClock, pollUntil } from '../../../../../support/harness/fake-clock.js'
import { createFakeSlot } from '../../../../kid/runtime/fake-slot.js'

function openConnection(
  t: Test,
  { isRead = true, allowsParking = true, isNearParkedLimit = false } = {},
) {
  const [fd, clientFd] = openSocketPair()
  const config = { handler() {}, logDebug() {} } as const
  const kid = {}
  const connection = new AppConnection(fd, kid as never, config)
  const { socket } = connection
  t.teardown(() => {
    socket.destroy()
    close(clientFd)
  })
  const calls: string[] = []
  const [asked, ended]: [Work[], (Work | undefined)[]] = [[], []]
  connection.onClosed = () => calls.push('onClosed')
  connection.start({ complete() {}, clientGone() {}, closed: () => calls.push('closed') })
  if (isRead) socket.on('data', (data) => calls.push(`data ${data}`))
  const slot = createFakeSlot({
    parking: { isNearParkedLimit },
    acquire: (work) => asked.push(work),
    release: (work) => ended.push(work),
  })
  Object.assign(kid, { [slotKey]: slot })
  if (allowsParking) connection.allowParking(slot)
  /** Runs the kid's tick, with these ages of the last data in TCP_INFO. */
  const tick = (sentMs = 5_000, receivedMs = 5_000) => {
    const tcpInfo = t.capture(
      binding,
      'readOption',
      (_fd: number, _name: string, bytes: Uint8Array) => {
        Object.assign(new Uint32Array(bytes.buffer).fill(1), { 11: sentMs, 13: receivedMs })
        return bytes.length
      },
    )
    connection.onTick()
    const { isSilent } = connection
    tcpInfo.restore()
    return isSilent
  }
  return { connection, socket, clientFd, calls, asked, ended, tick }
}

test('AppConnection: is parked once, after 5 s without data since its response', async (t) => {
  const { ended, tick } = openConnection(t)
  t.strictSame([tick(4_999), tick(6_000), tick(), tick()], [false, false, true, true])
  t.strictSame(ended, [undefined])
})

test('AppConnection: is not parked while it is unread, writing, destroyed or due to close', async (t) => {
  for (const options of [
    { isRead: false },
    { allowsParking: false },
    { isNearParkedLimit: true },
  ]) {
    t.equal(openConnection(t, options).tick(), false, JSON.stringify(options))
  }
  const [writing, destroyed] = [openConnection(t), openConnection(t)]
  writing.socket.cork()
  writing.socket.write('a')
  destroyed.socket.destroy()
  t.strictSame([writing.tick(), destroyed.tick()], [false, false])
})

test('AppConnection: data on a parked connection waits for a slot, and a refusal closes it', async (t) => {
  const { connection, socket, calls, asked, ended, tick } = openConnection(t)
  tick()
  t.strictSame([connection.onDataAfterIdle(Buffer.from('a')), connection.isSilent], [false, false])
  t.equal(socket.readableLength + calls.length, 0)
  const [work] = asked as [Work]
  const received = once(socket, 'data')
  work.begin()
  await received
  tick()
  t.equal(ended[1], work)
  connection.onDataAfterIdle(Buffer.from('b'))
  t.strictSame([work.refuse(true), socket.destroyed], [false, false])
  t.strictSame([work.refuse(false), socket.destroyed], [true, true])
  await once(socket, 'close')
  connection.onSocketChange('closed')
  t.strictSame(calls.slice(0, 3), ['data a', 'onClosed', 'closed'])
  t.equal(calls.lastIndexOf('onClosed'), 1, 'a server counts each close once')
})

test('AppConnection: data that gets no slot within 1 s is delivered once, and is not shed', async (t) => {
  const { connection, socket, calls, asked, tick } = openConnection(t)
  const clock = new FakeClock(t)
  tick()
  connection.onDataAfterIdle(Buffer.from('a'))
  t.equal(tick(), false, 'it is not parked again with its data undelivered')
  clock.advance(1_001)
  tick(0, 0)
  await once(socket, 'data')
  asked[0]?.refuse(false)
  t.strictSame([socket.destroyed, asked.length], [false, 2], 'it stays in line')
  asked[1]?.begin()
  t.strictSame([calls, socket.readableLength], [['data a'], 0])
})

test('AppConnection: a parked connection is not idle while its output is on its way', async (t) => {
  const { socket, tick } = openConnection(t)
  t.strictSame([tick(), tick(100), tick()], [true, false, true])
  socket.cork()
  socket.write('a')
  t.equal(tick(), false)
})

test('AppConnection: keeps unread input after its client has left, and frees its slot after 30 s', async (t) => {
  const { socket, clientFd, ended, tick } = openConnection(t, { isRead: false })
  writeText(clientFd, 'job')
  shutdownWrite(clientFd)
  const clock = new FakeClock(t)
  tick()
  clock.advance(29_999)
  tick()
  t.strictSame(ended, [])
  clock.advance(1)
  t.equal(tick(), true, 'a drain takes it for idle')
  t.strictSame(ended, [undefined])
  t.equal(String(await once(socket, 'data')), 'job')
})

test('AppConnection: frees its slot at once if its client is gone and nothing reads', async (t) => {
  const { socket, clientFd, ended, tick } = openConnection(t, { isRead: false })
  // A Unix socket that is shut down in both directions counts as gone.
  for (const fd of [clientFd, socket.descriptor]) shutdownWrite(fd)
  tick()
  t.strictSame([ended, socket.destroyed], [[undefined], false])
})

test('AppConnection: frees its slot, and stays open, if its client stays after end()', async (t) => {
  const { socket, ended } = openConnection(t)
  const clock = new FakeClock(t)
  socket.end()
  await pollUntil(() => {
    clock.advance(30_000)
    return ended.length > 0
  })
  t.notOk(socket.destroyed)
})
