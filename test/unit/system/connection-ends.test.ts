/** The addresses of accepted connections, whether the peer is local, and whether it has reset. */

import { test } from 'tap'
import { SystemError } from '../../../src/common/errors.js'
import { binding } from '../../../src/system/binding.js'
import { close } from '../../../src/system/descriptors.js'
import { negatedErrno } from '../../../src/system/errno.js'
import { readConnectionEndpoints } from '../../../src/system/sockets/connection-ends.js'
import {
  hasClientGivenUp,
  hasTcpInfo,
  isLocalPeer,
  readTcpIdleTimes,
} from '../../../src/system/tcp-info.js'
import { failsWith, fakeCalls, returnsTcpInfo } from './fakes.js'
import { until } from './observe.js'
import {
  acceptConnection,
  anyPath,
  anyPort,
  openTestListener,
  openTestPipe,
  portOf,
} from './sockets.js'

for (const [host, family] of [
  ['127.0.0.1', 'tcp4'],
  ['::1', 'tcp6'],
] as const) {
  test(`readConnectionEndpoints: returns both ${family} addresses until the client resets`, async (t) => {
    const { listener, theirs, fd } = await acceptConnection(t, { ...anyPort, host })
    t.strictSame(readConnectionEndpoints(fd), {
      local: { family, host, port: portOf(listener), path: '' },
      remote: { family, host, port: theirs.localPort, path: '' },
      credentials: undefined,
    })
    t.equal(isLocalPeer(fd), true)
    theirs.resetAndDestroy()
    await until(() => readConnectionEndpoints(fd) === 'gone')
    close(fd)
  })
}

test('readConnectionEndpoints: returns the path and peer credentials of a Unix socket', async (t) => {
  const address = anyPath(t)
  const { fd } = await acceptConnection(t, address)
  const family = 'unix'
  t.strictSame(readConnectionEndpoints(fd), {
    local: { family, host: '', port: 0, path: address.path },
    remote: { family, host: '', port: 0, path: '' },
    credentials: { pid: process.pid, uid: process.geteuid?.(), gid: process.getegid?.() },
  })
  t.equal(isLocalPeer(fd), true)
  close(fd)
})

test('readConnectionEndpoints: throws for an invalid descriptor', async (t) => {
  t.throws(() => readConnectionEndpoints(-1), SystemError)
  t.equal(binding.getPeerCredentials(-1), negatedErrno('EBADF'))
  t.equal(isLocalPeer(openTestPipe(t).readFd), false)
})

test('readConnectionEndpoints: ENOBUFS is an error, not a disconnected client', async (t) => {
  const { fd } = await acceptConnection(t, anyPort)
  t.capture(binding, 'getPeerName', () => negatedErrno('ENOBUFS'))
  t.throws(() => readConnectionEndpoints(fd), /getpeername.*ENOBUFS/)
  close(fd)
})

test("readConnectionEndpoints: macOS's EINVAL means that the client is gone", async (t) => {
  const { fd } = await acceptConnection(t, anyPort)
  fakeCalls(t, { getPeerName: failsWith('EINVAL') })
  t.equal(readConnectionEndpoints(fd), 'gone')
  close(fd)
})

test('readConnectionEndpoints: credentials may be unsupported, but other errors are thrown', async (t) => {
  const { fd } = await acceptConnection(t, anyPath(t))
  fakeCalls(t, { getPeerCredentials: failsWith('ENOTSUP') })
  t.hasStrict(readConnectionEndpoints(fd), { credentials: undefined })
  fakeCalls(t, { getPeerCredentials: failsWith('ENOBUFS') })
  t.throws(() => readConnectionEndpoints(fd), /credentials of a client failed with ENOBUFS/)
  close(fd)
})

test('TCP_INFO: an error, a truncated result or all zeros count as unknown', async (t) => {
  const { fd } = await openTestListener(t)
  const info = { sentMs: 5, receivedMs: 900, acknowledgedMs: 7 }
  const readAll = () => [
    hasTcpInfo(fd),
    isLocalPeer(fd),
    hasClientGivenUp(fd),
    readTcpIdleTimes(fd),
  ]
  fakeCalls(t, { readOption: returnsTcpInfo(info) })
  t.match(readAll(), [true, true, true, { msSinceSent: 5, msSinceReceived: 900 }])
  for (const [readOption, age] of [
    [returnsTcpInfo({ ...info, size: 151 }), -1],
    [returnsTcpInfo({ ...info, minRttUs: 0 }), -1],
    [failsWith('EBADF'), negatedErrno('EBADF')],
  ] as const) {
    fakeCalls(t, { readOption })
    t.strictSame(readAll(), [false, false, false, { msSinceSent: age, msSinceReceived: age }])
  }
})

test('isLocalPeer: is true for a round-trip time below 3 ms', async (t) => {
  for (const minRttUs of [1, 2_999, 3_000, 80_000]) {
    fakeCalls(t, { readOption: returnsTcpInfo({ minRttUs }) })
    t.equal(isLocalPeer(-1), minRttUs < 3_000, `${minRttUs} us`)
  }
})

test('hasClientGivenUp: is true only if the FIN came over 220 ms plus three round trips after the data', async (t) => {
  for (const [finDelayMs, minRttUs, expected] of [
    [0, 1_000, false],
    [223, 1_000, false],
    [224, 1_000, true],
    [520, 100_000, false],
    [521, 100_000, true],
  ] as const) {
    const info = { receivedMs: 50 + finDelayMs, acknowledgedMs: 50, minRttUs }
    fakeCalls(t, { readOption: returnsTcpInfo(info) })
    t.equal(hasClientGivenUp(-1), expected, `${finDelayMs} ms, with a round trip of ${minRttUs} us`)
  }
})
