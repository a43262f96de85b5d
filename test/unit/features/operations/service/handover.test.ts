/**
 * How a new parent validates its handover. Complete upgrades are tested in test/integration/cli.
 */

import fs, { fstatSync, unlinkSync } from 'node:fs'
import { type Test, test } from 'tap'
import { UsageError } from '../../../../../src/common/errors.js'
import { Handover } from '../../../../../src/features/operations/service/system/handover.js'
import {
  type DecodedHandover,
  decodeHandover,
  encodeHandover,
  inheritedAddresses,
} from '../../../../../src/features/operations/service/system/handover-format.js'
import { handoverVariable } from '../../../../../src/features/operations/service/system/handover-variable.js'
import { read, setNonBlocking } from '../../../../../src/system/descriptors.js'
import type { Listener } from '../../../../../src/system/sockets/listeners.js'
import { handoverState } from '../../../../support/fakes/handover.js'
import { listOpenFds } from '../../../../support/harness/processes.js'
import { replaceProperties } from '../../../../support/harness/replace.js'
import { fakeCalls } from '../../../system/fakes.js'
import { anyPath, openTestListener, openTestPipe } from '../../../system/sockets.js'

const forgedError = new UsageError('PREFORKD_BEQUEST is set, but not by preforkd: unset it')

test('Handover.takeFromEnvironment: rejects a variable that lists other descriptors, and touches none', async (t) => {
  const inodeOf = (fd: number) => {
    try {
      return String(fstatSync(fd).ino)
    } catch {
      return 'none'
    }
  }
  const before = listOpenFds()
  for (const value of [
    '',
    '1',
    'null',
    '[]',
    '[1]',
    '{}',
    '{"inodes":[],"left":[]}',
    JSON.stringify({ inodes: ['1', '2'], left: [{ key: 'a', fd: 0 }] }),
    JSON.stringify({ inodes: [inodeOf(3)], left: [{ key: 'a', fd: 0 }] }),
    JSON.stringify({ inodes: ['none', 'none'], left: [{ key: 'a', fd: 0 }] }),
  ]) {
    const env = { PREFORKD_BEQUEST: value }
    t.throws(() => Handover.takeFromEnvironment(env), forgedError, value)
    t.strictSame(env, {}, 'the variable is deleted, so that kids do not inherit it')
  }
  t.strictSame(listOpenFds(), before)
})

test('Handover.takeFromEnvironment: returns undefined without the variable', async (t) => {
  t.equal(Handover.takeFromEnvironment({}), undefined)
})

/** Its descriptor has the number of its port. */
const listenerOn = (port: number, { inherited = false } = {}): Listener => ({
  fd: port,
  name: 'old',
  address: { kind: 'tcp', name: 'old', host: '127.0.0.1', port },
  depthKnown: true,
  file: undefined,
  inherited,
})

/** Makes each descriptor's inode its number, and records what is done to descriptors. */
function fakeDescriptors(t: Test) {
  const answerPipe = openTestPipe(t)
  setNonBlocking(answerPipe.readFd, true)
  const [closed, closeOnExec] = [[] as number[], new Set<number>()]
  replaceProperties(t, fs, {
    fstatSync: (fd: number) => ({ ino: fd }),
  })
  fakeCalls(t, {
    close: (fd) => closed.push(fd),
    setCloseOnExec: (fd) => closeOnExec.add(fd).size,
    getSocketName: (port) => ({ family: 'tcp4', host: '127.0.0.1', port, path: '' }),
  })
  const readAnswer = () => {
    const buffer = Buffer.alloc(4_096)
    return buffer.toString('utf8', 0, Math.max(0, read(answerPipe.readFd, buffer)))
  }
  return { closed, closeOnExec, answerFd: answerPipe.writeFd, readAnswer }
}

