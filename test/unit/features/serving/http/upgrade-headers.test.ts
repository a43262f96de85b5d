/**
 * Removing an Upgrade offer from a request that Node.js has already parsed. Only Node.js 26 and
 * later need this.
 */

import { once } from 'node:events'
import { createServer, get, type IncomingMessage } from 'node:http'
import type { AddressInfo } from 'node:net'
import t from 'tap'
import { removeUpgradeHeaders } from '../../../../../src/features/serving/http/request-headers.js'

for (const [connection, left] of [
  ['Upgrade, HTTP2-Settings', undefined],
  ['upgrade, close, HTTP2-Settings', 'close'],
] as const) {
  t.test(
    `removeUpgradeHeaders: turns "Connection: ${connection}" into ${left ?? 'nothing'}`,
    async (t) => {
      const server = createServer((_, response) => response.end()).listen(0, '127.0.0.1')
      t.teardown(() => server.close())
      await once(server, 'listening')
      const { port } = server.address() as AddressInfo
      const headers = { Host: 'a', Upgrade: 'h2c', 'HTTP2-Settings': 'AA', Connection: connection }
      const requestReceived = once(server, 'request')
      await once(get({ host: '127.0.0.1', port, headers, agent: false }), 'response')
      server.closeAllConnections()
      const [request] = (await requestReceived) as [IncomingMessage]
      removeUpgradeHeaders(request)
      t.same(request.headers, { host: 'a', ...(left && { connection: left }) })
      t.same(request.headersDistinct, { host: ['a'], ...(left && { connection: [left] }) })
      t.same(request.rawHeaders, ['Host', 'a', ...(left ? ['Connection', left] : [])])
    },
  )
}
