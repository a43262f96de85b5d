/** A kid that refuses every client logs why, once. Health checks and later garbage stay silent. */

import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import { connect as connectTls } from 'node:tls'
import type { Test } from 'tap'
import { portOf } from '../../support/clients/tcp.js'
import { shortTempDirectory } from '../../support/harness/addresses.js'
import { makeCertificate } from '../../support/harness/certificates.js'
import { skipIfMissing } from '../../support/harness/peers.js'
import { withServerUnless } from '../../support/harness/server-helpers.js'
import { handlerOptions, type TestServer } from '../../support/harness/test-server.js'

const handler = { ...handlerOptions('says-its-pid'), kids: 1 }
const proxy = { ...handler, proxyProtocol: 'required' } as const
const blocking = { ...proxy, ...handlerOptions('blocks-as-told'), blocking: 'on' } as const
const untrusted = { trustedProxies: '192.0.2.1' }
const tls = (t: Test) => {
  const { cert, key } = makeCertificate(shortTempDirectory(t))
  return { ...handler, listen: '127.0.0.1:0?tls', tlsCert: cert, tlsKey: key }
}

/** The debug line of each refusal. */
const refusalPattern = /^(TLS handshake failed|the connection (of|has ended)).*(?<!debug level)$/

/** Makes one connection, and waits until the kid has logged its refusal. */
async function visit(served: TestServer, act: (socket: Socket) => unknown): Promise<void> {
  const count = served.log.filter(({ msg }) => refusalPattern.test(msg)).length
  // The kid finds whatever the client does as soon as it accepts, as it does behind a proxy.
  process.kill(served.pid(1), 'SIGSTOP')
  const socket = connect(portOf(served), '127.0.0.1').on('error', () => {})
  try {
    await once(socket, 'connect')
    act(socket)
  } finally {
    process.kill(served.pid(1), 'SIGCONT')
  }
  await served.logged(refusalPattern, count + 1)
  socket.destroy()
}

/** Returns the lines above debug level that five plain requests add to the log. */
async function sendPlainRequests(served: TestServer) {
  for (let i = 0; i < 5; i++)
    await visit(served, (socket) => socket.write('GET / HTTP/1.0\r\n\r\n'))
  return served.log.filter(({ msg, level }) => level > 20 && /TLS|PROXY|trusted/.test(msg))
}

const proxyEvent = 'preforkd.proxy_protocol.refused'
const noOpenssl = skipIfMissing('openssl')

for (const [name, options, event, reason] of [
  ['TLS', tls, 'preforkd.tls.handshake_failed', /^TLS handshake failed: it sent plain HTTP; /],
  ['PROXY', proxy, proxyEvent, /did not send a valid PROXY header/],
  ['untrusted PROXY', { ...proxy, ...untrusted }, proxyEvent, /not in trustedProxies/],
  ['blocking PROXY', blocking, proxyEvent, /did not send a valid PROXY header/],
  ['untrusted blocking PROXY', { ...blocking, ...untrusted }, proxyEvent, /not in trustedProxies/],
] as const) {
  withServerUnless(
    name === 'TLS' && noOpenssl,
    `refusal notice (${name}): the third refusal is logged, and health checks do not count`,
    options,
    async (t, served) => {
      for (let i = 0; i < 3; i++) await visit(served, (socket) => socket.destroy())
      for (let i = 0; i < 3; i++) {
        const socket = connect(portOf(served), '127.0.0.1').on('error', () => {})
        // The kid may reset an untrusted peer before that has seen its own `connect`.
        socket.once('connect', () => socket.resetAndDestroy())
        await new Promise((resolve) => socket.once('close', resolve))
      }
      await served.until(() => served.counters.done === 6)
      await visit(served, (socket) => socket.destroy())
      t.notOk(served.log.some(({ msg }) => msg.includes('accepted none')))
      const [line, ...others] = await sendPlainRequests(served)
      t.match(line, { level: 30, event, msg: reason })
      t.strictSame(others, [])
    },
  )
  if (name.startsWith('untrusted')) continue
  withServerUnless(
    name === 'TLS' && noOpenssl,
    `refusal notice (${name}): nothing is logged once a client has got through`,
    options,
    async (t, served) => {
      const to = { port: portOf(served), host: '127.0.0.1', rejectUnauthorized: false }
      const socket = name === 'TLS' ? connectTls(to) : connect(to)
      if (name !== 'TLS') socket.write('PROXY UNKNOWN\r\naddresses\n')
      await once(
        socket.on('error', () => {}),
        'data',
      )
      socket.destroy()
      t.strictSame(await sendPlainRequests(served), [])
    },
  )
}
