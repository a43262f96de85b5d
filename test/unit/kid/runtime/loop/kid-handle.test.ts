/** The `kid` object that handlers get. */

import { test } from 'tap'
import { slotOf } from '../../../../../src/kid/runtime/contract.js'
import { addExitHook } from '../../../../../src/kid/runtime/handler/exit-hooks.js'
import type { Kid } from '../../../../../src/kid/runtime/handler/handler.js'
import type { Connection } from '../../../../../src/kid/runtime/loop/connection.js'
import { KidHandle, type KidMessaging } from '../../../../../src/kid/runtime/loop/kid-handle.js'
import { close } from '../../../../../src/system/descriptors.js'
import { acceptConnection, anyPath, anyPort } from '../../../system/sockets.js'
import { listenerNumbers, TestKid } from './test-kid.js'

const listener = () => null
const messageCalls: Record<string, (kid: Kid) => unknown> = {
  send: (kid) => kid.send('type', 1),
  sendToAll: (kid) => kid.broadcast('type', 1),
  drained: (kid) => kid.drained(),
  on: (kid) => kid.on('type', listener),
  ask: (kid) => kid.ask('type', 1, { timeout: 2 }),
  answer: (kid) => kid.answer('type', listener),
}

test('kid object: describes the process in hooks, and the connection in a handler', async (t) => {
  const kid = new TestKid()
  const handle = new KidHandle(kid.parts)
  t.strictSame([handle.number, handle.index, handle.generation], [7, 2, 3])
  t.strictSame([handle.listener.name, handle.gone.aborted], ['http', false])
  t.strictSame([handle.waited, slotOf(handle)], [undefined, undefined])
  handle.label('setup')
  t.equal(kid.takeAfter(), '')
  t.equal(kid.accept({}, listenerNumbers.tcp).handle.listener.name, 'tcp')
})

test('kid object: shutdown() is graceful by default, and exit hooks are shared by the process', async (t) => {
  const kid = new TestKid()
  const { handle } = kid.accept()
  handle.shutdown()
  handle.shutdown({ now: true })
  handle.recycle()
  t.strictSame(kid.log, ['shutdown', 'shutdown now', 'recycle'])
  addExitHook(handle, listener)
  addExitHook({}, () => 'a mock of the kid has no exit hooks')
  t.strictSame([...kid.parts.exitHooks], [listener])
})

test('kid.onPressure: subscribing one function twice gives two independent subscriptions', async (t) => {
  const { parts } = new TestKid()
  const handle = new KidHandle(parts)
  let calls = 0
  const onPressure = () => calls++
  const unsubscribers = [handle.onPressure(onPressure), handle.onPressure(onPressure), () => {}]
  const counts = unsubscribers.map((unsubscribe) => {
    calls = 0
    for (const each of parts.pressureListeners) each()
    unsubscribe()
    return calls
  })
  t.strictSame(counts, [2, 1, 0])
})

test('kid.waited: is known only for an open TCP connection', async (t) => {
  const { parts } = new TestKid()
  const [tcp, unix] = [await acceptConnection(t, anyPort), await acceptConnection(t, anyPath(t))]
  t.teardown(() => [tcp.fd, unix.fd].forEach(close))
  const waitedOf = (fd: number, isOpen: boolean) =>
    new KidHandle(parts, { fd, isOpen } as Connection).waited
  t.type(waitedOf(tcp.fd, true), process.platform === 'linux' ? 'number' : 'undefined')
  t.equal(waitedOf(tcp.fd, false), undefined)
  t.equal(waitedOf(unix.fd, true), undefined)
})

test('kid object: message calls throw with messages off, and during warm-up', async (t) => {
  const { parts } = new TestKid()
  const handle = new KidHandle(parts)
  t.throws(() => handle.store, /^messages are disabled/)
  for (const call of Object.values(messageCalls))
    await t.rejects(async () => call(handle), /^messages are disabled/)

  const received: unknown[][] = []
  const methods = Object.keys(messageCalls).map((name) => [
    name,
    (...args: unknown[]) => received.push([name, ...args]),
  ])
  parts.messaging = { channel: Object.fromEntries(methods) } as KidMessaging
  const throwDuringWarmUp = (action: string) => {
    throw new Error(`cannot ${action}`)
  }
  for (const call of Object.values(messageCalls)) {
    await call(handle)
    await t.rejects(
      async () => call(new KidHandle({ ...parts, throwDuringWarmUp })),
      /use messages/,
    )
  }
  t.strictSame(received, [
    ['send', 'type', 1],
    ['sendToAll', 'type', 1],
    ['drained'],
    ['on', 'type', listener],
    ['ask', 'type', 1, { timeout: 2 }],
    ['answer', 'type', listener],
  ])
})
