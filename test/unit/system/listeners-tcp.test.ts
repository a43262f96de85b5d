/** TCP listeners: backlog length, accept, flags, address families and errors. */

import dns from 'node:dns/promises'
import { setImmediate } from 'node:timers/promises'
import { type Test, test } from 'tap'
import { ListenError } from '../../../src/common/errors.js'
import {
  formatListenAddress,
  type ListenAddress,
  parseListenAddress,
  type TcpAddress,
} from '../../../src/options/listen-address.js'
import { binding } from '../../../src/system/binding.js'
import { accept, close } from '../../../src/system/descriptors.js'
import { negatedErrno } from '../../../src/system/errno.js'
import {
  backlogLength,
  closeListener,
  closeListenerForAllProcesses,
  hasPendingHandshakes,
  type Listener,
  readBacklogStats,
  refuseNewClients,
  reopenListener,
  reopenOnNewPort,
  shutDownListener,
} from '../../../src/system/sockets/listeners.js'
import { openListener } from '../../../src/system/sockets/open-listener.js'
import {
  type OpenListener,
  openListenerGroups,
  openListeners,
} from '../../../src/system/sockets/open-listeners.js'
import { addressOfDescriptor, describeDescriptor } from '../../../src/system/sockets/socket-name.js'
import { listOpenFds } from '../../support/harness/processes.js'
import { replaceProperties } from '../../support/harness/replace.js'
import { type Errno, errnoError, failsWith, fakeCalls } from './fakes.js'
import { connectClient, createDescriptorLeakCheck, descriptorFlags, until } from './observe.js'
import { acceptConnection, anyPort, connectQueued, openTestListener, portOf } from './sockets.js'

const assertNoLeak = createDescriptorLeakCheck()

test('TCP listener: resolves port 0, keeps its name, and is close-on-exec and non-blocking', async (t) => {
  const { listener, fd } = await acceptConnection(t)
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
  t.same(descriptorFlags(listener.fd), { nonBlocking: true, closeOnExec: true })
  t.same(descriptorFlags(fd), { nonBlocking: true, closeOnExec: true })
  close(fd)
})

test('backlogLength: returns the exact length, 0 or 1 if that is unknown, or an errno', async (t) => {
  const listener = await openListener(anyPort, 128)
  const unknownDepthListener = { ...listener, depthKnown: false }
  const depths = () => [backlogLength(listener), backlogLength(unknownDepthListener)]
  t.equal(listener.depthKnown, process.platform === 'linux')
  t.strictSame(depths(), [0, 0])
  const sockets = []
  for (let n = 1; n <= 20; n++) sockets.push(await connectQueued(t, listener))
  // A reset connection still counts, and accept still returns it.
  sockets[0]?.resetAndDestroy()
  for (let n = 20; n > 0; n--) {
    t.strictSame(depths(), [n, 1])
    close(accept(listener.fd))
  }
  t.strictSame(depths(), [0, 0])
  t.equal(accept(listener.fd), negatedErrno('EAGAIN'))
  if (listener.depthKnown) t.match(readBacklogStats(listener), { limit: 128, overflows: 0 })
  closeListener(listener)
  t.strictSame(readBacklogStats(listener), { limit: undefined, overflows: undefined })
  t.strictSame(depths(), [negatedErrno('EBADF'), negatedErrno('EBADF')])
  const fd = binding.socket(4)
  t.equal(backlogLength({ ...listener, fd }), negatedErrno('EINVAL'))
  close(fd)
})

test("closeListenerForAllProcesses: also stops listening on the kids' copies of the descriptor", async (t) => {
  if (process.platform !== 'linux') return t.pass('Linux only')
  const listener = await openListener(anyPort, 8)
  const kidCopy = binding.duplicate(listener.fd, 3)
  const socket = await connectQueued(t, listener)
  closeListenerForAllProcesses(listener)
  await until(() => socket.closed)
  await t.rejects(connectClient(listener.address), { code: 'ECONNREFUSED' })
  await openTestListener(t, listener.address)
  close(kidCopy)
})

test('refuseNewClients: leaves an inherited listener alone', async (t) => {
  const listener = await openTestListener(t)
  t.equal(refuseNewClients({ ...listener, inherited: true }), false)
  await connectQueued(t, listener)
  t.equal(refuseNewClients(listener), process.platform === 'linux', 'our own listener does refuse')
})

