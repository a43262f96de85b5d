/** The addresses of accepted connections, whether the peer is local, and whether it has reset. */

import t from 'tap'
import { SystemError } from '../../src/common/errors.js'
import { binding } from '../../src/system/binding.js'
import { close } from '../../src/system/descriptors.js'
import { negatedErrno } from '../../src/system/errno.js'
import { connectionEnds } from '../../src/system/sockets/connection-ends.js'
import { isLocalPeer } from '../../src/system/tcp-info.js'
import { until } from './observe.js'
import { acceptConnection, anyPath, anyPort, openTestPipe, portOf } from './sockets.js'

for (const [host, family] of [
  ['127.0.0.1', 'tcp4'],
  ['::1', 'tcp6'],
] as const) {
  t.test(`connectionEnds: returns both ${family} addresses until the client resets`, async (t) => {
    const { listener, theirs, fd } = await acceptConnection(t, { ...anyPort, host })
    t.strictSame(connectionEnds(fd), {
      local: { family, host, port: portOf(listener), path: '' },
      remote: { family, host, port: theirs.localPort, path: '' },
      credentials: undefined,
    })
    t.equal(isLocalPeer(fd), true)
    theirs.resetAndDestroy()
    await until(() => connectionEnds(fd) === 'gone')
    close(fd)
  })
}

t.test('connectionEnds: returns the path and peer credentials of a Unix socket', async (t) => {
  const address = anyPath(t)
  const { fd } = await acceptConnection(t, address)
  const family = 'unix'
  t.strictSame(connectionEnds(fd), {
    local: { family, host: '', port: 0, path: address.path },
    remote: { family, host: '', port: 0, path: '' },
    credentials: { pid: process.pid, uid: process.geteuid?.(), gid: process.getegid?.() },
  })
  t.equal(isLocalPeer(fd), true)
  close(fd)
})

t.test('connectionEnds: throws for an invalid descriptor', async (t) => {
  t.throws(() => connectionEnds(-1), SystemError)
  t.equal(binding.getPeerCredentials(-1), negatedErrno('EBADF'))
  t.equal(isLocalPeer(openTestPipe(t).readFd), false)
})

t.test('connectionEnds: ENOBUFS is an error, not a disconnected client', async (t) => {
  const { fd } = await acceptConnection(t, anyPort)
  t.capture(binding, 'getPeerName', () => negatedErrno('ENOBUFS'))
  t.throws(() => connectionEnds(fd), /getpeername.*ENOBUFS/)
  close(fd)
})
