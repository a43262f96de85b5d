/** Kids behind a real HAProxy that sends PROXY headers, and an untrusted client that forges one. */

import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { connect as connectTls } from 'node:tls'
import type { Test } from 'tap'
import { closeListener, type Listener } from '../../../src/system/sockets/listeners.js'
import { openListener } from '../../../src/system/sockets/open-listener.js'
import { connectTo, portOf, resolveEndpoint } from '../../support/clients/tcp.js'
import { shortTempDirectory } from '../../support/harness/addresses.js'
import { skipIfMissing, startPeer } from '../../support/harness/peers.js'
import { withTimeout } from '../../support/harness/processes.js'
import { withServerUnless } from '../../support/harness/server-helpers.js'
import {
  handlerOptions,
  socketPath,
  type TestServer,
  withServer,
} from '../../support/harness/test-server.js'

/** Starts HAProxy in front of the server, with one port per header version. */
async function startHaproxy(t: Test, served: TestServer, modes: readonly string[]) {
  const listeners: Listener[] = []
  for (const mode of modes) {
    // Opened here and inherited, so that no other process can take the port first.
    listeners.push(await openListener({ kind: 'tcp', name: mode, host: '127.0.0.1', port: 0 }, 16))
  }
  const file = join(shortTempDirectory(t), 'haproxy.cfg')
  const parts = modes.map(
    (mode, number) =>
      `listen ${number}\n  bind fd@${number + 3}\n  server s 127.0.0.1:${portOf(served)} ${mode}\n`,
  )
  const timeouts = 'timeout connect 10s\n  timeout client 10s\n  timeout server 10s'
  writeFileSync(file, `defaults\n  mode tcp\n  ${timeouts}\n${parts.join('')}`)
  const haproxy = startPeer(
    t,
    'haproxy',
    ['-db', '-f', file],
    listeners.map(({ fd }) => fd),
  )
  const ports = listeners.map((listener) => (listener.address as { port: number }).port)
  for (const listener of listeners) closeListener(listener)
  return { ports, stop: () => haproxy.signalAndWait('SIGKILL') }
}

const proxyRequiredOptions = { proxyProtocol: 'required', kids: 1, slots: 8 } as const

withServerUnless(
  skipIfMissing('haproxy'),
  'PROXY protocol: a handler behind HAProxy sees the original client address',
  { ...handlerOptions('tells-its-client'), ...proxyRequiredOptions },
  async (t, served) => {
    const { ports, stop } = await startHaproxy(t, served, ['send-proxy', 'send-proxy-v2'])
    for (const port of ports) {
      // Connect from a different address than HAProxy's, so that the two cannot be confused.
      const socket = connectTo(resolveEndpoint(port), { localAddress: '127.0.0.2' }).end('hello')
      await once(socket, 'connect')
      const clientPort = socket.localPort
      const answer = await withTimeout(text(socket), 'a response through HAProxy')
      t.equal(answer, `127.0.0.2 ${clientPort} 127.0.0.1 ${port} hello`)
    }
    await stop()
  },
)

withServer(
  'PROXY protocol: a peer outside trustedProxies is rejected',
  {
    ...handlerOptions('tells-its-client'),
    ...proxyRequiredOptions,
    trustedProxies: '10.0.0.0/8 unix',
  },
  async (t, served) => {
    const payload = 'PROXY TCP4 1.1.1.1 2.2.2.2 1 2\r\nhello'
    t.match(await served.exchange({ send: payload }), { text: '', result: /^(closed|reset)$/ })
    await served.logged(/^the connection of 127.0.0.1 was closed: it is not in trustedProxies/)
  },
)

withServer(
  "PROXY protocol: a TLSSocket that the handler creates itself has the client's addresses",
  (t) => ({
    ...proxyRequiredOptions,
    ...handlerOptions('wraps-in-tls'),
    listen: ['127.0.0.1:0', `unix:${socketPath(t)}`],
  }),
  async (t, served) => {
    for (const [listener, header, expected] of [
      [0, 'TCP4 192.0.2.7 192.0.2.1 4000 465', 'IPv4 192.0.2.7 192.0.2.1 4000 465'],
      [1, 'TCP6 2001:db8::7 2001:db8::1 4000 465', 'IPv6 2001:db8::7 2001:db8::1 4000 465'],
      [0, 'UNKNOWN', 'IPv4 127.0.0.1 127.0.0.1 '],
    ] as const) {
      const socket = connectTo(resolveEndpoint(served, listener))
      await new Promise((resolve) => socket.write(`PROXY ${header}\r\n`, resolve))
      t.match(await text(connectTls({ socket, rejectUnauthorized: false })), expected)
    }
  },
)
