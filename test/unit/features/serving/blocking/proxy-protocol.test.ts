/** The PROXY header in front of a blocking handler. */

import { type Test, test } from 'tap'
import { BlockingConnection } from '../../../../../src/features/serving/blocking/connection.js'
import { withProxyHeader } from '../../../../../src/features/serving/blocking/proxy-protocol.js'
import type { Kid } from '../../../../../src/kid/runtime/handler/handler.js'
import { parseTrustedProxies } from '../../../../../src/options/trusted-networks.js'
import { binding } from '../../../../../src/system/binding.js'
import {
  close,
  openSocketPair,
  read,
  setNonBlocking,
  shutdownWrite,
  writeText,
} from '../../../../../src/system/descriptors.js'
import { negatedErrno } from '../../../../../src/system/errno.js'
import { replaceProperties } from '../../../../support/harness/replace.js'

const header = 'PROXY TCP4 192.0.2.1 192.0.2.2 1234 80\r\n'

/** A connection whose client has sent `text`, and by default has closed its side. */
function connect(t: Test, text: string, { ends = true, remoteAddress = '127.0.0.1' } = {}) {
  const [client, fd] = openSocketPair()
  t.teardown(() => [client, fd].forEach(close))
  setNonBlocking(fd, true)
  writeText(client, text)
  if (ends) shutdownWrite(client)
  const address = { value: remoteAddress, configurable: true }
  return Object.defineProperty(new BlockingConnection(fd), 'remoteAddress', address)
}

/** Runs a handler that returns the client's address, and what the descriptor still has. */
function serve(connection: BlockingConnection): unknown {
  const buffer = Buffer.alloc(100)
  const handler = withProxyHeader(
    ({ remoteAddress, fd }) => `${remoteAddress} ${buffer.subarray(0, read(fd, buffer))}`,
    parseTrustedProxies(['127.0.0.1']),
  )
  return handler(connection, {} as Kid)
}

test('blocking PROXY protocol: the handler gets the real client, and its descriptor all input', async (t) => {
  t.equal(serve(connect(t, `${header}hello`)), '192.0.2.1 hello')
})

test('blocking PROXY protocol: the whole header must arrive in 5 s', async (t) => {
  const times = [0, 4_999]
  const connection = connect(t, 'PROXY', { ends: false })
  replaceProperties(t, performance, { now: () => times.shift() ?? 5_000 })
  t.throws(() => serve(connection), { code: 'TIMEOUT', message: /within 5000 ms/ })
  t.strictSame(times, [])
})

test('blocking PROXY protocol: an untrusted peer or a bad header is reset before the handler runs', async (t) => {
  const table = [
    ['127.0.0.2', header, /^127\.0\.0\.2 is not in trustedProxies$/],
    ['127.0.0.1', 'PROXY TCP4', /closed before sending a complete PROXY header/],
    ['127.0.0.1', 'GET / HTTP/1.1\r\n', /did not send a valid PROXY header: \w/],
  ] as const
  for (const [remoteAddress, text, message] of table) {
    const connection = connect(t, text, { remoteAddress })
    t.throws(() => serve(connection), { name: 'ConnectionError', code: 'PROXY', message })
    t.throws(() => connection.read(), /this connection was reset/)
  }
})

test('blocking PROXY protocol: a peer that has reset does not pass for a Unix client', async (t) => {
  const connection = connect(t, header)
  Reflect.deleteProperty(connection, 'remoteAddress')
  replaceProperties(t, binding, { getPeerName: () => negatedErrno('ENOTCONN') })
  const handler = withProxyHeader(() => t.fail('it was served'), parseTrustedProxies(['unix']))
  t.throws(() => handler(connection, {} as Kid), { code: 'PROXY' })
})