for (const host of ['127.0.0.1', '::']) {
  test(`refuseNewClients: on ${host}, keeps the backlog and admits no new client`, {
    skip: process.platform !== 'linux' && 'needs Linux',
  }, async (t) => {
    const listener = await openTestListener(t, { ...anyPort, host })
    const address = {
      ...anyPort,
      host: host === '::' ? '127.0.0.1' : host,
      port: portOf(listener),
    }
    const earlyClient = await connectQueued(t, listener, address)
    t.equal(refuseNewClients(listener), true)
    const lateClient = connectClient(address).then(
      (socket) => void socket.destroy(),
      (error) => error.code,
    )
    // By then it has sent its SYN, which loopback delivers inside connect().
    await setImmediate()
    earlyClient.write('x')
    const fd = accept(listener.fd)
    await until(() => binding.peek(fd, Buffer.alloc(1)) === 1)
    t.equal(backlogLength(listener), 0, 'the late client is not in the backlog')
    close(fd)
    // If its SYN was dropped, the retransmission is refused.
    binding.shutdownRead(listener.fd)
    t.equal(await lateClient, 'ECONNREFUSED')
  })
}

test('TCP listener: resolves a host name', async (t) => {
  const { address } = await openTestListener(t, { ...anyPort, host: 'localhost' })
  t.match(address, { host: /^(127\.0\.0\.1|::1)$/ })
})

test('TCP listener: :: accepts both IPv4 and IPv6', async (t) => {
  const listener = await openTestListener(t, { ...anyPort, host: '::' })
  const port = portOf(listener)
  t.equal(formatListenAddress(listener.address), `[::]:${port}`)
  for (const host of ['127.0.0.1', '::1'])
    await connectQueued(t, listener, { ...anyPort, host, port })
})

/** Opens a bare port and returns its addresses. */
async function openBarePort(t: Test, port: number) {
  const listeners = await openListeners([{ kind: 'loopback', name: 'web', port }], 8)
  t.teardown(() => listeners.forEach(closeListener))
  return listeners.map(({ address }) => address as { host: string; port: number })
}

test('bare port: listens on 127.0.0.1 and ::1', async (t) => {
  const [four, six] = await openBarePort(t, 0)
  t.match(four, { host: '127.0.0.1' })
  t.match(six, { host: '::1', port: four?.port })
})

test('bare port: fails if another server has it on ::1', async (t) => {
  const port = portOf(await openTestListener(t, { ...anyPort, host: '::1' }))
  const before = listOpenFds()
  await t.rejects(openBarePort(t, port), {
    message: `cannot listen on [::1]:${port}: another socket already listens there; stop its server or choose another port`,
  })
  t.same(listOpenFds(), before)
})

/**
 * Opens an IPv6-only and an IPv4 listener on the same port. Retries, because another program may
 * have that IPv4 port.
 */
async function openBothFamilies(t: Test, tries = 10): Promise<[six: Listener, four: Listener]> {
  const ipv6Listener = await openTestListener(t, { ...anyPort, host: '::', ipv6Only: true })
  try {
    return [
      ipv6Listener,
      await openTestListener(t, { ...anyPort, host: '0.0.0.0', port: portOf(ipv6Listener) }),
    ]
  } catch (error) {
    if (tries === 1) throw error
    return openBothFamilies(t, tries - 1)
  }
}

test('TCP listener: ipv6Only leaves the port free for IPv4', async (t) => {
  const [six, four] = await openBothFamilies(t)
  const port = portOf(six)
  t.equal(formatListenAddress(six.address), `[::]:${port}?ipv6only=1`)
  t.equal(describeDescriptor(six.fd), `[::]:${port}`)
  await connectQueued(t, six, { ...anyPort, host: '::1', port })
  t.equal(backlogLength(four), 0)
})

test('TCP listener: can reuse a port with connections in TIME_WAIT', async (t) => {
  const first = await openListener(anyPort, 8)
  const socket = (await connectQueued(t, first)).resume()
  close(accept(first.fd))
  await until(() => socket.closed)
  closeListener(first)
  await openTestListener(t, first.address)
})

test('TCP listener: each failure has the address and a remedy, and leaks no descriptor', async (t) => {
  const port = portOf(await openTestListener(t))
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
  const before = listOpenFds()
  for (const [address, code, expectedError] of cases) {
    const error = await openListener(address, 8).catch((error) => error)
    t.type(error, ListenError)
    t.match(error, { message: expectedError, cause: { code: new RegExp(code) } })
    t.notMatch(error.message, /\n/)
  }
  t.same(listOpenFds(), before)
})

