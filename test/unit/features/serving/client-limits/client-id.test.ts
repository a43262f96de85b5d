/** Which addresses count as one client, and the formats that carry client limits. */

import { test } from 'tap'
import {
  bufferIdOf,
  clientIdOf,
} from '../../../../../src/features/serving/client-limits/client-id.js'
import { countByAddress } from '../../../../../src/system/sockets/client-name.js'

const clients = [
  ['192.0.2.1', '::ffff:192.0.2.1', '::ffff:c000:201', '0:0:0:0:0:FFFF:c000:0201'],
  ['192.0.2.2', '::ffff:192.0.2.2'],
  ['0.0.0.0'],
  ['255.255.255.255'],
  ['::1', '::', '::192.0.2.1'],
  ['2001:db8::1', '2001:db8::', '2001:db8:0:0:ffff:ffff:ffff:ffff', '2001:db8::ffff:192.0.2.1'],
  ['2001:db8:0:1::1', '2001:db8::1:0:0:0:1'],
  ['fe80::1%eth0', 'fe80::2%eth0.5'],
  ['ffff:ffff:ffff:ffff::'],
]

test('clientIdOf: IPv6 counts by /64, and a mapped address as IPv4', async (t) => {
  const ids = clients.map((addresses) => [...new Set(addresses.map(clientIdOf))])
  for (const [i, each] of ids.entries()) t.equal(each.length, 1, String(clients[i]))
  t.equal(new Set(ids.flat()).size, clients.length, 'no two clients share an id')
  t.ok(ids.flat().every((id) => id >= 0n && id < 2n ** 53n))
})

test('countByAddress: groups by address, most first, and ignores other text', async (t) => {
  t.strictSame(countByAddress(['[::1]:1', '10.0.0.1:1', '10.0.0.1:2', 'a client', 'me:1']), [
    { address: '10.0.0.1', count: 2 },
    { address: '::1', count: 1 },
  ])
})

test('bufferIdOf: is no id of a client, and fits in the lock file', async (t) => {
  const ids = clients.map(([address = '']) => clientIdOf(address))
  const all = new Set([...ids, ...ids.map(bufferIdOf)])
  t.equal(all.size, 2 * clients.length)
  t.ok([...all].every((id) => id < 2n ** 53n))
})
