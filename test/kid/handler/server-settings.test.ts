/** The options of a program's server apply to the connections that the kid accepts for it. */

import { Server } from 'node:net'
import { test } from 'tap'
import type { ConnectionSocket } from '../../../src/features/handlers/sockets/connection-socket.js'
import {
  admitConnection,
  socketSettingsOf,
} from '../../../src/features/handlers/sockets/server-settings.js'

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