test('addon: throws for arguments that do not convert, and returns errnos for invalid values', async (t) => {
  t.throws(() => binding.accept('3' as unknown as number), TypeError)
  t.throws(() => binding.read(0, 'text' as unknown as Uint8Array), TypeError)
  t.throws(() => (binding.listen as (fd: number) => number)(3), TypeError)
  t.equal(binding.socket(5 as 4), negatedErrno('EAFNOSUPPORT'))
  t.equal(binding.bindTcp(0, 'localhost', 1), negatedErrno('EINVAL'))
  t.equal(binding.setOption(0, 'SO_NONSENSE' as 'SO_REUSEADDR', 1), negatedErrno('ENOPROTOOPT'))
  t.equal(binding.getSocketName(-1), negatedErrno('EBADF'))
  t.equal(binding.getPeerName(-1), negatedErrno('EBADF'))
  t.throws(() => describeDescriptor(-1), { code: 'EBADF' })
})

/** No other test uses this address, so a port that is released for a moment stays free. */
const privateAddress = { ...anyPort, host: '127.0.0.66' }

test('reopenListener: a listener that was shut down gets its port back, unless that was taken', async (t) => {
  const listener = await openTestListener(t, privateAddress)
  t.strictSame(addressOfDescriptor(listener.fd), { host: '127.0.0.66', port: portOf(listener) })
  // The first shutdown releases the port that the kernel chose, and the second one keeps it.
  for (const backlog of [5, 6]) {
    shutDownListener(listener)
    t.equal(backlogLength(listener), negatedErrno('EINVAL'))
    reopenListener(listener, backlog)
    t.equal(describeDescriptor(listener.fd), formatListenAddress(listener.address))
    t.equal(readBacklogStats(listener).limit, backlog)
  }
  shutDownListener(listener)
  await openTestListener(t, listener.address)
  t.throws(() => reopenListener(listener, 8), /another socket already listens there/)
  fakeCalls(t, { bindTcp: failsWith('EADDRNOTAVAIL') })
  t.throws(() => reopenListener(listener, 8), /this machine has no address/)
})

test('reopenOnNewPort: listens on a new port, or returns undefined', async (t) => {
  const listener = await openTestListener(t, privateAddress)
  shutDownListener(listener)
  t.equal(reopenOnNewPort({ ...listener, inherited: true }, 8), undefined)
  for (const call of ['bindTcp', 'listen', 'getSocketName']) {
    const fd = binding.socket(4)
    const restore = fakeCalls(t, { [call]: failsWith('ENOBUFS') })
    t.equal(reopenOnNewPort({ ...listener, fd }, 8), undefined, `${call} fails`)
    restore()
    close(fd)
  }
  const reopened = reopenOnNewPort(listener, 8) as Listener
  t.equal(describeDescriptor(listener.fd), formatListenAddress(reopened.address))
  await connectQueued(t, reopened)
})

test('shutDownListener: an inherited listener keeps listening for its owner', async (t) => {
  const listener = await openTestListener(t)
  shutDownListener({ ...listener, inherited: true })
  t.equal(backlogLength(listener), 0)
})

test('draining listener: assumes pending handshakes and new clients if a system call fails', async (t) => {
  const listener = await openTestListener(t)
  for (const result of [0, 1, negatedErrno('EPERM')]) {
    fakeCalls(t, { halfOpen: () => result })
    t.equal(hasPendingHandshakes(listener), result !== 0, `handshakes: ${result}`)
  }
  t.equal(hasPendingHandshakes({ ...listener, inherited: true }), false)
  fakeCalls(t, { refuseNew: failsWith('EPERM') })
  t.equal(refuseNewClients(listener), false)
})

test('readBacklogStats: reports a limit of 0, and nothing if the backlog length is unreliable', async (t) => {
  const listener = await openTestListener(t, anyPort, 0)
  t.strictSame(readBacklogStats(listener), { limit: 0, overflows: 0 })
  t.strictSame(readBacklogStats({ ...listener, depthKnown: false }), {
    limit: undefined,
    overflows: undefined,
  })
})

test('TCP listener: :: falls back to IPv4 only if IPv6 is missing and optional', async (t) => {
  const { bindTcp } = binding
  const cases: [Errno, Partial<TcpAddress>, string][] = [
    ['EAFNOSUPPORT', {}, '0.0.0.0'],
    ['EADDRNOTAVAIL', {}, '0.0.0.0'],
    ['EPERM', {}, 'EPERM'],
    ['EAFNOSUPPORT', { ipv6Only: true }, 'EAFNOSUPPORT'],
  ]
  for (const [errno, more, expected] of cases) {
    fakeCalls(t, {
      bindTcp: (fd, host, port) => (host === '::' ? negatedErrno(errno) : bindTcp(fd, host, port)),
    })
    const outcome = await openTestListener(t, { ...anyPort, host: '::', ...more }).then(
      ({ address }) => (address as TcpAddress).host,
      (error) => error.cause.code,
    )
    t.equal(outcome, expected, errno)
  }
})

