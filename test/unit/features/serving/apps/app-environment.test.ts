/**
 * The environment of per-connection programs: all address families, and names that a variable
 * cannot hold.
 */

import t from 'tap'
import {
  commonEnvironment,
  connectionEnvironment,
} from '../../../../../src/features/serving/handlers/command/program.js'
import { describeClient } from '../../../../../src/system/sockets/client-name.js'

const tcpAddress = (family: 'tcp4' | 'tcp6', host: string, port: number) => ({
  family,
  host,
  port,
  path: '',
})
const unixAddress = (path: string) => ({ family: 'unix' as const, host: '', port: 0, path })

t.test('connectionEnvironment: TCP has the addresses and ports of both ends', async (t) => {
  const [local, remote] = [tcpAddress('tcp4', '10.0.0.1', 80), tcpAddress('tcp4', '10.0.0.2', 5000)]
  const ipv4 = { local, remote, credentials: undefined }
  t.strictSame(connectionEnvironment(ipv4), {
    PROTO: 'TCP',
    TCPLOCALIP: '10.0.0.1',
    TCPLOCALPORT: '80',
    TCPREMOTEIP: '10.0.0.2',
    TCPREMOTEPORT: '5000',
  })
  t.equal(describeClient(ipv4), '10.0.0.2:5000')
  const ipv6 = {
    ...ipv4,
    remote: tcpAddress('tcp6', '2001:db8::1', 1),
    local: tcpAddress('tcp6', '::1', 2),
  }
  t.match(connectionEnvironment(ipv6), { TCPREMOTEIP: '2001:db8::1', TCPLOCALIP: '::1' })
  t.equal(describeClient(ipv6), '[2001:db8::1]:1')
})

t.test(
  'connectionEnvironment: an IPv4 client of a dual-stack listener gets IPv4 addresses',
  async (t) => {
    const [local, remote] = [
      tcpAddress('tcp6', '::ffff:10.0.0.1', 80),
      tcpAddress('tcp6', '::ffff:10.0.0.2', 5),
    ]
    const ends = { local, remote, credentials: undefined }
    t.match(connectionEnvironment(ends), { TCPREMOTEIP: '10.0.0.2', TCPLOCALIP: '10.0.0.1' })
    t.equal(describeClient(ends), '10.0.0.2:5')
  },
)

t.test(
  "connectionEnvironment: a Unix socket has its path and the client's credentials",
  async (t) => {
    const endsWithoutCredentials = {
      local: unixAddress('/s'),
      remote: unixAddress(''),
      credentials: undefined,
    }
    t.strictSame(connectionEnvironment(endsWithoutCredentials), {
      PROTO: 'UNIX',
      UNIXLOCALPATH: '/s',
    })
    t.equal(describeClient(endsWithoutCredentials), 'a client of /s')
    const endsWithCredentials = {
      local: unixAddress('\0abstract\0name'),
      remote: unixAddress('/of/the/client'),
      credentials: { pid: 0, uid: 7, gid: 8 },
    }
    t.strictSame(connectionEnvironment(endsWithCredentials), {
      PROTO: 'UNIX',
      UNIXLOCALPATH: '@abstract@name',
      UNIXREMOTEPATH: '/of/the/client',
      UNIXREMOTEEUID: '7',
      UNIXREMOTEEGID: '8',
    })
    t.equal(describeClient(endsWithCredentials), 'a client of @abstract@name (uid 7)')
  },
)

t.test("commonEnvironment: removes stale connection variables and preforkd's own", async (t) => {
  const keptVariables = { PATH: '/bin', TCPDUMP: 'x', UNIX: 'x', PROTOCOL: 'x', MY_PREFORKD_: 'x' }
  const removedVariables = {
    PREFORKD_HANDLER: 'x',
    LISTEN_PID: '1',
    LISTEN_FDS: '1',
    PROTO: 'TCP',
    TCPREMOTEIP: 'x',
    TCPREMOTEHOST: 'x',
    TCPLOCALHOST: 'x',
    TCP6REMOTEIP: 'x',
    UNIXREMOTEPID: '1',
    UNIXLOCALPATH: 'x',
  }
  t.strictSame(commonEnvironment({ ...keptVariables, ...removedVariables }), keptVariables)
})
