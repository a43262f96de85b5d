/**
 * Socket activation: which descriptors become listeners, which are rejected and how, and what
 * closing leaves untouched.
 */

import { spawn } from 'node:child_process'
import fs, { existsSync, openSync, unlinkSync } from 'node:fs'
import { join } from 'node:path'
import type { Readable } from 'node:stream'
import { text } from 'node:stream/consumers'
import { type Test, test } from 'tap'
import { ListenError } from '../../../../../../src/common/errors.js'
import { socketActivation } from '../../../../../../src/features/serving/listeners/socket-activation/activation.js'
import type { InheritedSocket } from '../../../../../../src/features/serving/listeners/socket-activation/environment.js'
import { adoptSockets } from '../../../../../../src/features/serving/listeners/socket-activation/system/adopt.js'
import {
  formatListenAddress,
  type ListenAddress,
  parseListenAddress,
} from '../../../../../../src/options/listen-address.js'
import { parseOptions } from '../../../../../../src/options/parse.js'
import type { ActivatedAddress } from '../../../../../../src/parent/loop/features.js'
import { openListeners } from '../../../../../../src/parent/server/open-listeners.js'
import { binding } from '../../../../../../src/system/binding.js'
import {
  accept,
  close,
  openPipe,
  setNonBlocking,
} from '../../../../../../src/system/descriptors.js'
import {
  closeListener,
  closeListenerForAllProcesses,
  type Listener,
} from '../../../../../../src/system/sockets/listeners.js'
import { shortTempDirectory } from '../../../../../support/harness/addresses.js'
import { listOpenFds } from '../../../../../support/harness/processes.js'
import { replaceProperties } from '../../../../../support/harness/replace.js'
import { failsWith, fakeCalls } from '../../../../system/fakes.js'
import {
  connectClient,
  createDescriptorLeakCheck,
  descriptorFlags,
  hangUp,
  until,
  withDefaultTimeout,
} from '../../../../system/observe.js'
import { connectQueued, portOf } from '../../../../system/sockets.js'

const assertNoLeakedFds = createDescriptorLeakCheck()

/** Describes the sockets as if systemd had passed them. */
function inheritedSockets(...sockets: (readonly [fd: number, name?: string])[]): InheritedSocket[] {
  return sockets.map(([fd, name = '']) => ({ fd, name, declaredBy: 'LISTEN_FDS' }))
}

/** Opens a blocking TCP listener, as another program would. */
function openTcpListener(host = '127.0.0.1'): number {
  const fd = binding.socket(host.includes(':') ? 6 : 4)
  binding.bindTcp(fd, host, 0)
  binding.listen(fd, 16)
  setNonBlocking(fd, false)
  return fd
}

function openUnixListener(path: string): number {
  const fd = binding.socket(1)
  binding.bindUnix(fd, path)
  binding.listen(fd, 16)
  return fd
}

function singleListener(listeners: readonly Listener[]): Listener {
  const [first, ...more] = listeners
  if (first === undefined || more.length > 0) throw new Error(`${listeners.length} listeners`)
  return first
}

/** Opens listeners like a server that has inherited `sockets`. */
async function openWithInherited(
  listenAddresses: readonly ListenAddress[],
  sockets?: readonly InheritedSocket[],
): Promise<Listener[]> {
  const options = { ...parseOptions({ handler: 'none' }), listen: listenAddresses, backlog: 8 }
  const listeners = await openListeners(options, undefined, socketActivation(sockets))
  return listeners.map(({ listener }) => listener)
}

function adopt(address: string, sockets: readonly InheritedSocket[] = []): Promise<Listener[]> {
  return openWithInherited([parseListenAddress(address)], sockets)
}

/** Returns the ListenError's message, after asserting that no descriptor changed. */
async function listenErrorMessage(
  t: Test,
  address: string,
  sockets: readonly InheritedSocket[] = [],
): Promise<string> {
  const openFds = listOpenFds()
  try {
    await adopt(address, sockets)
  } catch (error) {
    if (!(error instanceof ListenError)) throw error
    t.same(listOpenFds(), openFds, 'nothing was opened or closed')
    return error.message
  }
  return 'not refused'
}

