/** Pipes, descriptor flags, errnos and the loading of native code. */

import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { fstatSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'tap'
import { SystemError } from '../../../src/common/errors.js'
import { loadAddon } from '../../../src/system/addon.js'
import {
  assertAddonLoaded,
  type Binding,
  binding,
  withAddonFallback,
} from '../../../src/system/binding.js'
import {
  close,
  closeAcceptedSocket,
  connect,
  isClientGone,
  isNonBlocking,
  isReadable,
  mapFile,
  openGuardedPipe,
  openMemoryFile,
  openPipe,
  openSocketPair,
  peek,
  pollPeerState,
  read,
  setCloseOnExec,
  setNonBlocking,
  shouldRetryRead,
  shutdownWrite,
  waitForDescriptor,
  write,
  writeText,
} from '../../../src/system/descriptors.js'
import { errnoName, negatedErrno, throwIfErrno } from '../../../src/system/errno.js'
import {
  createNativeLoadError,
  nativeFilePath,
  untestedPlatformWarning,
} from '../../../src/system/native-files.js'
import { setParentDeathSignal } from '../../../src/system/processes/process.js'
import { backlogLength } from '../../../src/system/sockets/listeners.js'
import { shortTempDirectory } from '../../support/harness/addresses.js'
import { waitUntil } from '../../support/harness/processes.js'
import { replaceProperties } from '../../support/harness/replace.js'
import { failsWith, fakeCalls, returnsTcpInfo, throwsErrno } from './fakes.js'
import { createDescriptorLeakCheck, descriptorFlags, until } from './observe.js'
import { acceptConnection, anyPort, openTestListener, openTestPipe, portOf } from './sockets.js'

const assertNoLeak = createDescriptorLeakCheck()

test('openPipe: both ends are close-on-exec and blocking until setNonBlocking', async (t) => {
  const { readFd, writeFd } = openTestPipe(t)
  t.same(descriptorFlags(readFd), { nonBlocking: false, closeOnExec: true })
  t.same(descriptorFlags(writeFd), { nonBlocking: false, closeOnExec: true })
  for (const nonBlocking of [false, true, true, false]) {
    setNonBlocking(readFd, nonBlocking)
    t.equal(isNonBlocking(readFd), nonBlocking)
    t.equal(descriptorFlags(readFd).nonBlocking, nonBlocking)
    if (nonBlocking) t.equal(read(readFd, Buffer.alloc(1)), negatedErrno('EAGAIN'))
  }
})

test('pipes: plain and guarded ones deliver what is written, and read 0 at EOF', async (t) => {
  const pipes = [openPipe(), openGuardedPipe('readFd'), openGuardedPipe('writeFd')]
  for (const { readFd, writeFd } of pipes) {
    const buffer = Buffer.alloc(2_000)
    t.equal(writeText(writeFd, 'idle 1\n'), 7)
    t.equal(write(writeFd, Buffer.from('done 1 1\n')), 9)
    t.equal(write(writeFd, Buffer.from('label'), 3), 3)
    t.equal(write(writeFd, Buffer.from('el'), 9), 2)
    t.equal(buffer.toString('latin1', 0, read(readFd, buffer)), 'idle 1\ndone 1 1\nlabel')
    t.equal(writeText(writeFd, 'x'.repeat(512)), 512)
    t.equal(writeText(writeFd, 'x'.repeat(513)), negatedErrno('EMSGSIZE'))
    t.equal(writeText(writeFd, 'x'.repeat(5000)), negatedErrno('EMSGSIZE'))
    t.equal(read(readFd, buffer), 512, 'an overlong text is not written at all')
    close(writeFd)
    t.equal(read(readFd, buffer), 0)
    close(readFd)
  }
})

test('peek: does not consume data and never blocks', async (t) => {
  const [fd, other] = openSocketPair()
  const buffer = Buffer.alloc(4)
  t.equal(peek(fd, buffer), 0)
  writeText(other, 'hello')
  t.equal(peek(fd, buffer), 4)
  t.equal(buffer.toString(), 'hell')
  t.equal(read(fd, Buffer.alloc(9)), 5)
  close(other)
  t.equal(peek(fd, buffer), 0)
  close(fd)
  t.equal(peek(-1, buffer), 0)
})

test('writeText: a full pipe returns EAGAIN and takes no partial text', async (t) => {
  const { readFd, writeFd } = openPipe()
  setNonBlocking(writeFd, true)
  const line = `${'x'.repeat(63)}\n`
  let bytesWritten = 0
  for (;;) {
    const result = writeText(writeFd, line)
    if (result === negatedErrno('EAGAIN')) break
    t.equal(result, line.length)
    bytesWritten += result
  }
  t.equal(write(writeFd, Buffer.from('x')), negatedErrno('EAGAIN'))
  const buffer = Buffer.alloc(bytesWritten + 1)
  t.equal(read(readFd, buffer), bytesWritten)
  t.equal(writeText(writeFd, line), line.length)
  close(readFd)
  t.equal(writeText(writeFd, line), negatedErrno('EPIPE'))
  close(writeFd)
})

test('setCloseOnExec, shutdownWrite and close report their errors', async (t) => {
  const { readFd, writeFd } = openPipe()
  setCloseOnExec(readFd)
  t.equal(descriptorFlags(readFd).closeOnExec, true)
  t.equal(shutdownWrite(readFd), negatedErrno('ENOTSOCK'))
  close(readFd)
  close(writeFd)
  t.throws(() => setCloseOnExec(readFd), { code: 'EBADF' })
  t.throws(() => setNonBlocking(readFd, true), { code: 'EBADF' })
  t.throws(() => isNonBlocking(readFd), { code: 'EBADF' })
  t.throws(() => close(readFd), {
    code: 'EBADF',
    message: `close failed with EBADF (descriptor ${readFd})`,
  })
})

test('errnoName names errnos, and throwIfErrno throws only for negative results', async (t) => {
  t.equal(errnoName(negatedErrno('EAGAIN')), 'EAGAIN')
  t.equal(errnoName(negatedErrno('EMFILE')), 'EMFILE')
  t.equal(errnoName(-9999), 'errno 9999')
  t.equal(throwIfErrno(0, 'accept'), 0)
  t.equal(throwIfErrno(7, 'accept'), 7)
  const value = { host: '::1' }
  t.equal(throwIfErrno(value, 'getsockname'), value)
  t.throws(
    () => throwIfErrno(negatedErrno('EMFILE'), 'accept'),
    new SystemError('accept', 'EMFILE'),
  )
  t.throws(() => throwIfErrno(negatedErrno('EBADF'), 'accept', 'listener 3'), {
    code: 'EBADF',
    message: 'accept failed with EBADF (listener 3)',
  })
})

test('setParentDeathSignal: accepts a valid signal and throws for an invalid one', async (t) => {
  setParentDeathSignal('SIGKILL')
  t.equal(binding.parentDeathSignal(9999), negatedErrno('EINVAL'))
  t.throws(() => setParentDeathSignal('SIGNONSENSE' as 'SIGKILL'))
  binding.parentDeathSignal(0)
})

test('nativeFilePath: prefers a local build to a prebuilt binary', async (t) => {
  const folder = shortTempDirectory(t)
  const buildFolder = join(folder, 'src/native/build/Release')
  const prebuildFolder = join(folder, 'prebuilds', `${process.platform}-${process.arch}`)
  t.match(nativeFilePath('launch'), /\/src\/native\/build\/Release\/launch$/)
  for (const directory of [prebuildFolder, buildFolder]) {
    mkdirSync(directory, { recursive: true })
    writeFileSync(join(directory, 'launch'), '')
    t.equal(nativeFilePath('launch', folder), join(directory, 'launch'))
  }
})

test('untestedPlatformWarning: warns on any operating system other than Linux', async (t) => {
  t.equal(untestedPlatformWarning('linux'), undefined)
  t.equal(untestedPlatformWarning('freebsd'), 'preforkd has not been tested on freebsd')
})

test('loadAddon: missing or broken native code gives a one-line error with a remedy', async (t) => {
  const folder = shortTempDirectory(t)
  const machine = `${process.platform}-${process.arch}`
  const loadPageSize = () => loadAddon<Binding>('preforkd', folder).pageSize()
  t.throws(loadPageSize, {
    message: `loading native code for ${machine} failed with no build found (preforkd cannot find its files: if it was bundled, mark it as external, as in \`esbuild --external:preforkd\`)`,
  })
  t.equal(
    withAddonFallback(loadPageSize, 4_096),
    4_096,
    'commands that start no server get the fallback',
  )
  const remedy = `(build it with \`npx --yes node-gyp rebuild -C ${folder}/src/native\`, which needs a C compiler, make and python3)`
  const release = join(folder, 'src/native/build/Release')
  mkdirSync(release, { recursive: true })
  t.throws(loadPageSize, {
    message: `loading native code for ${machine} failed with no build found ${remedy}`,
    exitCode: 1,
  })
  writeFileSync(join(release, 'preforkd.node'), 'not a library')
  const error = t.throws(loadPageSize, SystemError) as SystemError
  t.equal(
    error.message,
    `loading native code for ${machine} failed with ERR_DLOPEN_FAILED ${remedy}`,
  )
  t.type(error.cause, Error)
})

test('createNativeLoadError: recognizes a noexec mount', async (t) => {
  const cause = new Error('preforkd.node: failed to map segment from shared object')
  t.match(createNativeLoadError('ERR_DLOPEN_FAILED', cause).message, /mounted with noexec/)
})

test('nativeFilePath: rejects Windows with a one-line error', async (t) => {
  t.intercept(process, 'platform', { value: 'win32' })
  t.throws(() => nativeFilePath('launch'), {
    message: 'preforkd does not run on Windows; use WSL',
    exitCode: 2,
  })
})

test("openGuardedPipe: sets SO_PASSRIGHTS on the parent's end, or falls back to a plain pipe", async (t) => {
  const openKind = (ours: 'readFd' | 'writeFd') => {
    const pipe = openGuardedPipe(ours)
    const kind = fstatSync(pipe[ours]).isFIFO() ? 'pipe' : 'socket'
    Object.values(pipe).forEach(close)
    return { kind, fd: pipe[ours] }
  }
  let guardedFd = -1
  fakeCalls(t, {
    setOption(fd) {
      guardedFd = fd
      return 0
    },
  })
  for (const ours of ['readFd', 'writeFd'] as const) {
    t.strictSame(openKind(ours), { kind: 'socket', fd: guardedFd })
  }
  fakeCalls(t, { setOption: failsWith('ENOPROTOOPT') })
  t.equal(openKind('readFd').kind, 'pipe', 'without SO_PASSRIGHTS')
  fakeCalls(t, { socketPair: failsWith('ENOTSUP') })
  t.equal(openKind('readFd').kind, 'pipe', 'without socketpair')
})

test('mapFile: writes reach the memory file, and a failure gives undefined', async (t) => {
  const fd = openMemoryFile() as number
  writeFileSync(fd, 'before')
  Buffer.from(mapFile(fd, 6) as ArrayBuffer).write('behind')
  t.equal(readFileSync(`/proc/self/fd/${fd}`, 'utf8'), 'behind')
  close(fd)
  t.equal(mapFile(fd, 6), undefined)
  fakeCalls(t, { memoryFile: failsWith('EMFILE') })
  t.equal(openMemoryFile(), undefined)
  fakeCalls(t, { memoryFile: () => 0 })
  t.equal(openMemoryFile(), 0, 'descriptor 0 is valid')
})

test('shouldRetryRead: is true only for EAGAIN and EINTR', async (t) => {
  const errors = (['EAGAIN', 'EINTR', 'EIO'] as const).map(negatedErrno)
  t.strictSame([...errors, 0].map(shouldRetryRead), [true, true, false, false])
})

test('connect: reaches both address families, or returns an errno', async (t) => {
  for (const host of ['127.0.0.1', '::1']) {
    const listener = await openTestListener(t, { ...anyPort, host })
    const fd = connect(host, portOf(listener))
    await until(() => backlogLength(listener) === 1)
    close(fd)
  }
  fakeCalls(t, { connectTcp: () => 0 })
  const connectedAtOnce = connect('127.0.0.1', 0)
  t.ok(fstatSync(connectedAtOnce).isSocket())
  close(connectedAtOnce)
  fakeCalls(t, { connectTcp: failsWith('ENETUNREACH') })
  t.equal(connect('127.0.0.1', 0), negatedErrno('ENETUNREACH'))
  fakeCalls(t, { socket: failsWith('EMFILE') })
  t.equal(connect('127.0.0.1', 0), negatedErrno('EMFILE'))
})

test('closeAcceptedSocket: ends the connection normally, whatever its SO_LINGER was', async (t) => {
  const { fd, theirs } = await acceptConnection(t)
  binding.setLinger(fd, 0)
  closeAcceptedSocket(fd)
  await t.resolves(once(theirs.resume(), 'end'), 'the client gets no reset')
})

test('waitForDescriptor: reports readiness in its direction, or why it gave up', async (t) => {
  const { readFd, writeFd } = openTestPipe(t)
  t.equal(waitForDescriptor(writeFd, 'writable', 0), 'ready')
  t.strictSame([waitForDescriptor(readFd, 'readable', 0), isReadable(readFd)], ['late', false])
  writeText(writeFd, 'x')
  t.strictSame([waitForDescriptor(readFd, 'readable', 0), isReadable(readFd)], ['ready', true])
  fakeCalls(t, { pollFor: failsWith('EINTR') })
  t.equal(waitForDescriptor(readFd, 'readable', 0), 'interrupted')
  fakeCalls(t, { pollFor: failsWith('ENOMEM') })
  t.throws(() => waitForDescriptor(readFd, 'readable', 0), { code: 'ENOMEM' })
})

test('pollPeerState and isClientGone: a reset always counts as gone, and a close only if asked for', async (t) => {
  const { POLLIN, POLLERR, POLLHUP, POLLRDHUP } = binding
  for (const [what, events, finDelayMs, expected] of [
    ['nothing', 0, 900, ['open', false, false]],
    ['a failed poll', -1, 900, ['open', false, false]],
    ['data', POLLIN, 900, ['open', false, false]],
    ['a FIN with the request', POLLIN | POLLRDHUP, 0, ['ended', false, false]],
    ['a FIN long after it', POLLIN | POLLRDHUP, 900, ['ended', false, true]],
    ['a closed Unix socket', POLLHUP, 0, ['gone', false, true]],
    ['a reset', POLLERR, 0, ['gone', true, true]],
  ] as const) {
    fakeCalls(t, { pollIn: () => events, readOption: returnsTcpInfo({ receivedMs: finDelayMs }) })
    t.strictSame([pollPeerState(0), isClientGone(0, false), isClientGone(0, true)], expected, what)
  }
})

test('pollPeerState and isClientGone: on macOS, POLLHUP is only a FIN while the peer has a name', async (t) => {
  const { fd } = await acceptConnection(t)
  t.teardown(() => close(fd))
  replaceProperties(t, process, { platform: 'darwin' })
  fakeCalls(t, { pollIn: () => binding.POLLIN | binding.POLLHUP })
  t.strictSame([pollPeerState(fd), isClientGone(fd, true)], ['ended', false])
  fakeCalls(t, { getPeerName: failsWith('EINVAL') })
  t.strictSame([pollPeerState(fd), isClientGone(fd, true)], ['gone', true])
})

test('close: ignores EINTR and EIO, after which the descriptor is closed too', async (t) => {
  for (const errno of ['EINTR', 'EIO'] as const) {
    fakeCalls(t, { close: failsWith(errno) })
    t.doesNotThrow(() => close(-1), errno)
  }
})

test('setNonBlocking: does not set the flags if they already have the requested value', async (t) => {
  const { readFd } = openTestPipe(t)
  fakeCalls(t, { setStatusFlags: failsWith('EPERM') })
  t.doesNotThrow(() => setNonBlocking(readFd, false))
  t.throws(() => setNonBlocking(readFd, true), { code: 'EPERM' })
})

test('loadAddon: names the Node.js flag that forbids addons', async (t) => {
  replaceProperties(t, process, { dlopen: throwsErrno('ERR_DLOPEN_DISABLED') })
  const loadPageSize = () => loadAddon<Binding>('preforkd').pageSize()
  t.throws(loadPageSize, { message: /: remove --no-addons$/, exitCode: 2 })
  replaceProperties(t, process, { permission: {} })
  t.throws(loadPageSize, { message: /: add --allow-addons$/, exitCode: 2 })
})

test('assertAddonLoaded: throws the error of an addon that did not load', async (t) => {
  t.doesNotThrow(assertAddonLoaded)
  t.equal(withAddonFallback(binding.pageSize, -1), binding.pageSize())
  fakeCalls(t, { pageSize: loadAddon<Binding>('preforkd', shortTempDirectory(t)).pageSize })
  t.throws(assertAddonLoaded, /no build found/)
})

/** Whether this kernel has SO_PASSRIGHTS (Linux 6.16). */
function hasGuardedPipes(): boolean {
  const { readFd, writeFd } = openGuardedPipe('readFd')
  const isSocket = fstatSync(readFd).isSocket()
  close(readFd)
  close(writeFd)
  return isSocket
}

const skip = hasGuardedPipes() ? false : 'this kernel lacks SO_PASSRIGHTS'
test('guarded pipe: the writer can neither block the reader nor send descriptors', {
  skip,
}, async (t) => {
  const { readFd, writeFd } = openGuardedPipe('readFd')
  // With a plain pipe, the forked process would hold its lock and the second write would never
  // arrive.
  const program = `
import array, os, socket, time
silent, other = socket.socketpair()
try:
    rights = [(socket.SOL_SOCKET, socket.SCM_RIGHTS, array.array('i', [0]))]
    socket.socket(fileno=os.dup(1)).sendmsg([b'fd'], rights)
except PermissionError:
    os.write(1, b'refused')
locker = os.fork()
if locker == 0:
    try:
        os.sendfile(1, silent.fileno(), None, 4096)
    finally:
        os._exit(0)
time.sleep(0.3)
os.write(1, b' and free')
os.kill(locker, 9)`
  const stdio = ['ignore', writeFd, 'ignore'] as const
  const holder = spawn('python3', ['-c', program], { stdio: [...stdio] })
  close(writeFd)
  const buffer = Buffer.alloc(64)
  let received = ''
  while (!received.includes('free')) {
    await waitUntil(() => isReadable(readFd), "the writer's output")
    received += buffer.toString('latin1', 0, read(readFd, buffer))
  }
  t.equal(received, 'refused and free')
  if (holder.exitCode === null) await once(holder, 'exit')
  close(readFd)
})

test('the descriptor tests leave no descriptor open', assertNoLeak)
