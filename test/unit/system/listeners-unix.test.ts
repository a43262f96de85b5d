/**
 * Unix listeners: stale, occupied and non-socket paths, modes, owners, and which file is unlinked.
 */

import { EventEmitter } from 'node:events'
import fs, {
  chmodSync,
  closeSync,
  existsSync,
  lstatSync,
  mkdirSync,
  openSync,
  readdirSync,
  readFileSync,
  renameSync,
  statSync,
  symlinkSync,
  unlinkSync,
  writeFileSync,
} from 'node:fs'
import net from 'node:net'
import { dirname, join } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import { type Test, test } from 'tap'
import { ListenError, UsageError } from '../../../src/common/errors.js'
import { formatListenAddress } from '../../../src/options/listen-address.js'
import { binding } from '../../../src/system/binding.js'
import { close } from '../../../src/system/descriptors.js'
import {
  backlogLength,
  closeListener,
  refuseNewClients,
  reopenOnNewPort,
  shutDownListener,
} from '../../../src/system/sockets/listeners.js'
import { openListener } from '../../../src/system/sockets/open-listener.js'
import {
  addBackupLink,
  identifySocketFile,
  isSameFileAtPath,
  probePath,
  restoreFromBackupLink,
  unlinkIfSameFile,
  withPathLock,
} from '../../../src/system/sockets/socket-file.js'
import { addressOfDescriptor, describeDescriptor } from '../../../src/system/sockets/socket-name.js'
import { shortTempDirectory } from '../../support/harness/addresses.js'
import { listOpenFds } from '../../support/harness/processes.js'
import { replaceProperties } from '../../support/harness/replace.js'
import { type Errno, errnoError, failsWith, fakeCalls, throwsErrno } from './fakes.js'
import {
  connectClient,
  createDescriptorLeakCheck,
  hangUp,
  nextTurn,
  until,
  withDefaultTimeout,
} from './observe.js'
import { anyPath, connectQueued, openTestListener } from './sockets.js'

const assertNoLeak = createDescriptorLeakCheck()
const skip = process.getuid?.() !== 0 && 'needs root'

function unixAddress(path: string, mode?: number) {
  const address = { kind: 'unix', name: 'local', path } as const
  return mode === undefined ? address : { ...address, mode }
}

/** Creates a socket file that nothing listens on. */
function createStaleSocket(path: string): void {
  const fd = binding.socket(1)
  binding.bindUnix(fd, path)
  close(fd)
}

async function assertRefused(
  t: Test,
  path: string,
  expectedError: RegExp,
  owner: { user?: string } = {},
): Promise<void> {
  const before = listOpenFds()
  const error = await openListener({ ...unixAddress(path), ...owner }, 8).catch((error) => error)
  t.type(error, ListenError)
  t.match(error.message, expectedError)
  t.ok(error.message.startsWith(`cannot listen on unix:${path}: `))
  await until(() => isDeepStrictEqual(listOpenFds(), before))
}

test('Unix listener: replaces a stale socket, accepts, and unlinks its path on close', async (t) => {
  // The maximum length of a socket path.
  const path = `${shortTempDirectory(t)}/`.padEnd(107, 'x')
  await assertRefused(
    t,
    `${path}x`,
    /is 108 bytes long, but the limit for a socket is 107; choose a shorter/,
  )
  createStaleSocket(path)
  const listener = await openListener(unixAddress(path), 8)
  t.equal(listener.depthKnown, false)
  t.equal(formatListenAddress(listener.address), `unix:${path}`)
  t.equal(describeDescriptor(listener.fd), `unix:${path}`)
  t.same(binding.getSocketName(listener.fd), { family: 'unix', host: '', port: 0, path })
  t.equal(backlogLength(listener), 0)
  await connectQueued(t, listener)
  closeListener(listener)
  t.notOk(existsSync(path))
})

