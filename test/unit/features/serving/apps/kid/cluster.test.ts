/** What a program sees of the emulated node:cluster. */

import { AsyncLocalStorage } from 'node:async_hooks'
import cluster, { type Worker } from 'node:cluster'
import { createSocket, Socket as DatagramSocket } from 'node:dgram'
import { type EventEmitter, once } from 'node:events'
import { Socket } from 'node:net'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { type Test, test } from 'tap'
import * as types from '../../../../../../src/features/serving/apps/cluster.js'
import { EmulatedCluster } from '../../../../../../src/features/serving/apps/kid/cluster.js'
import { runAsPrimary } from '../../../../../../src/features/serving/apps/kid/cluster-worker.js'
import {
  getUdpState,
  shareFixedUdpPorts,
} from '../../../../../../src/features/serving/apps/kid/shared-udp-ports.js'
import type { Channel } from '../../../../../../src/features/serving/messages/ipc/channel.js'
import { ChannelError } from '../../../../../../src/features/serving/messages/ipc/errors.js'
import { restoreListeners, restoreProperties } from './restore-globals.js'

const clusterEvents = ['online', 'listening', 'disconnect', 'exit', 'message']

/** Makes this process kid 1. `sent` records its calls of the parent. */
function joinCluster(t: Test, isPrimary: boolean) {
  restoreProperties(t, process, ['send', 'connected', 'disconnect'])
  restoreProperties(t, cluster, ['isPrimary', 'isMaster', 'isWorker', 'worker', 'workers'])
  restoreProperties(t, DatagramSocket.prototype)
  restoreListeners(t, process, 'newListener', 'message')
  restoreListeners(t, cluster, 'newListener', ...clusterEvents)
  const sent: unknown[] = []
  let onMessage = (_data: unknown, _type: string) => {}
  const channel = {
    onAny: (listener: typeof onMessage) => {
      onMessage = listener
    },
    ask: async (type: string, data: unknown) => sent.push([type, data]),
    sendToAll(type: string, data: unknown) {
      if (data === 'too long') throw new ChannelError('TOO_LONG', 'it is too long')
      sent.push([type, JSON.parse(JSON.stringify(data))])
    },
  } as unknown as Channel
  const events = { onReady: () => sent.push('ready'), onDisconnect: () => sent.push('leave') }
  const emulation = new EmulatedCluster({ id: 1, isPrimary, channel }, events)
  const receive = (type: string, data: unknown) => onMessage(data, type)
  return { emulation, sent, receive }
}

const send = (...args: unknown[]) => Reflect.apply(process.send as () => boolean, process, args)

function recordMessages(emitter: EventEmitter): unknown[] {
  const messages: unknown[] = []
  emitter.on('message', (message) => messages.push(message))
  return messages
}

test('emulated cluster: a kid looks like a connected worker, except during a call of listen()', async (t) => {
  const { sent } = joinCluster(t, false)
  const role = () => [cluster.isPrimary, cluster.isMaster, cluster.isWorker]
  const roles = [role()]
  const listen = () => {
    roles.push(role())
    throw new Error('failed')
  }
  t.throws(() => runAsPrimary(listen))
  t.strictSame(
    [...roles, role()],
    [
      [false, false, true],
      [true, true, false],
      [false, false, true],
    ],
  )
  const worker = cluster.worker as Worker
  t.strictSame([worker.id, worker.exitedAfterDisconnect, worker.isConnected()], [1, false, true])
  t.equal(((await import('node:cluster')) as { isWorker?: boolean }).isWorker, true)
  cluster.on('message', () => {})
  worker.kill()
  t.strictSame(sent, ['leave'])
})

test('emulated cluster: up to 1,000 messages wait for the first listener', async (t) => {
  const { sent, receive } = joinCluster(t, false)
  for (let message = 0; message <= 1_000; message++) receive(`${types.toKidTypePrefix}1`, message)
  const worker = cluster.worker as Worker
  worker.on('other', () => {})
  t.strictSame(sent, [])
  const atWorker = recordMessages(worker)
  t.strictSame(sent, [[types.subscribeMessageType, false]])
  const atProcess = recordMessages(process)
  await nextTurn()
  t.strictSame([atProcess.length, atProcess.at(-1), atWorker.length], [1_000, 999, 1_000])
  t.equal(sent.length, 1, 'the kid subscribes once')
})

test("emulated cluster: process.on('message') gets neither the kid's own messages nor 'ready'", async (t) => {
  const { emulation, receive } = joinCluster(t, true)
  const atProcess = recordMessages(process)
  const atCluster: unknown[] = []
  cluster.on('message', ({ id }, message) => atCluster.push([id, message]))
  receive(`${types.fromKidTypePrefix}1`, 'own')
  receive(`${types.fromKidTypePrefix}2`, 'ready')
  receive(`${types.fromKidTypePrefix}2`, 'other')
  receive('unrelated', 'ignored')
  receive(types.memberEventType, { is: 'online', id: 2, pid: 102 })
  emulation.endEmulation()
  receive(`${types.fromKidTypePrefix}2`, 'after the fork')
  t.strictSame(atProcess, ['other'])
  t.strictSame(atCluster, [
    [1, 'own'],
    [2, 'ready'],
    [2, 'other'],
  ])
  t.strictSame([cluster.workers, cluster.worker], [{}, undefined])
})

