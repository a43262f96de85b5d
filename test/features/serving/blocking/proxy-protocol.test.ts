/** The PROXY header in front of a blocking handler. */

import { test } from 'tap'
import { withProxyHeader } from '../../../../src/features/serving/blocking/proxy-protocol.js'
import type { Kid } from '../../../../src/kid/runtime/handler/handler.js'
import { parseTrustedProxies } from '../../../../src/options/trusted-networks.js'
import { FakeWorld } from '../../../kid/runtime/loop/fake-world.js'
import { withFakeClock } from '../handlers/fakes.js'
import { ScriptedConnection } from './scripted-connection.js'

const header = 'PROXY TCP4 192.0.2.1 192.0.2.2 1234 80\r\n'

/** Runs a handler that returns the client's address and first bytes. */
function serve(connection: ScriptedConnection, world = new FakeWorld()): unknown {
  const handler = withProxyHeader(
    (each) => `${each.remoteAddress} ${each.read()}`,
    parseTrustedProxies(['127.0.0.1']),
  )
  return withFakeClock(world, () => handler(connection.asConnection, {} as Kid))
}

test('blocking PROXY protocol: the handler gets the real client and the bytes that follow', async (t) => {
  for (const chunks of [
    [`${header}hello`],
    [header, 'hello'],
    [header.slice(0, 3), header.slice(3, 20), `${header.slice(20)}hello`],
  ])
    t.equal(serve(new ScriptedConnection(chunks)), '192.0.2.1 hello')
})

test('blocking PROXY protocol: the whole header must arrive in 5 s, then the usual timeout applies', async (t) => {
  const world = new FakeWorld()
  const connection = new ScriptedConnection(['PRO', 'XY', header.slice(5)])
  const read = connection.read.bind(connection)
  connection.read = () => {
    world.block(3_000)
    return read()
  }
  serve(connection, world)
  t.strictSame(connection.timeouts, [5_000, 2_000, 0, 30_000])
})

test('blocking PROXY protocol: an untrusted peer or a bad header is reset before the handler runs', async (t) => {
  const table = [
    ['127.0.0.2', [header], /^127\.0\.0\.2 is not in trustedProxies$/],
    ['127.0.0.1', ['PROXY TCP4'], /closed before sending a complete PROXY header/],
    ['127.0.0.1', ['GET / HTTP/1.1\r\n'], /did not send a valid PROXY header: \w/],
  ] as const
  for (const [remoteAddress, chunks, message] of table) {
    const connection = Object.assign(new ScriptedConnection(chunks), { remoteAddress })
    t.throws(() => serve(connection), { name: 'ConnectionError', code: 'PROXY', message })
    t.ok(connection.isReset)
  }
})