test('Unix listener: applies mode whatever the umask, and restores the umask', async (t) => {
  const umask = process.umask(0o077)
  t.teardown(() => process.umask(umask))
  for (const mode of [0o600, 0o660, 0o666]) {
    const path = join(shortTempDirectory(t), 's')
    await openTestListener(t, unixAddress(path, mode))
    t.equal(statSync(path).mode & 0o777, mode)
  }
  t.equal(process.umask(), 0o077)
})

/** The name and id of the first non-root entry in a file. */
function firstNonRootEntry(file: string): [name: string, id: number] {
  const [, name = '', id] = /^([^:\n]+):[^:]*:([1-9]\d*):/m.exec(readFileSync(file, 'latin1')) ?? []
  return [name, Number(id)]
}

test('Unix listener: applies the owner by name or id, together with the mode', {
  skip,
}, async (t) => {
  const [[user, uid], [group, gid]] = [
    firstNonRootEntry('/etc/passwd'),
    firstNonRootEntry('/etc/group'),
  ]
  for (const [owner, expected] of [
    [{ user }, { uid, gid: 0 }],
    [{ group }, { uid: 0, gid }],
    [
      { user, group },
      { uid, gid },
    ],
    [
      { user: '54321', group: '54322' },
      { uid: 54_321, gid: 54_322 },
    ],
  ] as const) {
    const path = join(shortTempDirectory(t), 's')
    await openTestListener(t, { ...unixAddress(path, 0o640), ...owner })
    const { uid, gid, mode } = statSync(path)
    t.same({ uid, gid, mode: mode & 0o777 }, { ...expected, mode: 0o640 })
  }
})

test('Unix listener: an unknown owner is rejected before anything is opened', async (t) => {
  const path = join(shortTempDirectory(t), 's')
  for (const [which, name] of [
    ['user', 'no-such-name-here'],
    ['group', 'no-such-name-here'],
    ['user', '4294967295'],
  ] as const) {
    const expectedError = `listen unix:${path} names the ${which} ${name}, which does not exist on this system`
    await t.rejects(
      openListener({ ...unixAddress(path), [which]: name }, 8),
      new UsageError(expectedError),
    )
  }
  t.notOk(existsSync(path))
})

test('Unix listener: a denied chown is reported and leaves no file', { skip }, async (t) => {
  const path = join(shortTempDirectory(t), 's')
  chmodSync(dirname(path), 0o777)
  process.seteuid?.(54_321)
  try {
    await assertRefused(t, path, /only root can change the owner of its file; start as root, /, {
      user: '1',
    })
  } finally {
    process.seteuid?.(0)
  }
  t.notOk(existsSync(path))
})

test('Unix listener: rejects the path of a running server, even with a full backlog', async (t) => {
  for (const backlog of [8, 0]) {
    const path = join(shortTempDirectory(t), 's')
    await connectQueued(t, await openTestListener(t, unixAddress(path), backlog))
    await assertRefused(t, path, /already in use by a running server; /)
    if (backlog > 0) await hangUp(await connectClient({ path }))
  }
})

test('Unix listener: never removes a file that is not a socket', async (t) => {
  const directory = shortTempDirectory(t)
  writeFileSync(join(directory, 'file'), 'precious')
  mkdirSync(join(directory, 'folder'))
  createStaleSocket(join(directory, 'target'))
  symlinkSync('target', join(directory, 'link'))
  for (const name of ['file', 'folder']) {
    await assertRefused(t, join(directory, name), /exists and is not a socket; /)
    t.ok(lstatSync(join(directory, name)))
  }
  symlinkSync('nowhere', join(directory, 'dangling'))
  for (const name of ['link', 'dangling']) {
    await assertRefused(t, join(directory, name), /is a symbolic link; /)
    t.ok(lstatSync(join(directory, name)))
  }
  t.ok(existsSync(join(directory, 'target')))
})

test('Unix listener: directory errors name the path and a remedy', async (t) => {
  const directory = shortTempDirectory(t)
  writeFileSync(join(directory, 'file'), '')
  await assertRefused(t, join(directory, 'none', 's'), /its directory does not exist; create it/)
  await assertRefused(t, join(directory, 'file', 's'), /not a directory; /)
  t.same(readdirSync(directory), ['file'])
})

