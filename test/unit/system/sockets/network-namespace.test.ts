/** Reading the settings of a network namespace from /proc. */

import { test } from 'tap'
import { countEphemeralPorts } from '../../../../src/system/sockets/network-namespace.js'
import { errnoError, fakeFiles } from '../fakes.js'

const rangePath = '/proc/sys/net/ipv4/ip_local_port_range'

test('countEphemeralPorts: counts both ends of the range', async (t) => {
  fakeFiles(t, { [rangePath]: '32768\t60999\n' })
  t.equal(countEphemeralPorts(), 28_232)
})

test('countEphemeralPorts: is undefined if a container hides the range', async (t) => {
  fakeFiles(t, { [rangePath]: errnoError('ENOENT', rangePath) })
  t.equal(countEphemeralPorts(), undefined)
})
