/** TLS within the test process: from the parent's certificate files to a handler's socket. */

import { constants, X509Certificate } from 'node:crypto'
import { fstatSync, openSync, readFileSync, writeFileSync } from 'node:fs'
import { Socket } from 'node:net'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { type ConnectionOptions, connect, type TLSSocket } from 'node:tls'
import { type Test, test } from 'tap'
import {
  applyClientInfo,
  decodeClientInfo,
  encodeClientInfo,
  lengthPrefixBytes,
} from '../../../../../src/features/serving/sticky/kid/client-info.js'
import { attach } from '../../../../../src/features/serving/tls/in-kids.js'
import { createCertificatesFeature } from '../../../../../src/features/serving/tls/in-parent.js'
import { withTlsHandshake } from '../../../../../src/features/serving/tls/kid/handshake.js'
import { createTlsServers } from '../../../../../src/features/serving/tls/kid/server.js'
import { readCertificates } from '../../../../../src/features/serving/tls/parent/certificates.js'
import {
  createTicketSecret,
  ticketKeyLifetimeMs,
} from '../../../../../src/features/serving/tls/ticket-secret.js'
import { slotKey } from '../../../../../src/kid/runtime/handler/shared-symbols.js'
import { shortTempDirectory } from '../../../../support/harness/addresses.js'
import { type CertificatePair, makeCertificate } from '../../../../support/harness/certificates.js'
import { FakeClock, pollUntil, runTurns } from '../../../../support/harness/fake-clock.js'
import { skipIfMissing } from '../../../../support/harness/peers.js'
import { replaceProperties } from '../../../../support/harness/replace.js'
import { startAccepting } from '../../../kid/handler/accepting.js'
import { createFakeSlot } from '../../../kid/runtime/fake-slot.js'
import { anyPath } from '../../../system/sockets.js'
import { openSocket } from '../../socket-pair.js'

const needsOpenssl = { skip: skipIfMissing('openssl') }
const pemOf = ({ pem, key }: CertificatePair) => ({ cert: pem, key: readFileSync(key, 'latin1') })

type ClientMode = 'off' | 'require'

function createServers(pairs: CertificatePair[], mode: ClientMode = 'off', ca?: string) {
  const certificates = { own: pairs.map(pemOf), ca, tickets: createTicketSecret(Date.now()) }
  return createTlsServers(certificates, mode, undefined)
}

/** Accepts on a Unix socket, with a handshake timeout of 5 s on a fake clock. */
async function serve(t: Test, pair: CertificatePair, { parks = true, ca = '' } = {}) {
  const clock = new FakeClock(t, { timersOnly: true })
  const servers = ca ? createServers([pair], 'require', ca) : createServers([pair])
  const seen = { sockets: [] as TLSSocket[], log: [] as string[], parked: 0, cut: 0 }
  const kidEvents = { closeExcess(_: number) {}, unpark() {} }
  const slot = createFakeSlot({
    release: () => seen.parked++,
    markCut: () => seen.cut++,
    parking: {
      onExcess: (closeExcess) => Object.assign(kidEvents, { closeExcess }),
      onUnpark: (unpark) => Object.assign(kidEvents, { unpark }),
    },
  })
  const log = {
    info() {},
    debug: (_: object, line: string) => seen.log.push(line.replace('TLS handshake failed: ', '')),
  }
  const { address, connections } = await startAccepting(t, anyPath(t), {
    kid: () => ({ log, [slotKey]: slot }) as never,
    handler: withTlsHandshake(servers, (s) => void seen.sockets.push(s as never), parks, 5_000),
    halfOpen: 'on',
    createEvents: () => ({ complete() {}, clientGone() {}, closed() {} }),
  })
  t.teardown(() => {
    for (const connection of connections) connection.destroy()
  })
  const connectPlain = async () => {
    const count = connections.length
    const socket = new Socket().connect(address.path as string).on('error', () => {})
    t.teardown(() => void socket.destroy())
    await pollUntil(() => connections.length > count)
    return socket
  }
  const connectTls = async (options: ConnectionOptions = {}) => {
    const socket = await connectPlain()
    const outcomes = () => seen.sockets.length + seen.log.length
    const before = outcomes()
    const client = connect({ socket, rejectUnauthorized: false, ...options }).on('error', () => {})
    await pollUntil(() => outcomes() > before)
    return client.resume()
  }
  return { clock, seen, kidEvents, connectPlain, connectTls }
}

