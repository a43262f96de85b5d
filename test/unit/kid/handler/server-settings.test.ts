/** The options of a program's server apply to the connections that the kid accepts for it. */

import { BlockList, Server, type ServerOpts, type Socket } from 'node:net'
import { test } from 'tap'
import type { ConnectionSocket } from '../../../../src/features/serving/sockets/connection-socket.js'
import {
  admitConnection,
  socketSettingsOf,
  tcpKeepAliveDelayMs,
} from '../../../../src/features/serving/sockets/server-settings.js'

test('maxConnections: an excess connection is dropped and the server emits drop', async (t) => {
  const server = new Server()
  const dropped: unknown[] = []
  server.on('drop', (data) => dropped.push(data?.remotePort))
  const socket = { remotePort: 7, destroyed: false, destroy: () => dropped.push('destroyed') }
  const isAdmitted = (connections: number) =>
    admitConnection(server, connections, socket as unknown as ConnectionSocket)
  t.ok(isAdmitted(1_000), 'unlimited by default')
  server.maxConnections = 2
  t.ok(isAdmitted(1))
  t.strictSame(dropped, [])
  t.notOk(isAdmitted(2))
  t.strictSame(dropped, [7, 'destroyed'])
})

test('socketSettingsOf: returns options only if the server has non-default ones', async (t) => {
  t.equal(socketSettingsOf(new Server()), undefined)
  const customServer = new Server({ pauseOnConnect: true, highWaterMark: 1_000 })
  t.strictSame(socketSettingsOf(customServer), { pauseOnCreate: true, highWaterMark: 1_000 })
})

test('socketSettingsOf: passes on pauseOnConnect or highWaterMark even if only one is set', async (t) => {
  t.equal(socketSettingsOf(new Server({ pauseOnConnect: true }))?.pauseOnCreate, true)
  t.strictSame(socketSettingsOf(new Server({ highWaterMark: 1_000 })), {
    pauseOnCreate: false,
    highWaterMark: 1_000,
  })
  t.equal(socketSettingsOf({} as Server), undefined, 'a server may lack both properties')
})

test('tcpKeepAliveDelayMs: is in milliseconds, and undefined without keepAlive', async (t) => {
  const options = [{ keepAlive: true, keepAliveInitialDelay: 7_000 }, { keepAlive: true }, {}]
  t.strictSame(
    options.map((each) => tcpKeepAliveDelayMs(new Server(each))),
    [7_000, 0, undefined],
  )
})

/** Offers a fake socket to a server. Returns what was set on it, and whether it was admitted. */
function offerSocket(server: Server, addresses: Partial<Socket> = {}) {
  const socket = {
    ...addresses,
    isDestroyed: false,
    noDelay: false,
    destroy: () => Object.assign(socket, { isDestroyed: true }),
    setNoDelay: (noDelay: boolean) => Object.assign(socket, { noDelay }),
  }
  const isAdmitted = admitConnection(server, 0, socket as unknown as Socket)
  return { ...socket, isAdmitted }
}

test("admitConnection: applies the server's options to the socket", async (t) => {
  const table: [ServerOpts, object][] = [
    [{}, { allowHalfOpen: false, halfOpen: 'off', noDelay: false }],
    [
      { allowHalfOpen: true, noDelay: true },
      { allowHalfOpen: true, halfOpen: 'on', noDelay: true },
    ],
  ]
  for (const [options, expected] of table) {
    const server = new Server(options)
    const socket = offerSocket(server)
    t.hasStrict(socket, expected)
    t.equal(Reflect.get(socket, 'server'), server)
  }
})

test('maxConnections: 0 drops every connection since Node.js 21', async (t) => {
  const { isAdmitted } = offerSocket(Object.assign(new Server(), { maxConnections: 0 }))
  t.equal(isAdmitted, process.versions.node.startsWith('20.'))
})

test('blockList: drops listed and unknown TCP clients, but none of a Unix socket', async (t) => {
  const blockList = new BlockList()
  blockList.addAddress('192.0.2.1')
  blockList.addAddress('2001:db8::1', 'ipv6')
  const server = Object.assign(new Server(), { blockList })
  const localAddress = '127.0.0.1'
  for (const [addresses, isBlocked] of [
    [{ localAddress, remoteAddress: '192.0.2.1' }, true],
    [{ localAddress, remoteAddress: '2001:db8::1' }, true],
    [{ localAddress, remoteAddress: '192.0.2.2' }, false],
    [{ localAddress }, true],
    [{}, false],
  ] as const) {
    const expected = { isAdmitted: !isBlocked, isDestroyed: isBlocked }
    t.hasStrict(offerSocket(server, addresses), expected, JSON.stringify(addresses))
  }
  t.ok(offerSocket(new Server(), { localAddress }).isAdmitted, 'no list blocks nobody')
})