test('Unix listener: a failure after bind leaves no file', async (t) => {
  const path = join(shortTempDirectory(t), 's')
  const chmodFails = -1
  await t.rejects(openListener(unixAddress(path, chmodFails), 8), ListenError)
  t.notOk(existsSync(path))
})

test('Unix listener: closing does not remove a file that has replaced ours', async (t) => {
  const directory = shortTempDirectory(t)
  const path = join(directory, 's')
  const first = await openListener(unixAddress(path), 8)
  renameSync(path, join(directory, 'aside'))
  const second = await openListener(unixAddress(path), 8)
  closeListener(first)
  t.ok(existsSync(path))
  closeListener(second)
  t.notOk(existsSync(path))

  const third = await openListener(unixAddress(path), 8)
  renameSync(path, join(directory, 'aside'))
  writeFileSync(path, 'precious')
  closeListener(third)
  t.ok(existsSync(path))
})

test('Unix listener: closing succeeds if the path is gone', async (t) => {
  const directory = shortTempDirectory(t)
  mkdirSync(join(directory, 'd'))
  const listener = await openListener(unixAddress(join(directory, 'd', 's')), 8)
  renameSync(join(directory, 'd'), join(directory, 'e'))
  closeListener(listener)
})

test('Unix listener: of many concurrent starts on a stale path, exactly one succeeds', async (t) => {
  const path = join(shortTempDirectory(t), 's')
  for (let round = 0; round < 10; round++) {
    createStaleSocket(path)
    // Leave room in the backlog for the losers' probe connections.
    const tries = Array.from({ length: 20 }, () => openListener(unixAddress(path), 64))
    const results = await withDefaultTimeout(Promise.allSettled(tries))
    const winners = results.flatMap((result) =>
      result.status === 'fulfilled' ? [result.value] : [],
    )
    t.equal(winners.length, 1)
    for (const listener of winners) {
      await hangUp(await connectClient({ path }))
      closeListener(listener)
    }
  }
})

test('Unix listener: shutting it removes its file, unless it is inherited', async (t) => {
  const address = anyPath(t)
  const listener = await openTestListener(t, address)
  t.strictSame(listener.address, address)
  t.strictSame(addressOfDescriptor(listener.fd), { path: address.path })
  t.strictSame([refuseNewClients(listener), reopenOnNewPort(listener, 8)], [false, undefined])
  closeListener({ ...listener, fd: binding.duplicate(listener.fd, 3), inherited: true })
  t.ok(existsSync(address.path))
  shutDownListener(listener)
  t.strictSame([existsSync(address.path), listener.file], [false, undefined])
  t.equal(backlogLength(listener), failsWith('EINVAL')())
})

test('Unix listener: passes the owner to lchown, and cleans up if that fails', async (t) => {
  const { path } = anyPath(t)
  const owners: number[][] = []
  replaceProperties(t, fs, { lchownSync: (_path: string, ...ids: number[]) => owners.push(ids) })
  for (const owner of [{}, { user: '7' }, { group: '8' }, { user: 'root', group: 'root' }]) {
    closeListener(await openListener({ ...unixAddress(path), ...owner }, 8))
  }
  t.strictSame(owners, [
    [7, -1],
    [-1, 8],
    [0, 0],
  ])
  for (const [errno, message] of [
    ['EPERM', /only root can change the owner/],
    ['EROFS', /is read-only/],
  ] as const) {
    replaceProperties(t, fs, { lchownSync: throwsErrno(errno) })
    await assertRefused(t, path, message, { user: '7' })
    t.notOk(existsSync(path))
  }
})

test('Unix listener: the mode is set on the socket itself, so that no default ACL can widen it', async (t) => {
  const { fd } = await openTestListener(t, { ...anyPath(t), mode: 0o600 })
  t.equal(fs.fstatSync(fd).mode & 0o777, 0o600)
})

