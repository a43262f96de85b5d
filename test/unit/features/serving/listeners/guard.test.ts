/**
 * What the listener guard detects and repairs when other processes change a listener. No kids are
 * involved.
 */

import { once } from 'node:events'
import { connect } from 'node:net'
import { type Test, test } from 'tap'
import { ListenerGuard } from '../../../../../src/features/serving/listeners/guard/guard.js'
import { guardListeners } from '../../../../../src/features/serving/listeners/guard/guard-listeners.js'
import {
  readListenerState,
  repairListener,
} from '../../../../../src/features/serving/listeners/guard/system/repair.js'
import { LingeringClose } from '../../../../../src/parent/loop/lingering-close.js'
import { shedConnections } from '../../../../../src/parent/loop/shedding.js'
import { binding } from '../../../../../src/system/binding.js'
import {
  accept,
  close,
  isNonBlocking,
  read,
  setNonBlocking,
} from '../../../../../src/system/descriptors.js'
import { errnoName } from '../../../../../src/system/errno.js'
import {
  backlogLength,
  closeListener,
  type Listener,
} from '../../../../../src/system/sockets/listeners.js'
import { openListener } from '../../../../../src/system/sockets/open-listener.js'
import { waitUntil } from '../../../../support/harness/processes.js'
import { failsWith, fakeCalls } from '../../../system/fakes.js'
import {
  anyPath,
  anyPort,
  connectQueued,
  openTestListener,
  portOf,
} from '../../../system/sockets.js'
import { ScriptedServer } from '../../scripted-server.js'

const allOpen = () => true
const allClosed = () => false
const skip = process.platform !== 'linux' && 'only Linux tells, and lets others do it'

/**
 * Reads from a new connection whose client has sent nothing. Returns the errno name or the byte
 * count.
 */
async function readFromSilentClient(t: Test, listener: Listener): Promise<string> {
  await connectQueued(t, listener)
  const fd = accept(listener.fd)
  const readResult = read(fd, Buffer.alloc(8))
  close(fd)
  return readResult < 0 ? errnoName(readResult) : `${readResult} bytes`
}

interface Tampering {
  readonly title: string
  readonly tamper: (listener: Listener, t: Test) => unknown
  readonly done: readonly string[]
  /** The errno with which the repair fails. */
  readonly code?: string
}

const tamperings: readonly Tampering[] = [
  { title: 'made blocking', tamper: ({ fd }) => setNonBlocking(fd, false), done: ['blocking'] },
  {
    title: 'with its backlog set to 0',
    tamper: ({ fd }) => binding.listen(fd, 0),
    done: ['backlog'],
  },
  {
    title: 'with a long SO_LINGER',
    tamper: ({ fd }) => binding.setLinger(fd, 3_600),
    done: ['SO_LINGER'],
  },
  { title: 'with SO_LINGER 0', tamper: ({ fd }) => binding.setLinger(fd, 0), done: ['SO_LINGER'] },
  {
    title: 'with TCP_DEFER_ACCEPT set',
    tamper: ({ fd }) => binding.setOption(fd, 'TCP_DEFER_ACCEPT', 1),
    done: ['TCP_DEFER_ACCEPT'],
  },
  { title: 'shut down', tamper: ({ fd }) => binding.shutdownRead(fd), done: ['shut'] },
  {
    title: 'shut down twice and made blocking',
    tamper({ fd }) {
      setNonBlocking(fd, false)
      for (let kid = 0; kid < 2; kid++) binding.shutdownRead(fd)
    },
    done: ['shut', 'blocking'],
  },
  {
    title: 'moved to another port',
    tamper({ fd }) {
      binding.shutdownRead(fd)
      binding.listen(fd, 8)
    },
    done: ['shut'],
  },
  {
    title: 'bound to another port',
    async tamper({ fd }, t) {
      const otherListener = await openTestListener(t)
      const port = portOf(otherListener)
      binding.shutdownRead(otherListener.fd)
      binding.shutdownRead(fd)
      t.equal(binding.bindTcp(fd, anyPort.host, port), 0)
      binding.listen(fd, 8)
    },
    done: ['shut'],
    code: 'EINVAL',
  },
  {
    title: 'shut down, whose port another socket has taken',
    async tamper(listener, t) {
      binding.shutdownRead(listener.fd)
      await openTestListener(t, { ...anyPort, port: portOf(listener) })
    },
    done: ['shut'],
    code: 'EADDRINUSE',
  },
]