test(
  'TLS handshake: connection limits and handshakeTimeout close only unfinished handshakes',
  needsOpenssl,
  async (t) => {
    const pair = makeCertificate(shortTempDirectory(t))
    const { clock, seen, kidEvents, connectPlain, connectTls } = await serve(t, pair)
    const clients = [await connectTls(), await connectPlain(), await connectPlain()]
    clients.push(await connectPlain())
    clients[3]?.write('\x16\x03')
    const expectStates = async (expected: string) => {
      const readStates = () =>
        clients.map((each) => (each.resume().closed ? 'closed' : 'open')).join(' ')
      await runTurns()
      // 'closed' sorts before 'open', so closing too many also ends the wait.
      await pollUntil(() => readStates() <= expected)
      t.equal(readStates(), expected)
    }
    t.equal(seen.parked, 4, 'a handshake holds no slot')
    kidEvents.closeExcess(1)
    kidEvents.unpark()
    clock.advance(999)
    await expectStates('open closed open open')
    clock.advance(1)
    await expectStates('open closed closed open')
    await pollUntil(() => seen.log.length === 2)
    clock.advance(4_000)
    await expectStates('open closed closed closed')
    const timeout = 'the handshake did not finish within handshakeTimeout'
    t.strictSame([seen.log, seen.cut], [['it disconnected', 'it disconnected', timeout], 1])
  },
)

test(
  'TLS handshake: a final message that has arrived is read before an overdue timeout fires',
  needsOpenssl,
  async (t) => {
    const { clock, seen, connectPlain } = await serve(t, makeCertificate(shortTempDirectory(t)))
    // In TLS 1.3 the client finishes first, so the server has not yet read its last message.
    connect({ socket: await connectPlain(), rejectUnauthorized: false, minVersion: 'TLSv1.3' })
      .on('error', () => {})
      .once('secureConnect', () => clock.advance(5_000))
    await pollUntil(() => seen.sockets.length + seen.log.length > 0)
    await runTurns()
    t.strictSame(
      [seen.log, seen.cut, seen.sockets.map(({ destroyed }) => destroyed)],
      [[], 0, [false]],
    )
  },
)

test('TLS handshake: the log says why it failed', needsOpenssl, async (t) => {
  const directory = shortTempDirectory(t)
  const [pair, stranger] = [
    makeCertificate(directory),
    makeCertificate(directory, { names: ['x'] }),
  ]
  const { seen, connectPlain, connectTls } = await serve(t, pair, { parks: false, ca: pair.pem })
  const rejected = await connectTls(pemOf(stranger))
  await connectTls({ maxVersion: 'TLSv1.2', ciphers: 'ECDHE-ECDSA-AES128-SHA256' })
  // Node's own list, which allows CBC, applies if a flag or the build has changed it.
  const allowsCbc = constants.defaultCipherList !== constants.defaultCoreCipherList
  const cbcReason = allowsCbc ? /certificate|no shared cipher/ : /no shared cipher/
  ;(await connectPlain()).end()
  await pollUntil(() => seen.log.length === 3 && rejected.closed)
  t.match(seen.log, [/^its certificate was rejected: /, cbcReason, /^it disconnected$/])
  t.strictSame([seen.sockets.length, seen.parked], [0, 0])
})

test(
  "sticky tunnel: its socket exposes the TLS properties of the client's connection",
  needsOpenssl,
  async (t) => {
    const directory = shortTempDirectory(t)
    const root = makeCertificate(directory)
    const leaf = makeCertificate(directory, { names: ['client'], issuer: root })
    const { seen, connectTls } = await serve(t, root, { ca: root.pem })
    await connectTls({ ...pemOf(leaf), servername: 'localhost' })
    const [original] = seen.sockets as [TLSSocket]
    const copyOf = (socket: object) => {
      const message = encodeClientInfo({ socket, kid: { listener: { address: 'web' } } } as never)
      const tunnel = new Socket()
      applyClientInfo(tunnel, decodeClientInfo(message.subarray(lengthPrefixBytes)) as never)
      return tunnel as TLSSocket
    }
    const describe = (socket: TLSSocket) => {
      const rootLink = socket.getPeerCertificate(true).issuerCertificate
      return [
        [socket.encrypted, socket.authorized, socket.servername, socket.address()],
        [socket.getProtocol(), { ...socket.getCipher() }],
        [rootLink.fingerprint256, rootLink.issuerCertificate === rootLink],
        [
          'issuerCertificate' in socket.getPeerCertificate(),
          socket.getPeerCertificate().subject.CN,
        ],
      ]
    }
    const tunnel = copyOf(original)
    t.strictSame(describe(tunnel), describe(original))
    t.equal(tunnel.getPeerX509Certificate()?.subject, 'CN=client')

    const plain = copyOf({ localAddress: '::1', localFamily: 'IPv6', localPort: 80, remotePort: 7 })
    t.strictSame(plain.address(), { address: '::1', family: 'IPv6', port: 80 })
    t.strictSame([plain.remotePort, 'encrypted' in plain], [7, false])
    plain.resetAndDestroy()
    t.ok(plain.destroyed)
  },
)

