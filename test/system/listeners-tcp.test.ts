/** TCP listeners: backlog length, accept, flags, address families and errors. */

import { setImmediate } from 'node:timers/promises'
import t, { type Test } from 'tap'
import { ListenError } from '../../src/errors.js'
import { formatListenAddress } from '../../src/options/listen-address.js'
import { binding } from '../../src/system/binding.js'
import { accept, close } from '../../src/system/descriptors.js'
import { negated } from '../../src/system/errno.js'
import { backlogOf } from '../../src/system/sockets/backlog.js'
import {
  closeListener,
  type Listener,
  refuseNew,
  retireListener,
  waiting,
} from '../../src/system/sockets/listeners.js'
import { openListener } from '../../src/system/sockets/new-listener.js'
import { openListeners } from '../../src/system/sockets/open-listeners.js'
import { describeDescriptor } from '../../src/system/sockets/socket-name.js'
import { descriptorsOf } from '../harness/processes.js'
import { client, flagsOf, sameDescriptors, until } from './observe.js'
import { anyPort, connection, listening, portOf, queued } from './sockets.js'

const nothingIsLeft = sameDescriptors()

t.test(
  'TCP listener: resolves port 0, keeps its name, and is close-on-exec and non-blocking',
  async (t) => {
    const { listener, fd } = await connection(t)
    const port = portOf(listener)
    t.ok(port > 0)
    t.equal(listener.name, 'web')
    t.equal(formatListenAddress(listener.address), `127.0.0.1:${port}`)
    t.equal(describeDescriptor(listener.fd), `127.0.0.1:${port}`)
    t.same(binding.getSocketName(listener.fd), {
      family: 'tcp4',
      host: '127.0.0.1',
      port,
      path: '',
    })
    t.same(flagsOf(listener.fd), { nonBlocking: true, closeOnExec: true })
    t.same(flagsOf(fd), { nonBlocking: true, closeOnExec: true })
    close(fd)
  },
)

t.test(
  'backlogLength: is the exact length, or 0 or 1 if that is unknown, or an errno',
  async (t) => {
    const listener = await openListener(anyPort, 128)
    const unknown = { ...listener, depthKnown: false }
    const depths = () => [waiting(listener), waiting(unknown)]
    t.equal(listener.depthKnown, process.platform === 'linux')
    t.strictSame(depths(), [0, 0])
    const sockets = []
    for (let n = 1; n <= 20; n++) sockets.push(await queued(t, listener))
    // A reset connection still counts, and accept still returns it.
    sockets[0]?.resetAndDestroy()
    for (let n = 20; n > 0; n--) {
      t.strictSame(depths(), [n, 1])
      close(accept(listener.fd))
    }
    t.strictSame(depths(), [0, 0])
    t.equal(accept(listener.fd), negated('EAGAIN'))
    if (listener.depthKnown) t.match(backlogOf(listener), { limit: 128, overflows: 0 })
    closeListener(listener)
    t.strictSame(backlogOf(listener), { limit: undefined, overflows: undefined })
    t.strictSame(depths(), [negated('EBADF'), negated('EBADF')])
    const fd = binding.socket(4)
    t.equal(waiting({ ...listener, fd }), negated('EINVAL'))
    close(fd)
  },
)

t.test('retireListener: also stops the copies that kids hold', async (t) => {
  if (process.platform !== 'linux') return t.pass('Linux only')
  const listener = await openListener(anyPort, 8)
  const ofKid = binding.duplicate(listener.fd, 3)
  const socket = await queued(t, listener)
  retireListener(listener)
  await until(() => socket.closed)
  await t.rejects(client(listener.address), { code: 'ECONNREFUSED' })
  await listening(t, listener.address)
  close(ofKid)
})

t.test('refuseNewClients: leaves an inherited listener alone', async (t) => {
  const listener = await listening(t)
  t.equal(refuseNew({ ...listener, inherited: true }), false)
  await queued(t, listener)
  t.equal(refuseNew(listener), process.platform === 'linux', 'our own listener does refuse')
})

for (const host of ['127.0.0.1', '::']) {
  t.test(
    `refuseNewClients: on ${host}, keeps the backlog and admits no new client`,
    {
      skip: process.platform !== 'linux' && 'needs Linux',
    },
    async (t) => {
      const listener = await listening(t, { ...anyPort, host })
      const address = {
        ...anyPort,
        host: host === '::' ? '127.0.0.1' : host,
        port: portOf(listener),
      }
      const early = await queued(t, listener, address)
      t.equal(refuseNew(listener), true)
      const late = client(address).then(
        (socket) => void socket.destroy(),
        (error) => error.code,
      )
      // By then it has sent its SYN, which loopback delivers inside connect().
      await setImmediate()
      early.write('x')
      const fd = accept(listener.fd)
      await until(() => binding.peek(fd, Buffer.alloc(1)) === 1)
      t.equal(waiting(listener), 0, 'the late client is not in the backlog')
      close(fd)
      // If its SYN was dropped, the retransmission is refused.
      binding.shutdownRead(listener.fd)
      t.equal(await late, 'ECONNREFUSED')
    },
  )
}