for (const { title, tamper, done, code } of tamperings) {
  test(`ListenerGuard: detects a listener ${title}`, { skip }, async (t) => {
    const listener = await openTestListener(t)
    const expected = readListenerState(listener)
    const guard = new ListenerGuard([listener], { takesOrders: true, backlog: 8 })
    t.strictSame(guard.checkAndRepair(allOpen), [])
    await tamper(listener, t)
    t.strictSame(
      guard.checkAndRepair(allClosed),
      [],
      'a listener that the server has closed is skipped',
    )
    t.strictSame(guard.checkAndRepair(allOpen), [{ listener: 0, done, code }])
    t.strictSame(guard.checkAndRepair(allOpen), [], 'the change is reported only once')
    if (code !== undefined) return
    t.strictSame(readListenerState(listener), expected)
    t.equal(await readFromSilentClient(t, listener), 'EAGAIN', 'a new connection does not read EOF')
  })
}

test('ListenerGuard: restores an explicit port and inherited socket options', {
  skip,
}, async (t) => {
  const first = await openListener({ ...anyPort, host: '::1' }, 8)
  closeListener(first)
  const listener = await openTestListener(t, { ...anyPort, host: '::1', port: portOf(first) })
  binding.setLinger(listener.fd, 5)
  binding.setOption(listener.fd, 'TCP_DEFER_ACCEPT', 10)
  const expected = readListenerState(listener)
  // The kernel rounds the value up, because it stores a number of retries.
  t.match(expected, { SO_LINGER: 5, TCP_DEFER_ACCEPT: 15 })
  const guard = new ListenerGuard([listener], { takesOrders: true, backlog: 8 })
  binding.setLinger(listener.fd, -1)
  binding.setOption(listener.fd, 'TCP_DEFER_ACCEPT', 0)
  binding.shutdownRead(listener.fd)
  guard.checkAndRepair(allOpen)
  t.strictSame(readListenerState(listener), expected)
})

test("ListenerGuard: restores a Unix listener's backlog size, but cannot undo its shutdown", {
  skip,
}, async (t) => {
  const listener = await openTestListener(t, anyPath(t))
  const guard = new ListenerGuard([listener], { takesOrders: true, backlog: 8 })
  binding.listen(listener.fd, 0)
  t.strictSame(guard.checkAndRepair(allOpen), [])
  // A backlog of 0 would take one connection and refuse the next with EAGAIN.
  const path = listener.address.kind === 'unix' ? listener.address.path : ''
  const sockets = [1, 2, 3].map(() => connect(path).on('error', () => {}))
  await Promise.all(sockets.map((socket) => once(socket, 'connect')))
  for (const socket of sockets) socket.destroy()
  binding.shutdownRead(listener.fd)
  t.ok(backlogLength(listener) < 0, 'a shut-down listener does not look permanently busy')
  t.strictSame(guard.checkAndRepair(allOpen), [{ listener: 0, done: ['shut'], code: 'EINVAL' }])
})

test('ListenerGuard: for a server that calls accept() itself, only a shutdown is repaired', {
  skip,
}, async (t) => {
  const listener = await openTestListener(t)
  const guard = new ListenerGuard([listener], { takesOrders: false, backlog: 8 })
  setNonBlocking(listener.fd, false)
  binding.listen(listener.fd, 3)
  t.strictSame(guard.checkAndRepair(allOpen), [])
  t.equal(isNonBlocking(listener.fd), false)
  binding.shutdownRead(listener.fd)
  t.match(guard.checkAndRepair(allOpen), [{ done: ['shut'] }])
})

test('repairListener: an invalid descriptor gives EBADF and never throws', { skip }, async (t) => {
  const invalidListener = { ...(await openTestListener(t)), fd: 987_654 }
  const expected = readListenerState(invalidListener)
  for (const stateKey of Object.keys(expected) as (keyof typeof expected)[]) {
    t.equal(repairListener(invalidListener, stateKey, expected), 'EBADF', stateKey)
  }
})

