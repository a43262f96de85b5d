/** Addresses as operators read them: clients, listeners in /proc, and failures to listen. */

import fs from 'node:fs'
import { test } from 'tap'
import { ListenError } from '../../../../src/common/errors.js'
import type { SocketName } from '../../../../src/system/binding.js'
import { describeClient } from '../../../../src/system/sockets/client-name.js'
import { createListenError, toListenError } from '../../../../src/system/sockets/listen-failure.js'
import { findPreforkdOnPort } from '../../../../src/system/sockets/port-holder.js'
import { describeDescriptor } from '../../../../src/system/sockets/socket-name.js'
import { parseListeners } from '../../../../src/system/sockets/tcp-listeners.js'
import { replaceProperties } from '../../../support/harness/replace.js'
import { errnoError, fakeCalls, fakeFiles } from '../fakes.js'

const tcpName = (host: string): SocketName => ({ family: 'tcp6', host, port: 80, path: '' })
const unixName = (path: string): SocketName => ({ family: 'unix', host: '', port: 0, path })

test('describeClient: gives the address of a TCP client, or the uid of a Unix one', async (t) => {
  const credentials = { pid: 1, uid: 33, gid: 2 }
  for (const [ends, expected] of [
    [{ remote: tcpName('10.0.0.1') }, '10.0.0.1:80'],
    [{ remote: tcpName('::ffff:10.0.0.1') }, '10.0.0.1:80'],
    [{ remote: tcpName('::ffff:a:b') }, '[::ffff:a:b]:80'],
    [{ local: unixName('/s'), credentials }, 'a client of /s (uid 33)'],
    [{ local: unixName('\0a\0') }, 'a client of @a@'],
  ] as const) {
    const defaults = { local: tcpName('::'), remote: unixName(''), credentials: undefined }
    t.equal(describeClient({ ...defaults, ...ends }), expected)
  }
})

test('describeDescriptor: writes an abstract socket name with @', async (t) => {
  fakeCalls(t, { getSocketName: () => unixName('\0app') })
  t.equal(describeDescriptor(3), 'unix:@app')
})

const socketRow = (
  local: string,
  state: string,
  inode: number | '',
  queues = '00000000:0000001A',
) => `   0: ${local} 00000000:0000 ${state} ${queues} 00:00000000 00000000  1000   0 ${inode}`

const socketTable = (...rows: string[]) => ['  sl  local_address', ...rows, ''].join('\n')

test('/proc/net parsers: return the sockets in the requested state, and skip malformed rows', async (t) => {
  const table = socketTable(
    socketRow('0100007F:1F40', '0A', 11),
    socketRow('B80D0120000000000000000001000000:0050', '0A', 12),
    socketRow('0100007F:1F41', '01', 13),
    socketRow('00000000:0035', '07', 14),
    socketRow('0100007:1F40', '0A', 15),
    socketRow('0100007F:1F40', '0A', 16, '00000000'),
    socketRow('0100007F:1F40', '0A', ''),
  )
  t.strictSame(parseListeners(table), [
    { inode: 11, address: '127.0.0.1:8000', backlogLength: 26 },
    { inode: 12, address: '[2001:db8::1]:80', backlogLength: 26 },
  ])
  t.strictSame(parseListeners(table, '07'), [
    { inode: 14, address: '0.0.0.0:53', backlogLength: 26 },
  ])
})

/** Port 80 belongs to a parent and its kid, 81 to another server, and 82 to a parent on IPv6. */
const hostWithServers = {
  '/proc/self/net/tcp': socketTable(
    socketRow('0100007F:0050', '0A', 80),
    socketRow('0100007F:0051', '0A', 81),
  ),
  '/proc/self/net/tcp6': socketTable(socketRow(`${'0'.repeat(32)}:0052`, '0A', 82)),
  '/proc': ['meminfo', '1', '2', '3', '4'],
  ...Object.fromEntries(
    [
      ['preforkd: kid 1', 80],
      ['nginx: master', 81],
      ['preforkd api: parent', 82],
      ['preforkd: parent', 80],
    ].flatMap(([title, inode], i) => [
      [`/proc/${i + 1}/cmdline`, title],
      [`/proc/${i + 1}/fd`, ['3']],
      [`/proc/${i + 1}/fd/3`, `socket:[${inode}]`],
    ]),
  ),
}