test('socket activation: an inherited listener becomes non-blocking and close-on-exec', async (t) => {
  const fd = openTcpListener()
  t.notOk(descriptorFlags(fd).nonBlocking)
  const listener = singleListener(await adopt(`fd:${fd}`))
  const port = portOf(listener)
  t.same(listener, {
    fd,
    name: `127.0.0.1:${port}`,
    address: { kind: 'tcp', name: `127.0.0.1:${port}`, host: '127.0.0.1', port },
    depthKnown: process.platform === 'linux',
    file: undefined,
    inherited: true,
  })
  t.same(descriptorFlags(fd), { nonBlocking: true, closeOnExec: true })
  await connectQueued(t, listener)
  closeListener(listener)
})

test('socket activation: the family and address come from the socket', async (t) => {
  const ipv6Listener = singleListener(await adopt(`fd:${openTcpListener('::1')}`))
  t.equal(formatListenAddress(ipv6Listener.address), `[::1]:${portOf(ipv6Listener)}`)
  closeListener(ipv6Listener)
  const path = join(shortTempDirectory(t), 's')
  const unixListener = singleListener(
    await adopt('systemd', inheritedSockets([openUnixListener(path)])),
  )
  t.match(unixListener, {
    name: `unix:${path}`,
    address: { kind: 'unix', path },
    depthKnown: false,
  })
  closeListener(unixListener)
})

test('socket activation: an explicit name overrides the inherited name, which overrides the address', async (t) => {
  const [a, b, c] = [openTcpListener(), openTcpListener(), openTcpListener()]
  const sockets = inheritedSockets([a, 'web'], [b], [c, 'web'])
  const adoptFds = async (text: string) => (await adopt(text, sockets)).map(({ fd }) => fd)
  t.same(await adoptFds('systemd:web'), [a, c], 'all sockets with that name, in order')
  t.same(await adoptFds('systemd'), [a, b, c])
  const names = async (text: string) => (await adopt(text, sockets)).map(({ name }) => name)
  t.same(await names('systemd:web'), ['web', 'web'])
  t.same(await names('api=systemd:web'), ['api', 'api'])
  t.same(await names(`fd:${a}`), ['web'])
  t.same(await names(`api=fd:${b}`), ['api'])
  t.same(await names('api=systemd'), ['api', 'api', 'api'])
  const [first, second] = await names('systemd')
  t.equal(first, 'web')
  t.match(second, /^127\.0\.0\.1:\d+$/)
  for (const fd of [a, b, c]) close(fd)
})

test('socket activation: the error explains that no socket, or none with that name, was passed', async (t) => {
  t.equal(
    await listenErrorMessage(t, 'systemd'),
    'cannot listen on systemd: no socket was passed in; have systemd start preforkd directly (not through npm or a shell), or specify an address',
  )
  t.match(
    await listenErrorMessage(t, 'systemd:web'),
    /^cannot listen on systemd:web: no socket was passed in; /,
  )
  t.equal(
    await listenErrorMessage(t, 'systemd:web', inheritedSockets([3, 'api'], [4])),
    'cannot listen on systemd:web: no socket with that name was passed in, only "api", descriptor 4 without a name; correct the name or the socket unit',
  )
  const manySockets = Array.from({ length: 9 }, (_, i) => [i + 3, `n${i}`] as const)
  t.match(
    await listenErrorMessage(t, 'systemd:web', inheritedSockets(...manySockets)),
    /only "n0", .*"n7", \.\.\.; /,
  )
})