test('shed: never blocks, neither in accept nor on a client that does not read', async (t) => {
  const listener = await openTestListener(t)
  setNonBlocking(listener.fd, false)
  // If this is broken, it blocks the whole process.
  t.strictSame(shedConnections(listener, 1, undefined), { count: 0 })
  t.equal(isNonBlocking(listener.fd), true)
  // A kid could set this, and accepted connections inherit it.
  binding.setLinger(listener.fd, 3_600)
  const client = binding.socket(4)
  binding.connectTcp(client, '127.0.0.1', portOf(listener))
  await waitUntil(() => backlogLength(listener) > 0, 'the client to be in the backlog')
  // More than the client's receive buffer holds. If this is broken, it blocks for an hour.
  const reply = { overloadReply: 'x'.repeat(1 << 20), lingeringClose: new LingeringClose() }
  t.strictSame(shedConnections(listener, 1, reply), { count: 1 })
  reply.lingeringClose.closeAll()
  close(client)
})

test("ListenerGuard: resets a backlog size that it cannot read only on preforkd's own Unix sockets", async (t) => {
  const [tcp, unix] = [await openTestListener(t), await openTestListener(t, anyPath(t))]
  for (const [what, listener, takesOrders, expected] of [
    ['ours', unix, true, [5]],
    ['a server that accepts by itself', unix, false, []],
    ['inherited', { ...unix, file: undefined }, true, []],
    ['readable', { ...tcp, file: unix.file }, true, []],
  ] as const) {
    const backlogs: number[] = []
    fakeCalls(t, { listen: (_fd, backlog) => backlogs.push(backlog) })
    new ListenerGuard([listener], { takesOrders, backlog: 5 }).checkAndRepair(allOpen)
    t.strictSame(backlogs, expected, what)
  }
})

test('ListenerGuard: a backlog size that the system has lowered is reported once', {
  skip,
}, async (t) => {
  const guard = new ListenerGuard([await openTestListener(t)], { takesOrders: true, backlog: 8 })
  fakeCalls(t, { queueLimit: () => 0 })
  t.match(guard.checkAndRepair(allOpen), [{ done: ['backlog'] }])
  t.strictSame(guard.checkAndRepair(allOpen), [])
})

test('readListenerState: returns an errno for each property that cannot be read', {
  skip,
}, async (t) => {
  const listener = await openTestListener(t)
  const elsewhere = { ...listener, address: { ...anyPort, host: '::1', port: portOf(listener) } }
  t.equal(readListenerState(elsewhere).shut, 1, 'the same port on another host is a change')
  const fail = failsWith('EIO')
  fakeCalls(t, { getStatusFlags: fail, readOption: fail, getSocketName: fail, bindTcp: fail })
  const state = readListenerState({ ...listener, depthKnown: false })
  t.match(state, { shut: 1, blocking: fail(), SO_LINGER: fail(), backlog: failsWith('ENOTSUP')() })
  t.equal(repairListener(listener, 'blocking', state), 'EIO')
  t.equal(repairListener(listener, 'shut', state), 'EIO')
})

test('guardListeners: logs tampering with a listener, and stops the server only if a repair fails', {
  skip,
}, async (t) => {
  const sockets = [await openTestListener(t), await openTestListener(t), await openTestListener(t)]
  const failures: string[] = []
  const fail = (error: Error) => failures.push(error.message)
  const server = Object.assign(new ScriptedServer(), {
    allListeners: sockets.slice(0, 2),
    stopWithError: fail,
  })
  Object.assign(server.scenario.state, {
    listeners: [true, false, true].map((open) => ({ open })),
  })
  const feature = guardListeners(server.view)
  feature.beforeFirstSpawn?.()
  feature.watchListener(2, sockets[2] as Listener)
  for (const { fd } of sockets) setNonBlocking(fd, false)
  feature.onTick?.()
  const repaired = { type: 'listenerTampered', done: ['blocking'], code: undefined }
  t.strictSame(
    server.dispatched,
    [0, 2].map((listener) => ({ ...repaired, listener })),
  )

  const address = `127.0.0.1:${portOf(sockets[0] as Listener)}`
  for (const event of [
    { type: 'overloadBegan' },
    { ...repaired, listener: 9 },
    { type: 'listenerTampered', listener: 0, done: ['backlog'], code: 'EINVAL' },
  ]) {
    feature.onEvent?.(event as never)
  }
  t.strictSame(server.takeLines(), [
    'error: a kid has tampered with the listener : the socket that all kids share was set to blocking mode; this was repaired',
    `error: a kid has tampered with the listener ${address}: the socket that all kids share had its backlog changed; this cannot be repaired`,
  ])
  t.match(failures.join('\n'), /^listening again at \S+ failed with EINVAL .*$/)
})
