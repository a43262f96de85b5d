/** The first message on a tunnel, which describes the client's connection. */

import assert from 'node:assert/strict'
import { Socket } from 'node:net'
import type { TLSSocket } from 'node:tls'
import t from 'tap'
import {
  applyClientInfo,
  decodeClientInfo,
} from '../../../../../src/features/serving/sticky/kid/client-info.js'
import fc from '../../../../support/harness/fast-check.js'
import {
  fuzzRuns,
  hostileJsonObject,
  isPlainLine,
} from '../../../../support/harness/hostile-input.js'

const message = (properties: string, tls?: string) =>
  Buffer.from(`{"listener":"127.0.0.1:80","properties":${properties}${tls ? `,"tls":${tls}` : ''}}`)

t.test('decodeClientInfo: accepts valid client addresses, with and without TLS', async (t) => {
  const address = '{"remoteAddress":"fe80::1%eth0","remotePort":1,"remoteFamily":"IPv6"}'
  t.ok(decodeClientInfo(message(address)))
  t.ok(decodeClientInfo(message('{}')), 'a Unix socket has no addresses')
  const secure = '{"encrypted":true,"authorizationError":null,"servername":false}'
  t.ok(decodeClientInfo(message(secure, '{"protocol":null,"cipher":{},"certificates":[]}')))
})

t.test('client info: hostile JSON is rejected, or gives a socket that is safe to log', async () => {
  const properties = hostileJsonObject(['remoteAddress', 'remotePort', 'localAddress', 'encrypted'])
  const tls = fc.option(hostileJsonObject(['protocol', 'cipher', 'certificates']), {
    freq: 2,
    nil: undefined,
  })
  fc.assert(
    fc.property(properties, tls, (...parts) => {
      const info = decodeClientInfo(message(...parts))
      if (info === undefined) return
      const socket = new Socket() as TLSSocket
      applyClientInfo(socket, info)
      assert.ok(isPlainLine(`${socket.remoteAddress} ${socket.remotePort} ${socket.localAddress}`))
      if (info.tls?.certificates.length === 0) assert.deepEqual(socket.getPeerCertificate(true), {})
    }),
    { numRuns: fuzzRuns },
  )
})