test('socket activation: a non-listener is rejected with its number, source and remedy, and left open', async (t) => {
  const directory = shortTempDirectory(t)
  const pipe = openPipe()
  const file = openSync(join(directory, 'f'), 'w')
  const folder = openSync(directory, 'r')
  const deviceFd = openSync('/dev/null', 'r')
  const boundSocket = binding.socket(4)
  binding.bindTcp(boundSocket, '127.0.0.1', 0)
  const datagramSocket = binding.datagramSocket()
  const listener = openTcpListener()
  const { port } = binding.getSocketName(listener) as { port: number }
  const peer = await connectClient({ port })
  const connection = accept(listener)
  const [used = 0] = [openSync('/dev/null', 'r')]
  close(used)

  for (const [fd, problem] of [
    [used, 'is not open; the process that starts preforkd must keep the socket open across exec'],
    [
      1_048_575,
      'is not open; the process that starts preforkd must keep the socket open across exec',
    ],
    [file, 'is a file and not a socket; pass a listening socket'],
    [pipe.readFd, 'is a pipe and not a socket; pass a listening socket'],
    [folder, 'is a directory and not a socket; pass a listening socket'],
    [deviceFd, 'is a device and not a socket; pass a listening socket'],
    [datagramSocket, 'is a datagram socket; pass a stream socket (ListenStream= in a socket unit)'],
    [boundSocket, 'is not listening; call listen on it before passing it to preforkd'],
    [
      connection,
      'is a connection, not a listening socket; pass the listener (Accept=no in a socket unit, wait for inetd)',
    ],
  ] as const) {
    t.equal(
      await listenErrorMessage(t, `fd:${fd}`),
      `cannot listen on fd:${fd}: descriptor ${fd} ${problem}`,
    )
    // The valid socket before it is released too.
    t.equal(
      await listenErrorMessage(t, 'systemd', inheritedSockets([listener], [fd])),
      `cannot listen on systemd: descriptor ${fd} from LISTEN_FDS ${problem}`,
    )
  }
  await hangUp(peer)
  for (const fd of [pipe.readFd, pipe.writeFd, file, folder, deviceFd, boundSocket, datagramSocket])
    close(fd)
  for (const fd of [listener, connection]) close(fd)
})

test('socket activation: where SO_ACCEPTCONN cannot be read, only a connection is rejected', async (t) => {
  const { getOption } = binding
  const unreadable = failsWith('ENOPROTOOPT')
  fakeCalls(t, {
    getOption: (fd, name) => (name === 'SO_ACCEPTCONN' ? unreadable() : getOption(fd, name)),
  })
  closeListener(singleListener(await adopt(`fd:${openTcpListener()}`)))
  const pair = binding.socketPair() as [number, number]
  t.match(await listenErrorMessage(t, `fd:${pair[0]}`), /is a connection, not a listening socket/)
  for (const fd of pair) close(fd)
})

test('socket activation: an inherited socket is never unlinked or shut down', async (t) => {
  const path = join(shortTempDirectory(t), 's')
  for (const end of [closeListener, closeListenerForAllProcesses]) {
    for (const openListener of [() => openTcpListener(), () => openUnixListener(path)]) {
      // Two descriptors for one listener, as with the process that passed it in.
      const theirFd = openListener()
      const listener = singleListener(await adopt(`fd:${binding.duplicate(theirFd, 3)}`))
      const { address } = listener
      end(listener)
      const socket = await connectClient(address)
      await until(() => binding.pollIn(theirFd) === binding.POLLIN)
      close(accept(theirFd))
      await hangUp(socket)
      close(theirFd)
      if (address.kind === 'unix') {
        t.ok(existsSync(path))
        unlinkSync(path)
      }
    }
  }
})

test('socket activation: inherited listeners are numbered after opened ones, both in their order', async (t) => {
  const path = join(shortTempDirectory(t), 's')
  const [a, b, c] = [openTcpListener(), openTcpListener(), openTcpListener()]
  const addresses = ['own=127.0.0.1:0', 'systemd:web', `unix:${path}`, `fd:${c}`].map((text) =>
    parseListenAddress(text),
  )
  const listeners = await openWithInherited(addresses, inheritedSockets([a, 'web'], [b, 'web']))
  t.same(
    listeners.map(({ name, inherited }) => [name.replace(/\d+$/, 'N'), inherited]),
    [
      ['own', false],
      [`unix:${path}`, false],
      ['web', true],
      ['web', true],
      ['127.0.0.1:N', true],
    ],
  )
  t.same(
    listeners.map(({ fd }) => fd).filter((_, i) => i >= 2),
    [a, b, c],
  )
  listeners.forEach(closeListener)
  t.notOk(existsSync(path))
})