test('upgrade handover: listeners round-trip, and their descriptors become close-on-exec', async (t) => {
  const { closeOnExec } = fakeDescriptors(t)
  const file = { path: '/s', dev: 1n, ino: 2n ** 63n }
  const listenerFds = [3, 4]
  const answerFd = 5
  const socketFd = 6
  const firstKid = 101
  const workerCount = 2
  const left = listenerFds.map((fd) => ({ key: `${fd}`, listener: { ...listenerOn(fd), file } }))
  const { fds, env } = encodeHandover(left, answerFd, {
    ...handoverState,
    firstKid,
    workers: workerCount,
  })
  t.strictSame(fds, [...listenerFds, answerFd])
  t.strictSame((decodeHandover(env[handoverVariable] as string) as DecodedHandover).left, left)
  t.strictSame(inheritedAddresses(env), ['old=127.0.0.1:3', 'old=127.0.0.1:4'])
  const handover = Handover.takeFromEnvironment(env)
  t.equal(handover?.firstKid, firstKid)
  t.equal(handover?.listeningWorkerCount, workerCount)
  t.strictSame([...closeOnExec], [...listenerFds, answerFd, socketFd])
  t.equal(handover?.takeSocket(), socketFd)
  t.equal(handover?.takeSocket(), undefined, 'the socket is taken once')
  t.strictSame(inheritedAddresses(env), [])
  t.throws(() => decodeHandover('{"inodes":["3","5"],"left":[{}]}'), forgedError, 'one differs')
  t.throws(() => decodeHandover('{"inodes":[],"version":2}'), forgedError, 'none is listed')
})

test('Handover.takeFromEnvironment: rejects a later handover version, and reports that to the old parent', async (t) => {
  const { answerFd, readAnswer, closeOnExec } = fakeDescriptors(t)
  const inodes = Array.from({ length: answerFd - 2 }, (_, i) => String(3 + i))
  const env = { PREFORKD_BEQUEST: JSON.stringify({ version: 3, inodes }) }
  t.throws(() => Handover.takeFromEnvironment(env), /handover version 3, not 2/)
  t.match(readAnswer(), /^the running server is a later release/)
  t.equal(closeOnExec.size, 0)
})

test('Handover: claimed listeners count as inherited until confirmTakeover(), which closes the rest', async (t) => {
  const { closed, answerFd, readAnswer } = fakeDescriptors(t)
  const unclaimed = listenerOn(904)
  const socketFd = 905
  const keyed = [
    { key: 'both', listener: listenerOn(901) },
    { key: 'both', listener: listenerOn(902, { inherited: true }) },
    { key: 'claimed by its address', listener: listenerOn(903) },
    { key: 'unclaimed', listener: unclaimed },
  ]
  const handover = new Handover({ ...handoverState, left: keyed, replyFd: answerFd, socketFd })
  const claimed = [
    ...handover.claimListeners('both'),
    ...handover.claimListeners('127.0.0.1:903', 'new'),
  ]
  const describe = () =>
    claimed.map(({ name, address, inherited }) => ({ name, addressName: address.name, inherited }))
  t.strictSame(handover.claimListeners('both'), [], 'each is claimed once')
  t.strictSame(describe(), [
    { name: 'old', addressName: 'old', inherited: true },
    { name: 'old', addressName: 'old', inherited: true },
    { name: 'new', addressName: 'new', inherited: true },
  ])
  handover.confirmTakeover()
  t.strictSame(describe(), [
    { name: 'old', addressName: 'old', inherited: false },
    { name: 'old', addressName: 'old', inherited: true },
    { name: 'new', addressName: 'new', inherited: false },
  ])
  t.equal(readAnswer(), 'up\n')
  t.strictSame(closed, [answerFd, socketFd, unclaimed.fd])
  t.strictSame(handover.claimAllListeners(), [])
})

test('Handover: a Unix socket whose file is gone is not claimed, and a failure reason is truncated', async (t) => {
  const addresses = [anyPath(t), anyPath(t)] as const
  const [kept, lost] = [
    await openTestListener(t, addresses[0]),
    await openTestListener(t, addresses[1]),
  ]
  unlinkSync(addresses[1].path)
  const { closed, answerFd, readAnswer } = fakeDescriptors(t)
  const handover = new Handover({
    ...handoverState,
    left: [kept, lost].map((listener) => ({ key: 'k', listener })),
    replyFd: answerFd,
  })
  t.strictSame(handover.claimAllListeners(), [{ key: 'k', listener: { ...kept, inherited: true } }])
  handover.discard('x'.repeat(2_000))
  t.equal(readAnswer(), 'x'.repeat(1_000))
  t.strictSame(closed, [answerFd, lost.fd])
})
