/** The pool of unbound sockets that kids inherit. */

import { type Test, test } from 'tap'
import { binding } from '../../../../src/system/binding.js'
import { close } from '../../../../src/system/descriptors.js'
import { negatedErrno } from '../../../../src/system/errno.js'
import {
  maxSharedListeners,
  UnboundSockets,
} from '../../../../src/system/sockets/unbound-sockets.js'
import { failsWith, fakeCalls } from '../fakes.js'
import { anyPath } from '../sockets.js'

const familyOf = (fd: number) => {
  const name = binding.getSocketName(fd)
  return typeof name === 'number' ? 'closed' : name.family
}

function createPool(t: Test): UnboundSockets {
  const pool = new UnboundSockets()
  t.teardown(() => pool.close())
  return pool
}

test('maxSharedListeners: grows with the descriptor limit, from 12 to 256', async (t) => {
  const limits = [64, 1_024, 4_096, 1_048_576]
  const counts = (family: 4 | 6 | 1) => limits.map((limit) => maxSharedListeners(family, limit))
  t.strictSame(counts(4), [12, 32, 128, 256])
  t.strictSame(counts(6), counts(4))
  t.strictSame(counts(1), [12, 12, 32, 64])
})

test('UnboundSockets: returns the same socket per address family until it is taken', async (t) => {
  const pool = createPool(t)
  t.strictSame([pool.open(4), pool.open(6), pool.open(1)].map(familyOf), ['tcp4', 'tcp6', 'unix'])
  const fd = pool.open(4)
  const { id } = pool.freeSockets.find((socket) => socket.fd === fd) ?? {}
  const count = pool.freeSockets.length
  t.strictSame(
    [pool.open(4), pool.takeBoundSocket(fd), pool.takeBoundSocket(fd)],
    [fd, id, undefined],
  )
  t.equal(pool.freeSockets.length, count - 1)
  const next = pool.open(4)
  t.not(next, fd)
  pool.close()
  t.strictSame([fd, next].map(familyOf), ['tcp4', 'closed'], 'a taken socket stays open')
  t.equal(pool.open(4), negatedErrno('ENOBUFS'))
  close(fd)
})

test('UnboundSockets: after a failed listen, only an unbound socket is reused', async (t) => {
  const pool = createPool(t)
  for (const [family, bind] of [
    [4, (fd: number) => binding.bindTcp(fd, '127.0.0.1', 0)],
    [1, (fd: number) => binding.bindUnix(fd, anyPath(t).path)],
  ] as const) {
    const fd = pool.open(family)
    pool.takeBack(fd)
    t.equal(pool.open(family), fd)
    t.equal(bind(fd), 0)
    pool.takeBack(fd)
    t.not(pool.open(family), fd)
    t.equal(familyOf(fd), 'closed')
  }
})

test('UnboundSockets: leaves out a family that the system lacks', async (t) => {
  fakeCalls(t, { socket: (family) => (family === 6 ? failsWith('EAFNOSUPPORT')() : 0) })
  const pool = new UnboundSockets()
  t.equal(pool.freeSockets.length, maxSharedListeners(4) + maxSharedListeners(1))
  t.strictSame([pool.open(6), pool.open(4)], [negatedErrno('ENOBUFS'), 0])
})