test('socket activation: on failure, opened sockets are closed and inherited ones stay open', async (t) => {
  const path = join(shortTempDirectory(t), 's')
  const fd = openTcpListener()
  const openFds = listOpenFds()
  for (const [texts, message] of [
    [['0', `unix:${path}`, `fd:${fd}`, 'fd:1048575'], /descriptor 1048575 is not open/],
    [['0', `unix:${path}`, 'systemd', 'unix:/nowhere/s'], /its directory does not exist/],
    [['0', 'systemd', `fd:${fd}`], /on fd:\d+: descriptor \d+ is already in use by systemd$/],
    [['systemd', 'systemd:a'], /on systemd:a: descriptor \d+ is already in use by systemd$/],
    [['0', 'systemd:b'], /no socket with that name was passed in, only "a"; /],
  ] as const) {
    const addresses = texts.map((text) => parseListenAddress(text))
    const error: unknown = await openWithInherited(addresses, inheritedSockets([fd, 'a'])).catch(
      (e) => e,
    )
    t.type(error, ListenError)
    t.match((error as Error).message, message)
    t.same(listOpenFds(), openFds)
    t.notOk(existsSync(path))
  }
  close(fd)
})

test("socket activation: a listener on stdin, as from inetd, is moved away from libuv's descriptors", async (t) => {
  const program = `
    import { readdirSync, readFileSync } from 'node:fs'
    import { socketActivation } from './.tap/src/features/serving/listeners/socket-activation/activation.js'
    import { parseListenAddress } from './.tap/src/options/listen-address.js'
    import { parseOptions } from './.tap/src/options/parse.js'
    import { openListeners } from './.tap/src/parent/server/open-listeners.js'
    const options = (text) => ({ ...parseOptions({ handler: 'none' }), listen: [parseListenAddress(text)] })
    const adopt = (text, sockets) => openListeners(options(text), undefined, socketActivation(sockets))
    const flags = (fd) => /flags:\\s+(\\d+)/.exec(readFileSync('/proc/self/fdinfo/' + fd, 'utf8'))[1]
    const before = flags(0)
    const open = () => readdirSync('/proc/self/fd').length
    const count = open()
    const wrong = { fd: 999, name: '', source: 'UPSTART_FDS' }
    try {
      await adopt('systemd', [{ ...wrong, fd: 0 }, wrong])
    } catch (error) {
      if (open() !== count) throw error
    }
    const [{ listener }] = await adopt('fd:0')
    console.log(JSON.stringify({ before, after: flags(listener.fd), listener }))
  `
  const fd = openTcpListener()
  const { port } = binding.getSocketName(fd) as { port: number }
  const child = spawn(process.execPath, ['--input-type=module', '-e', program], {
    cwd: new URL('../../../../../..', import.meta.url),
    env: {},
    stdio: [fd, 'pipe', 'pipe'],
  })
  const outputs = [child.stdout, child.stderr].map((stream) => text(stream as Readable))
  const [out = '', err] = await withDefaultTimeout(Promise.all(outputs)).finally(() =>
    child.kill('SIGKILL'),
  )
  t.equal(err, '')
  const { before, after, listener } = JSON.parse(out)
  t.equal(Number.parseInt(before, 8) & 0o4000, 0, 'libuv had made it blocking')
  t.equal(Number.parseInt(after, 8) & 0o2004000, 0o2004000)
  t.ok(listener.fd >= 3)
  t.match(listener, { address: { kind: 'tcp', host: '127.0.0.1', port }, inherited: true })
  close(fd)
})