test(
  'TLS servers: certificates for the same names share one, and ticket keys rotate hourly',
  needsOpenssl,
  async (t) => {
    const clock = new FakeClock(t, { timersOnly: true })
    const offsetMs = 500_000 * ticketKeyLifetimeMs - 1_000 - clock.now
    replaceProperties(t, Date, { now: () => offsetMs + clock.now })
    const directory = shortTempDirectory(t)
    const pairs = ['a,b', 'B,a', 'c'].map((n) =>
      makeCertificate(directory, { names: n.split(',') }),
    )
    const { allServers, serverForName } = createServers(pairs)
    const indexes = ['b', 'c', 'unknown', ''].map((name) => allServers.indexOf(serverForName(name)))
    t.strictSame(indexes, [0, 1, 0, 0])
    const keys = new Set<string>()
    const keyCounts = [999, 1, ticketKeyLifetimeMs - 1, 1].map((ms) => {
      clock.advance(ms)
      for (const server of allServers) keys.add(server.getTicketKeys().toString('hex'))
      return keys.size
    })
    t.strictSame(keyCounts, [1, 2, 2, 3])
  },
)

test(
  'readCertificates: warns outside the validity period, and rejects an invalid CA or key file',
  needsOpenssl,
  async (t) => {
    const directory = shortTempDirectory(t)
    const { cert, key, pem } = makeCertificate(directory)
    const options = { tlsCert: [cert], tlsKey: [key] }
    const { validFrom, validTo } = new X509Certificate(pem)
    const [from, to] = [Date.parse(validFrom), Date.parse(validTo)]
    let now = 0
    replaceProperties(t, Date, { now: () => now })
    const warnings = [from - 1, from, to, to + 1].map((time) => {
      now = time
      return readCertificates(options as never).join()
    })
    t.match(warnings, [/ is not valid yet: /, /^$/, /^$/, / has expired: /])
    const check = (more: object) => () => readCertificates({ ...options, ...more } as never)
    t.throws(check({ tlsCa: key }), { message: `tlsCa ${key} contains no PEM certificate` })
    t.throws(check({ tlsKey: undefined }), { message: /^tlsCert .* set tlsKey to the key file$/ })
    const empty = join(directory, 'empty')
    writeFileSync(empty, '')
    t.throws(check({ tlsKey: [empty] }), { message: `tlsKey ${empty} contains no PEM private key` })
  },
)

test(
  'TLS in the parent: passes the keys to a kid through a pipe, and closes that afterwards',
  needsOpenssl,
  async (t) => {
    const pair = makeCertificate(shortTempDirectory(t))
    const feature = createCertificatesFeature()
    const listeners = [false, true].map((tls) => ({ address: { tls } }))
    const partFor = (options: object) => {
      feature.checkOptions?.(options as never)
      return feature.createKidResource?.(
        { options, listeners } as never,
        undefined as never,
        undefined as never,
      )
    }
    t.equal(partFor({}), undefined)
    const options = { tlsCert: [pair.cert], tlsKey: [pair.key] }
    for (const hook of ['start', 'onSpawnFailed'] as const) {
      const part = partFor(options)
      t.strictSame(part?.settings?.(Number), { tlsListeners: [1] })
      part?.[hook]?.()
      t.throws(() => fstatSync(part?.fds?.certificatesFd as number), { code: 'EBADF' })
    }
    const pipe = openSocket(t, partFor(options)?.fds?.certificatesFd as number)
    t.strictSame(JSON.parse(await text(pipe)).own, [pemOf(pair)])
  },
)

test(
  'TLS in a kid: closes the key pipe after reading it, and uses TLS only on ?tls listeners',
  needsOpenssl,
  async (t) => {
    const directory = shortTempDirectory(t)
    const file = join(directory, 'certificates')
    const attachWith = (own: object) => {
      writeFileSync(file, JSON.stringify({ own: [own], tickets: createTicketSecret(Date.now()) }))
      const certificatesFd = openSync(file, 'r')
      const settings = { certificatesFd, tlsListeners: [1], tlsClients: 'off' }
      const feature = attach({ startupInfo: { settings } } as never)
      t.throws(() => fstatSync(certificatesFd), { code: 'EBADF' })
      return feature
    }
    const pem = pemOf(makeCertificate(directory))
    const events: string[] = []
    const handler = await attachWith(pem).wrapHandler?.(() => void events.push('plain'))
    const log = { debug: (_: object, line: string) => events.push(line) }
    for (const number of [0, 1])
      await handler?.(new Socket().destroy(), { listener: { number }, log } as never)
    t.strictSame(events, ['plain', 'TLS handshake failed: it disconnected'])
    await t.rejects(async () => attachWith({ ...pem, key: 'none' }).wrapHandler?.(() => {}), {
      message: /^Node.js rejected the certificates: /,
    })
  },
)