test('TCP listener: an error names the step that failed, and leaks nothing', async (t) => {
  const before = listOpenFds()
  for (const [call, step] of [
    ['socket', 'opening a socket'],
    ['setOption', 'binding the socket'],
    ['listen', 'binding the socket'],
    ['getSocketName', 'binding the socket'],
  ] as const) {
    const restore = fakeCalls(t, { [call]: failsWith('EIO') })
    await t.rejects(openListener(anyPort, 8), { message: `: ${step} failed with EIO;` }, call)
    restore()
  }
  replaceProperties(t, dns, { lookup: () => Promise.reject(errnoError('EIO')) })
  await t.rejects(openListener({ ...anyPort, host: 'localhost' }, 8), /looking up the host name/)
  t.same(listOpenFds(), before)
  const numeric = await openTestListener(t)
  t.hasStrict(numeric, { inherited: false, file: undefined }, 'a numeric host needs no lookup')
})

test('opening listeners: the link-local addresses of a host name are skipped', async (t) => {
  const addresses = ['fe80::1', 'FEBF::1%lo', '127.0.0.1', '::1'].map((address) => ({ address }))
  replaceProperties(t, dns, { lookup: async () => addresses })
  const listener = await openListener({ ...anyPort, host: 'app.test' }, 8)
  t.teardown(() => close(listener.fd))
  t.match(describeDescriptor(listener.fd), /^127\.0\.0\.1:/)
})

test('opening listeners: a missing addon is not blamed on the address', async (t) => {
  const error = new Error('no build found')
  fakeCalls(t, {
    pageSize() {
      throw error
    },
  })
  await t.rejects(openListener(anyPort, 8), error)
  await t.rejects(openListeners([], 8), error)
})

/** Opens addresses without binding them. Port 0 becomes 5000, and `errors` is by host. */
async function planListeners(
  texts: readonly string[],
  { existing = [], errors = {} }: { existing?: string[]; errors?: Record<string, Errno> } = {},
): Promise<string[][]> {
  const toListener = (address: ListenAddress, fd = -1) => ({ address, fd }) as Listener
  const open: OpenListener = async (address) => {
    const { host, port } = address as TcpAddress
    const code = errors[host]
    if (code !== undefined) throw new Error(`${host} ${code}`, { cause: errnoError(code) })
    return toListener({ ...address, port: port || 5000 } as TcpAddress, binding.socket(4))
  }
  const parse = (text: string) => parseListenAddress(text)
  const others = existing.map((text) => toListener(parse(text)))
  const groups = await openListenerGroups(texts.map(parse), 8, others, open)
  groups.flat().forEach(closeListener)
  return groups.map((group) => group.map(({ address }) => formatListenAddress(address)))
}

test('bare port: skips the loopback addresses that another listener covers', async (t) => {
  const [four, six] = ['127.0.0.1:80', '[::1]:80']
  for (const [other, expected] of [
    ['[::]:80', []],
    ['[::]:80?ipv6only=1', [four]],
    ['0.0.0.0:80', [six]],
    [four, [six]],
    [six, [four]],
    ['127.0.0.2:80', [four, six]],
    ['[::]:81', [four, six]],
    ['unix:/s', [four, six]],
  ] as const) {
    t.strictSame(await planListeners(['80', other]), [expected, [other]], `before ${other}`)
    t.strictSame(await planListeners(['80'], { existing: [other] }), [expected], `beside ${other}`)
  }
})

test('bare port: skips ::1 only if IPv6 is unavailable, or an ephemeral port is taken there', async (t) => {
  const before = listOpenFds()
  for (const [port, host, errno, expected] of [
    ['80', '::1', 'EAFNOSUPPORT', '127.0.0.1:80'],
    ['80', '::1', 'EADDRNOTAVAIL', '127.0.0.1:80'],
    ['0', '::1', 'EADDRINUSE', '127.0.0.1:5000'],
    ['80', '::1', 'EADDRINUSE', undefined],
    ['0', '::1', 'EPERM', undefined],
    ['80', '127.0.0.1', 'EADDRNOTAVAIL', undefined],
  ] as const) {
    const plan = planListeners([port, 'unix:/s'], { errors: { [host]: errno } })
    if (expected === undefined) await t.rejects(plan, { message: `${host} ${errno}` })
    else t.strictSame(await plan, [[expected], ['unix:/s']])
  }
  t.same(listOpenFds(), before, 'a failure closes the other listeners')
})

test('the TCP listener tests leave no descriptor open', assertNoLeak)
