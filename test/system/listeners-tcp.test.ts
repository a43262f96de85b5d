/** TCP listeners: the queue's length, accepting, flags, families and what goes wrong. */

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
  'port 0 becomes the real port, the name stays, and all is close-on-exec and non-blocking',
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
  'waiting is the length of the queue, or 1 and 0 where that is not known, or an errno',
  async (t) => {
    const listener = await openListener(anyPort, 128)
    const unknown = { ...listener, depthKnown: false }
    const depths = () => [waiting(listener), waiting(unknown)]
    t.equal(listener.depthKnown, process.platform === 'linux')
    t.strictSame(depths(), [0, 0])
    const sockets = []
    for (let n = 1; n <= 20; n++) sockets.push(await queued(t, listener))
    // It still counts, and accept succeeds on it.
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

t.test('a retired listener is closed for those who share it too', async (t) => {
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

t.test('a listener that was handed in goes on taking clients for its owner', async (t) => {
  const listener = await listening(t)
  t.equal(refuseNew({ ...listener, inherited: true }), false)
  await queued(t, listener)
  t.equal(refuseNew(listener), process.platform === 'linux', 'one of our own does not')
})

for (const host of ['127.0.0.1', '::']) {
  t.test(
    `refuseNew on ${host} keeps the backlog, and lets no new client in`,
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
      // By then it has sent its SYN, which loopback delivers within connect().
      await setImmediate()
      early.write('x')
      const fd = accept(listener.fd)
      await until(() => binding.peek(fd, Buffer.alloc(1)) === 1)
      t.equal(waiting(listener), 0, 'the late client is not in the backlog')
      close(fd)
      // If its SYN was dropped, it is refused when it sends that again.
      binding.shutdownRead(listener.fd)
      t.equal(await late, 'ECONNREFUSED')
    },
  )
}

t.test('a host name is looked up', async (t) => {
  const { address } = await listening(t, { ...anyPort, host: 'localhost' })
  t.match(address, { host: /^(127\.0\.0\.1|::1)$/ })
})

t.test('a listener for all addresses has clients of both families', async (t) => {
  const listener = await listening(t, { ...anyPort, host: '::' })
  const port = portOf(listener)
  t.equal(formatListenAddress(listener.address), `[::]:${port}`)
  for (const host of ['127.0.0.1', '::1']) await queued(t, listener, { ...anyPort, host, port })
})

/** The addresses at which a port alone listens. */
async function loopback(t: Test, port: number) {
  const listeners = await openListeners([{ kind: 'loopback', name: 'web', port }], 8)
  t.teardown(() => listeners.forEach(closeListener))
  return listeners.map(({ address }) => address as { host: string; port: number })
}

t.test('a port alone listens at both addresses of this machine', async (t) => {
  const [four, six] = await loopback(t, 0)
  t.match(four, { host: '127.0.0.1' })
  t.match(six, { host: '::1', port: four?.port })
})

t.test('a port that another server has at one of them is refused', async (t) => {
  const port = portOf(await listening(t, { ...anyPort, host: '::1' }))
  const before = descriptorsOf()
  await t.rejects(loopback(t, port), {
    message: `cannot listen on [::1]:${port}: another socket already listens there; stop its server or choose another port`,
  })
  t.same(descriptorsOf(), before)
})

/** Listeners at the same port, one for each family. Another program may have chosen that port for IPv4. */
async function openedForEach(t: Test, tries = 10): Promise<[six: Listener, four: Listener]> {
  const six = await listening(t, { ...anyPort, host: '::', ipv6Only: true })
  try {
    return [six, await listening(t, { ...anyPort, host: '0.0.0.0', port: portOf(six) })]
  } catch (error) {
    if (tries === 1) throw error
    return openedForEach(t, tries - 1)
  }
}

t.test('a listener for IPv6 alone leaves the port free for IPv4', async (t) => {
  const [six, four] = await openedForEach(t)
  const port = portOf(six)
  t.equal(formatListenAddress(six.address), `[::]:${port}?ipv6only=1`)
  t.equal(describeDescriptor(six.fd), `[::]:${port}`)
  await queued(t, six, { ...anyPort, host: '::1', port })
  t.equal(waiting(four), 0)
})

t.test('a port with connections of a former server in TIME_WAIT can be had', async (t) => {
  const first = await openListener(anyPort, 8)
  const socket = (await queued(t, first)).resume()
  close(accept(first.fd))
  await until(() => socket.closed)
  closeListener(first)
  await listening(t, first.address)
})

t.test(
  'each failure is one sentence with the address and a remedy, and leaves nothing open',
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

t.test('the system calls trust their caller but refuse what does not convert', async (t) => {
  t.throws(() => binding.accept('3' as unknown as number), TypeError)
  t.throws(() => binding.read(0, 'text' as unknown as Uint8Array), TypeError)
  t.throws(() => (binding.listen as (fd: number) => number)(3), TypeError)
  t.equal(binding.socket(5 as 4), negated('EAFNOSUPPORT'))
  t.equal(binding.bindTcp(0, 'localhost', 1), negated('EINVAL'))
  t.equal(binding.setOption(0, 'SO_NONSENSE' as 'SO_REUSEADDR', 1), negated('ENOPROTOOPT'))
  t.equal(binding.getSocketName(-1), negated('EBADF'))
  t.equal(binding.getPeerName(-1), negated('EBADF'))
  t.throws(() => describeDescriptor(-1), { code: 'EBADF' })
})

t.test('no descriptor is left open', nothingIsLeft)