t.test('TCP listener: resolves a host name', async (t) => {
  const { address } = await listening(t, { ...anyPort, host: 'localhost' })
  t.match(address, { host: /^(127\.0\.0\.1|::1)$/ })
})

t.test('TCP listener: :: accepts both IPv4 and IPv6', async (t) => {
  const listener = await listening(t, { ...anyPort, host: '::' })
  const port = portOf(listener)
  t.equal(formatListenAddress(listener.address), `[::]:${port}`)
  for (const host of ['127.0.0.1', '::1']) await queued(t, listener, { ...anyPort, host, port })
})

/** Opens a bare port and returns its addresses. */
async function loopback(t: Test, port: number) {
  const listeners = await openListeners([{ kind: 'loopback', name: 'web', port }], 8)
  t.teardown(() => listeners.forEach(closeListener))
  return listeners.map(({ address }) => address as { host: string; port: number })
}

t.test('bare port: listens on 127.0.0.1 and ::1', async (t) => {
  const [four, six] = await loopback(t, 0)
  t.match(four, { host: '127.0.0.1' })
  t.match(six, { host: '::1', port: four?.port })
})

t.test('bare port: fails if another server has it on ::1', async (t) => {
  const port = portOf(await listening(t, { ...anyPort, host: '::1' }))
  const before = descriptorsOf()
  await t.rejects(loopback(t, port), {
    message: `cannot listen on [::1]:${port}: another socket already listens there; stop its server or choose another port`,
  })
  t.same(descriptorsOf(), before)
})

/**
 * Opens an IPv6-only and an IPv4 listener on the same port. Retries, because another program may
 * have that IPv4 port.
 */
async function openedForEach(t: Test, tries = 10): Promise<[six: Listener, four: Listener]> {
  const six = await listening(t, { ...anyPort, host: '::', ipv6Only: true })
  try {
    return [six, await listening(t, { ...anyPort, host: '0.0.0.0', port: portOf(six) })]
  } catch (error) {
    if (tries === 1) throw error
    return openedForEach(t, tries - 1)
  }
}

t.test('TCP listener: ipv6Only leaves the port free for IPv4', async (t) => {
  const [six, four] = await openedForEach(t)
  const port = portOf(six)
  t.equal(formatListenAddress(six.address), `[::]:${port}?ipv6only=1`)
  t.equal(describeDescriptor(six.fd), `[::]:${port}`)
  await queued(t, six, { ...anyPort, host: '::1', port })
  t.equal(waiting(four), 0)
})

t.test('TCP listener: can reuse a port with connections in TIME_WAIT', async (t) => {
  const first = await openListener(anyPort, 8)
  const socket = (await queued(t, first)).resume()
  close(accept(first.fd))
  await until(() => socket.closed)
  closeListener(first)
  await listening(t, first.address)
})

t.test(
  'TCP listener: each failure has the address and a remedy, and leaks no descriptor',
  async (t) => {
    const port = portOf(await listening(t))
    const cases = [
      [
        { ...anyPort, port },
        'EADDRINUSE',
        /^cannot listen on 127\.0\.0\.1:\d+: another socket already listens there; .*port$/,
      ],
      [
        { ...anyPort, host: '192.0.2.1' },
        'EADDRNOTAVAIL',
        /^cannot listen on 192\.0\.2\.1:0: this machine has no address 192\.0\.2\.1; /,
      ],
      [
        { ...anyPort, host: 'nobody.invalid' },
        'ENOTFOUND|EAI_AGAIN',
        /^cannot listen on nobody\.invalid:0: .*nobody\.invalid.*IP address$/,
      ],
      [{ ...anyPort, host: 'fe80::1%lo' }, 'EINVAL', /scope/],
    ] as const
    const before = descriptorsOf()
    for (const [address, code, sentence] of cases) {
      const error = await openListener(address, 8).catch((error) => error)
      t.type(error, ListenError)
      t.match(error, { message: sentence, cause: { code: new RegExp(code) } })
      t.notMatch(error.message, /\n/)
    }
    t.same(descriptorsOf(), before)
  },
)

t.test(
  'addon: throws for arguments that do not convert, and returns errnos for invalid values',
  async (t) => {
    t.throws(() => binding.accept('3' as unknown as number), TypeError)
    t.throws(() => binding.read(0, 'text' as unknown as Uint8Array), TypeError)
    t.throws(() => (binding.listen as (fd: number) => number)(3), TypeError)
    t.equal(binding.socket(5 as 4), negated('EAFNOSUPPORT'))
    t.equal(binding.bindTcp(0, 'localhost', 1), negated('EINVAL'))
    t.equal(binding.setOption(0, 'SO_NONSENSE' as 'SO_REUSEADDR', 1), negated('ENOPROTOOPT'))
    t.equal(binding.getSocketName(-1), negated('EBADF'))
    t.equal(binding.getPeerName(-1), negated('EBADF'))
    t.throws(() => describeDescriptor(-1), { code: 'EBADF' })
  },
)

t.test('the TCP listener tests leave no descriptor open', nothingIsLeft)