test('probePath: only ECONNREFUSED proves that a socket is stale', async (t) => {
  const { path } = anyPath(t)
  createStaleSocket(path)
  for (const [code, kind] of [
    ['ECONNREFUSED', 'stale'],
    ['ENOENT', 'nothing'],
    ['EAGAIN', 'running'],
    ['EACCES', 'unclear'],
  ] as const) {
    const socket = new EventEmitter()
    replaceProperties(t, net, { connect: () => socket })
    const occupant = probePath(path)
    socket.emit('error', errnoError(code))
    t.equal((await occupant).kind, kind, code)
  }
})

test('socket file: a backup link restores it, unless another file has its path', async (t) => {
  const { path } = anyPath(t)
  const link = join(dirname(path), '.s.preforkd')
  createStaleSocket(path)
  createStaleSocket(link)
  const plainFile = identifySocketFile(path)
  const file = addBackupLink(plainFile)
  t.strictSame(file, { ...plainFile, link }, "a killed server's link is replaced")
  t.equal(restoreFromBackupLink(file), true, 'nothing to do')
  unlinkSync(path)
  t.equal(restoreFromBackupLink(plainFile), false)
  t.strictSame([restoreFromBackupLink(file), isSameFileAtPath(file)], [true, true])
  unlinkSync(path)
  writeFileSync(path, 'precious')
  t.equal(restoreFromBackupLink(file), false)
  unlinkIfSameFile(file)
  t.strictSame(readdirSync(dirname(path)), ['s'], 'only the link is removed')
})

test("socket file: a backup link never replaces a user's file", async (t) => {
  const { path } = anyPath(t)
  createStaleSocket(path)
  writeFileSync(join(dirname(path), '.s.preforkd'), 'precious')
  t.equal(addBackupLink(identifySocketFile(path)).link, undefined)
})

test('socket file: is identified by device and inode, and unlinking it tolerates ENOENT', async (t) => {
  const { path } = anyPath(t)
  createStaleSocket(path)
  const file = identifySocketFile(path)
  for (const change of [{ dev: file.dev + 1n }, { ino: file.ino + 1n }, { path: `${path}/s` }]) {
    t.equal(isSameFileAtPath({ ...file, ...change }), false, Object.keys(change).join())
  }
  replaceProperties(t, fs, { unlinkSync: throwsErrno('ENOENT') })
  t.doesNotThrow(() => unlinkIfSameFile(file))
  replaceProperties(t, fs, { unlinkSync: throwsErrno('EROFS') })
  t.throws(() => unlinkIfSameFile(file), { code: 'EROFS' })
})

test('withPathLock: holds the directory until the action has finished', async (t) => {
  const { path } = anyPath(t)
  const isLocked = () => {
    const fd = openSync(dirname(path), 'r')
    const result = binding.lock(fd)
    closeSync(fd)
    return result !== 0
  }
  t.equal(await withPathLock(path, () => nextTurn().then(isLocked)), true)
  t.equal(isLocked(), false)
})

test('withPathLock: retries a busy lock for 2 s, and then runs the action without it', async (t) => {
  const { path } = anyPath(t)
  let now = 0
  replaceProperties(t, performance, { now: () => now })
  const cases: [Errno, number][] = [
    ['EWOULDBLOCK', 3],
    ['EINTR', 3],
    ['ENOLCK', 1],
  ]
  for (const [errno, expectedTries] of cases) {
    let tries = 0
    const lock = () => {
      if (tries++ > 0) now += 1_000
      return failsWith(errno)()
    }
    fakeCalls(t, { lock })
    t.equal(await withPathLock(path, async () => tries), expectedTries, errno)
  }
})

test('the Unix listener tests leave no descriptor open', assertNoLeak)

test('openListener: probes a relative path whose absolute form is too long for a socket', async (t) => {
  const directory = join(shortTempDirectory(t), 'd'.repeat(110))
  mkdirSync(directory)
  const cwd = process.cwd()
  process.chdir(directory)
  try {
    createStaleSocket('a.sock')
    const listener = await openListener(unixAddress('a.sock'), 5)
    await t.rejects(openListener(unixAddress('a.sock'), 5), /in use by a running server/)
    closeListener(listener)
  } finally {
    process.chdir(cwd)
  }
})