test('findPreforkdOnPort: finds the preforkd parent that listens on a port, and no other process', async (t) => {
  fakeFiles(t, hostWithServers)
  t.strictSame(
    [80, 81, 82, 8].map((port) => findPreforkdOnPort(port, '::')),
    [4, undefined, 3, undefined],
  )
  const readdirSync = t.captureFn(() => [])
  replaceProperties(t, fs, { readdirSync })
  findPreforkdOnPort(8, '::')
  t.equal(readdirSync.calls.length, 0, 'the slow search is skipped if nothing listens')
})

test('findPreforkdOnPort: blames neither a server on another address nor this process', async (t) => {
  fakeFiles(t, hostWithServers)
  t.strictSame(
    ['127.0.0.1', '0.0.0.0', 'localhost', '127.0.0.2', '::1'].map((host) =>
      findPreforkdOnPort(80, host),
    ),
    [4, 4, 4, undefined, undefined],
  )
  replaceProperties(t, process, { pid: 4 })
  t.equal(findPreforkdOnPort(80, '0.0.0.0'), undefined)
})

test('toListenError: explains each errno for the kind of address', async (t) => {
  fakeFiles(t, hostWithServers)
  const tcp = { kind: 'tcp', name: 'web', host: '127.0.0.1', port: 80 } as const
  const unix = { kind: 'unix', name: 'web', path: '/s' } as const
  for (const [address, code, expected] of [
    [tcp, 'EADDRINUSE', '127.0.0.1:80: another preforkd already listens there, pid 4;'],
    [{ ...tcp, port: 81 }, 'EADDRINUSE', '127.0.0.1:81: another socket already listens there;'],
    [tcp, 'EACCES', '127.0.0.1:80: port 80 is privileged;'],
    [tcp, 'EAFNOSUPPORT', '127.0.0.1:80: this machine does not support IPv4;'],
    [{ ...tcp, host: '::1' }, 'EAFNOSUPPORT', '[::1]:80: this machine does not support IPv6;'],
    [unix, 'EADDRINUSE', 'unix:/s: another process has just taken the path;'],
    [unix, 'EACCES', 'unix:/s: no permission to write to its directory;'],
    [unix, 'EMFILE', 'unix:/s: this process has too many open files;'],
    [unix, 'EIO', 'unix:/s: binding failed with EIO;'],
  ] as const) {
    const cause = errnoError(code)
    const error = toListenError(address, 'binding', cause)
    t.match(error.message, `cannot listen on ${expected}`)
    t.equal(error.cause, cause)
  }
  const explained = createListenError(unix, 'no reason')
  t.type(explained, ListenError)
  t.notOk('cause' in explained)
  t.equal(toListenError(tcp, 'binding', explained), explained, 'it is not wrapped again')
})

test('toListenError: a socket path has at most 103 bytes outside Linux', async (t) => {
  const url = new URL('../../../../.tap/src/system/sockets/listen-failure.js', import.meta.url)
  // Load the dependencies first, so that only this module sees the other platform.
  await import(url.href)
  const restore = replaceProperties(t, process, { platform: 'darwin' })
  const copy = await import(`${url}?darwin`).finally(restore)
  const address = { kind: 'unix', name: 'web', path: '/é' }
  const { message } = copy.toListenError(address, 'binding', errnoError('ENAMETOOLONG'))
  t.match(message, 'the path is 3 bytes long, but the limit for a socket is 103;')
})