const adoptFds = (...texts: string[]) =>
  adoptSockets(
    texts.map((text) => parseListenAddress(text) as ActivatedAddress),
    [],
  )

test('socket activation: hasActivatedSockets does not consume the variables', async (t) => {
  replaceProperties(t, process, { env: { LISTEN_PID: `${process.pid}`, LISTEN_FDS: '1' } })
  const activation = socketActivation()
  t.strictSame([activation.hasActivatedSockets, activation.hasActivatedSockets], [true, true])
  activation.adoptSockets([])
  t.equal(activation.hasActivatedSockets, false)
})

test('socket activation: the address keeps its tls flag, and detects ipv6Only for ::', async (t) => {
  for (const [host, isV6Only, expected] of [
    ['::', 1, true],
    ['::', 0, undefined],
    ['::1', 1, undefined],
  ] as const) {
    const fd = binding.socket(6)
    binding.setOption(fd, 'IPV6_V6ONLY', isV6Only)
    binding.bindTcp(fd, host, 0)
    binding.listen(fd, 8)
    const { address } = singleListener(adoptFds(`fd:${fd}?tls`).listeners)
    t.hasStrict(address, { tls: true, ipv6Only: expected }, `${host}, IPV6_V6ONLY ${isV6Only}`)
    close(fd)
  }
})

test('socket activation: unusual types and families are named by number', async (t) => {
  const fd = openTcpListener()
  t.teardown(() => close(fd))
  const unsupported = failsWith('ENOTSUP')
  for (const [options, expected] of [
    [{ SO_TYPE: 5 }, /is a socket of type 5;/],
    [{ SO_TYPE: binding.SOCK_STREAM, SO_DOMAIN: 40 }, /is of address family 40;/],
    [{ SO_TYPE: binding.SOCK_STREAM }, /is of another address family;/],
  ] as [Record<string, number>, RegExp][]) {
    fakeCalls(t, {
      getSocketName: unsupported,
      getOption: (_, name) => options[name] ?? unsupported(),
    })
    t.throws(() => adoptFds(`fd:${fd}`), expected)
  }
  fakeCalls(t, { getOption: failsWith('ENOTSOCK') })
  t.throws(() => adoptFds(`fd:${fd}`), /is not a socket;/)
})

test('socket activation: a listener on fd 0 to 2 is duplicated, and a failure closes only the copy', async (t) => {
  const actions: string[] = []
  // Every descriptor below 9 is a listener.
  fakeCalls(t, {
    getOption: (fd, name) => (name === 'SO_TYPE' ? binding.SOCK_STREAM : Number(fd < 9)),
    getSocketName: (port) => ({ family: 'tcp4', host: '127.0.0.1', port, path: '' }),
    getStatusFlags: () => binding.O_NONBLOCK,
    setCloseOnExec: () => 0,
    duplicate: (fd) => (fd === 1 ? failsWith('EMFILE')() : 900 + fd),
    close: (fd) => actions.push(`close ${fd}`),
  })
  const actionsOf = (action: () => void) => {
    const restore = replaceProperties(t, fs, {
      closeSync: (fd: number) => actions.push(`close ${fd}`),
      openSync: (path: string) => actions.push(`open ${path}`),
    })
    action()
    restore()
    return actions.splice(0)
  }
  const adopted = adoptFds('fd:0', 'fd:2', 'fd:3')
  t.strictSame(
    adopted.listeners.map(({ fd }) => fd),
    [900, 902, 3],
  )
  t.strictSame(actionsOf(adopted.abandon), ['close 900', 'close 902'])
  t.strictSame(actionsOf(adopted.takeOwnership), ['close 0', 'open /dev/null'])
  t.strictSame(actionsOf(adoptFds('fd:2').takeOwnership), [])
  t.throws(() => adoptFds('fd:0', 'fd:1'), /descriptor 1 cannot be duplicated: EMFILE/)
  t.strictSame(actions, ['close 900'])
})

test('socket activation: no descriptor is leaked', assertNoLeakedFds)