test('emulated cluster: process.send reports each failure, and warns once', async (t) => {
  const { sent } = joinCluster(t, false)
  const outcomes: unknown[] = []
  const callback = (error: Error | null) => outcomes.push(error?.message ?? error)
  const stderr = t.capture(process.stderr, 'write')
  const results = [send('ready'), send('a', callback), send('too long', callback), send('too long')]
  results.push(send('b', new Socket(), callback))
  stderr.restore()
  t.strictSame(results, [true, true, false, false, false])
  t.throws(() => send(1n), TypeError)
  await nextTurn()
  t.match(outcomes, [null, /is lost: .*too long/, /^no socket can be sent/])
  t.match(stderr.args(), { length: 1, 0: [/is lost/] })
  const type = `${types.fromKidTypePrefix}1`
  t.strictSame(sent, ['ready', [type, 'ready'], [type, 'a']])
})

test('emulated cluster: cluster.workers reflects other kids coming online, listening and exiting', async (t) => {
  const { receive } = joinCluster(t, true)
  const events: unknown[] = []
  for (const name of clusterEvents) cluster.on(name, (_, ...args) => events.push([name, ...args]))
  const notify = (event: object) => receive(types.memberEventType, { id: 2, pid: 102, ...event })
  notify({ is: 'online' })
  const worker = cluster.workers?.[2] as Worker
  t.strictSame(
    [worker.id, worker.process.pid, worker.isConnected(), worker.isDead()],
    [2, 102, true, false],
  )
  const messages = [worker, worker.process].map(recordMessages)
  const exits = [worker, worker.process].map((emitter) => once(emitter, 'exit'))
  notify({ is: 'listening', address: { port: 1 } })
  receive(`${types.fromKidTypePrefix}2`, 'a')
  notify({ is: 'exit', code: 3 })
  t.strictSame(events, [
    ['online'],
    ['listening', { port: 1 }],
    ['message', 'a', undefined],
    ['disconnect'],
    ['exit', 3, null],
  ])
  t.strictSame(messages, [['a'], ['a']])
  t.strictSame(await Promise.all(exits), [
    [3, null],
    [3, null],
  ])
  t.strictSame(
    [worker.isConnected(), worker.isDead(), worker.exitedAfterDisconnect],
    [false, true, false],
  )
  t.strictSame([cluster.workers, worker.process.kill(0)], [{}, false])
})

test("emulated cluster: a worker's methods become requests to the parent", async (t) => {
  const { sent, receive } = joinCluster(t, true)
  receive(types.memberEventType, { is: 'online', id: 2, pid: 102 })
  const worker = cluster.workers?.[2] as Worker
  recordMessages(worker)
  worker.send('a')
  t.strictSame([worker.process.kill(0), worker.exitedAfterDisconnect], [true, undefined])
  t.strictSame([worker.process.kill(), worker.exitedAfterDisconnect], [true, true])
  t.equal(worker.disconnect(), worker)
  const replace = [types.replaceKidMessageType, 2]
  t.strictSame(sent, [
    [types.subscribeMessageType, true],
    [`${types.toKidTypePrefix}2`, 'a'],
    replace,
    replace,
  ])
})

test('emulated cluster: a UDP socket on port 0 binds in the kid itself, without reuseAddr', async (t) => {
  joinCluster(t, false)
  const bind = async (...args: unknown[]) => {
    const socket = createSocket('udp4')
    t.teardown(() => void socket.close())
    await new Promise((resolve) => Reflect.apply(socket.bind, socket, [...args, resolve]))
    return socket
  }
  const address = '127.0.0.1'
  const first = await bind(0, address)
  t.strictSame([first.address().address, getUdpState(first)?.reuseAddr], [address, false])
  t.equal((await bind({ port: 0, address })).address().address, address)
})

test("shareFixedUdpPorts: sets reuseAddr per bind, and keeps the app's choice", async (t) => {
  restoreProperties(t, DatagramSocket.prototype)
  // The option is read at the bind, so no port needs to be opened.
  Reflect.set(DatagramSocket.prototype, 'bind', function (this: DatagramSocket) {
    return getUdpState(this)?.reuseAddr
  })
  const names = Object.getOwnPropertyNames(DatagramSocket.prototype)
  shareFixedUdpPorts()
  t.strictSame(Object.getOwnPropertyNames(DatagramSocket.prototype), names)
  const targets = [1, 0, { port: 1 }, { port: 0 }, null, '1']
  for (const [reuseAddr, expected] of [
    [undefined, [true, false, true, false, false, true]],
    [false, targets.map(() => false)],
    [true, targets.map(() => true)],
  ] as const) {
    const socket = createSocket({ type: 'udp4', ...(reuseAddr !== undefined && { reuseAddr }) })
    t.strictSame(
      targets.map((target) => socket.bind(target as number)),
      expected,
    )
    socket.close()
  }
})

test("emulated cluster: a message that has waited for a listener does not get the previous one's user", async (t) => {
  const { receive } = joinCluster(t, false)
  const users = new AsyncLocalStorage<unknown>()
  t.teardown(() => users.disable())
  const seen: unknown[] = []
  for (const user of ['alice', 'bob']) receive(`${types.toKidTypePrefix}1`, user)
  process.on('message', (user) => {
    seen.push(users.getStore())
    users.enterWith(user)
  })
  await nextTurn()
  t.strictSame(seen, [undefined, undefined])
})
