/**
 * TLS in real kids: certificate selection, client certificates, session resumption, and clients
 * that do not use TLS.
 */

import { generateKeyPairSync, X509Certificate } from 'node:crypto'
import { once } from 'node:events'
import { appendFileSync, copyFileSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { connect as connectHttp2 } from 'node:http2'
import { connect as connectPlain } from 'node:net'
import { text } from 'node:stream/consumers'
import { type ConnectionOptions, connect, type TLSSocket } from 'node:tls'
import type { Test } from 'tap'
import { fetchBody, fetchJson } from '../../support/clients/http.js'
import { type Endpoint, portOf, resolveEndpoint } from '../../support/clients/tcp.js'
import { shortTempDirectory } from '../../support/harness/addresses.js'
import {
  type CertificateOptions,
  type CertificatePair,
  makeCertificate,
} from '../../support/harness/certificates.js'
import { skipIfMissing } from '../../support/harness/peers.js'
import { listOpenFds, waitUntil, withTimeout } from '../../support/harness/processes.js'
import { httpApp, withServerUnless } from '../../support/harness/server-helpers.js'
import {
  fixture,
  handlerOptions,
  type ServerOptions,
  type TestServer,
} from '../../support/harness/test-server.js'
import { noOtherUser } from './another-user.js'
import { environmentOf } from './bare-start.js'

const httpOptions = { ...httpApp('tells-of-tls'), slots: 1 }

const noOpenssl = skipIfMissing('openssl')

/** One per requested certificate. */
type CertificatePairs = [CertificatePair, CertificatePair, ...CertificatePair[]]

/** Runs a test against a server with these certificates. */
function withTls(
  title: string,
  certificates: readonly CertificateOptions[],
  options: ServerOptions | ((...pairs: CertificatePairs) => ServerOptions),
  body: (t: Test, served: TestServer, ...pairs: CertificatePairs) => Promise<void>,
  skip: string | false = false,
): void {
  let pairs: CertificatePairs
  const make = (t: Test) => {
    const directory = shortTempDirectory(t)
    pairs = certificates.map((certificate) =>
      makeCertificate(directory, certificate),
    ) as CertificatePairs
    const files = { tlsCert: pairs.map(({ cert }) => cert), tlsKey: pairs.map(({ key }) => key) }
    const resolvedOptions = typeof options === 'function' ? options(...pairs) : options
    return { listen: '127.0.0.1:0?tls', ...files, ...resolvedOptions }
  }
  withServerUnless(noOpenssl || skip, title, make, (t, served) => body(t, served, ...pairs))
}

/**
 * Runs a test with one certificate and again with two, in which case kids read the SNI name first.
 */
function withAndWithoutSni(
  title: string,
  options: Parameters<typeof withTls>[2],
  body: Parameters<typeof withTls>[3],
): void {
  withTls(title, [{}], options, body)
  withTls(`${title} (with SNI)`, [{}, { names: ['b.test'], kind: 'rsa' }], options, body)
}

/** The server's address with these TLS options. Any certificate is trusted unless `ca` is given. */
function tlsAddress(served: TestServer, options: ConnectionOptions = {}): Endpoint {
  const trustOptions = { rejectUnauthorized: options.ca !== undefined, servername: 'localhost' }
  return { ...resolveEndpoint(served), secure: true, handshake: { ...trustOptions, ...options } }
}

/** Returns the app's description of the connection. */
function ask(served: TestServer, options?: ConnectionOptions): Promise<Record<string, unknown>> {
  return fetchJson(tlsAddress(served, options))
}

/** Returns the body of an HTTP/2 response. */
async function askByHttp2(served: TestServer, ca: string): Promise<string> {
  const session = connectHttp2(`https://localhost:${portOf(served)}`, { ca })
  try {
    const body = text(session.request({ ':path': '/' }))
    return await withTimeout(Promise.race([body, once(session, 'error').then(String)]), 'an answer')
  } finally {
    session.destroy()
  }
}

/** Connects and completes the handshake. */
async function connectWithHandshake(
  served: TestServer,
  options: ConnectionOptions = {},
): Promise<TLSSocket> {
  const socket = connect({ port: portOf(served), rejectUnauthorized: false, ...options })
  await withTimeout(once(socket, 'secureConnect'), 'a handshake')
  return socket
}

/** The fingerprint of the certificate that a client gets. */
async function certificateFor(served: TestServer, options: ConnectionOptions): Promise<string> {
  const socket = await connectWithHandshake(served, options)
  const { fingerprint256 } = socket.getPeerCertificate()
  socket.destroy()
  return fingerprint256
}

function fingerprint({ pem }: CertificatePair): string {
  return new X509Certificate(pem).fingerprint256
}

withTls(
  'TLS: a node:http2 app serves both HTTP/2 and HTTP/1.1',
  [{}],
  { ...httpOptions, handler: fixture('apps/speaks-http2.js') },
  async (t, served, { pem }) => {
    for (let i = 0; i < 2; i++) {
      t.equal(await askByHttp2(served, pem), 'HTTP/2.0, encrypted')
      t.equal(await fetchBody(tlsAddress(served, { ca: pem })), 'HTTP/1.1, encrypted')
    }
    await served.until(() => served.counters.done === 4, 'the connections to end')
  },
)

withTls(
  'TLS: an HTTP app sees the same socket properties as with its own HTTPS server',
  [{}],
  httpOptions,
  async (t, served, { pem }) => {
    t.match(await ask(served, { ca: pem, ALPNProtocols: ['h2', 'http/1.1'] }), {
      encrypted: true,
      protocol: 'TLSv1.3',
      alpnProtocol: 'http/1.1',
      servername: 'localhost',
      remoteAddress: '127.0.0.1',
    })
    t.match(await ask(served, { maxVersion: 'TLSv1.2' }), { protocol: 'TLSv1.2' })
    t.equal(served.server.url, `https://127.0.0.1:${portOf(served)}`)
    const oldTlsOptions = {
      maxVersion: 'TLSv1.1',
      minVersion: 'TLSv1',
      ciphers: 'ALL@SECLEVEL=0',
    } as const
    await t.rejects(ask(served, oldTlsOptions), 'TLS 1.1 is rejected')
  },
)

withTls(
  'TLS: a client gets the certificate for its SNI name, or else the first',
  [{ names: ['a.test'] }, { names: ['b.test', '*.c.test'] }],
  httpOptions,
  async (t, served, first, second) => {
    const expectedByName = {
      'a.test': first,
      'b.test': second,
      'X.c.test': second,
      'x.y.c.test': first,
    }
    for (const [servername, pair] of Object.entries(expectedByName)) {
      const { certificate } = await ask(served, { servername })
      t.equal(certificate, fingerprint(pair), servername)
    }
    t.equal((await ask(served, { servername: '' })).certificate, fingerprint(first), 'without SNI')
  },
)

/** Signature algorithms that restrict a client to one key type, in any TLS version. */
const sigalgsByKeyType = {
  ec: 'ecdsa_secp256r1_sha256',
  rsa: 'rsa_pss_rsae_sha256:rsa_pkcs1_sha256',
} as const

const [a, b] = [['a.test', 'www.a.test'], ['b.test']]
const keyTypes = ['ec', 'rsa'] as const

withTls(
  'TLS: with two key types for each of two names, a client gets the matching certificate',
  [
    { names: a, kind: 'ec' },
    { names: [...a].reverse(), kind: 'rsa' },
    { names: b, kind: 'rsa' },
    { names: b, kind: 'ec' },
    // A duplicate of the same names and key type is never used.
    { names: b, kind: 'ec' },
  ],
  httpOptions,
  async (t, served, aEc, aRsa, bRsa, bEc) => {
    const expectedPairs = { 'a.test': { ec: aEc, rsa: aRsa }, 'B.test': { ec: bEc, rsa: bRsa } }
    for (const [servername, pairs] of Object.entries(expectedPairs)) {
      for (const maxVersion of ['TLSv1.2', 'TLSv1.3'] as const) {
        for (const keyType of keyTypes) {
          const options = { servername, maxVersion, sigalgs: sigalgsByKeyType[keyType] }
          const title = `${servername} ${maxVersion} ${keyType}`
          t.equal(
            await certificateFor(served, options),
            fingerprint(pairs[keyType] as CertificatePair),
            title,
          )
        }
      }
    }
  },
)

for (const [first, second] of [keyTypes, [...keyTypes].reverse()] as const) {
  withTls(
    `TLS: the SNI name decides for a client that supports all key types: ${first}, then ${second}`,
    [
      { names: a, kind: first },
      { names: b, kind: second },
    ],
    httpOptions,
    async (t, served, ofA, ofB) => {
      for (const maxVersion of ['TLSv1.2', 'TLSv1.3'] as const) {
        const certificateForName = (servername: string) =>
          certificateFor(served, { servername, maxVersion })
        t.equal(await certificateForName('a.test'), fingerprint(ofA))
        t.equal(await certificateForName('b.test'), fingerprint(ofB))
        t.equal(await certificateForName(''), fingerprint(ofA))
      }
    },
  )
}

withAndWithoutSni(
  'TLS: a socket handler gets decrypted data, and a half-closed client still gets its response',
  { ...handlerOptions('answers-at-the-end'), kids: 1 },
  async (t, served) => {
    const client = await connectWithHandshake(served)
    client.end('hello')
    t.equal(await withTimeout(text(client), 'an answer'), 'heard hello')
    await served.until(() => served.counters.done === 1)
  },
)

withAndWithoutSni(
  'TLS: a client that stays open after its response holds no slot',
  { ...handlerOptions('says-its-pid'), kids: 1, slots: 1 },
  async (t, served) => {
    const socket = connectPlain({ port: portOf(served), allowHalfOpen: true })
    const first = await connectWithHandshake(served, { socket })
    await withTimeout(once(first, 'data'), 'an answer')
    await served.until(() => served.counters.done === 1, 'the slot to be free')
    const second = await connectWithHandshake(served)
    t.match(`${(await withTimeout(once(second, 'data'), 'another answer'))[0]}`, /^\d+\n$/)
    first.destroy()
    second.destroy()
  },
)

withTls(
  'TLS: a session resumes at any kid, and after a reload',
  [{}],
  { ...httpOptions, kids: 2, pick: 'fair' },
  async (t, served) => {
    for (const maxVersion of ['TLSv1.2', 'TLSv1.3'] as const) {
      const trustOptions = { rejectUnauthorized: false, servername: 'localhost' }
      const first = connect({ port: portOf(served), maxVersion, ...trustOptions })
      const [session] = await withTimeout(once(first, 'session'), 'a ticket')
      first.destroy()
      const pids = new Set<unknown>()
      while (pids.size < 2) {
        const info = await ask(served, { maxVersion, session })
        t.match(info, { resumed: true, protocol: maxVersion })
        pids.add(info.pid)
      }
      await served.server.reload()
      t.match(await ask(served, { maxVersion, session }), { resumed: true })
    }
  },
)

/** Input that is not TLS, and the debug log line for each. */
const nonTlsInputs = {
  'GET / HTTP/1.1\r\nHost: a\r\n\r\n': /it sent plain HTTP$/,
  'SSH-2.0-OpenSSH_9.2p1\r\n': /wrong version number/i,
  '\x16\x03\x01\x00\x05hello': /record|length|decode|unexpected/i,
} as const

withAndWithoutSni(
  'TLS: non-TLS and silent clients are logged and affect no others',
  { ...httpOptions, handshakeTimeout: 2_000 },
  async (t, served) => {
    for (const [send, expectedMessage] of Object.entries(nonTlsInputs)) {
      const { text } = await served.exchange({ send })
      t.notMatch(text, /HTTP|pid/, 'the app does not respond')
      t.equal(
        (await served.logged(expectedMessage)).level,
        20,
        'logged at debug level, because any client can cause it',
      )
    }
    const silentClient = served.client()
    await withTimeout(silentClient.connected, 'a connection')
    // A pending handshake holds no slot, so the only slot is free for others.
    t.match(await ask(served), { encrypted: true })
    t.equal((await silentClient.outcome).result, 'closed')
    await served.logged(/the handshake did not finish within handshakeTimeout$/)
    const parkedCount = () => served.server.status().kids[0]?.parked
    await served.until(() => parkedCount() === 0, 'the others to end')
    const goneClient = served.client({ send: '\x16\x03\x01' })
    await served.until(() => parkedCount() === 1, 'TLS to begin')
    goneClient.socket.resetAndDestroy()
    await served.logged(/TLS handshake failed: it disconnected$/)
    t.match(await ask(served), { encrypted: true })
    await served.until(() => served.counters.held === 0)
    await served.assertCounters(t, { deaths: 0, kills: {}, cut: 1 })
  },
)

withTls(
  'TLS: firstByteTimeout closes a client that is silent after the handshake',
  [{}],
  { ...httpOptions, firstByteTimeout: 300 },
  async (_, served) => {
    const socket = await connectWithHandshake(served)
    await withTimeout(once(socket, 'close'), 'the end of the connection')
    await served.until(() => served.counters.cut === 1)
  },
)

withTls(
  'TLS: the PROXY header is read before the handshake',
  [{}],
  { ...httpOptions, proxyProtocol: 'required' },
  async (t, served) => {
    const plainSocket = connectPlain({ port: portOf(served), host: '127.0.0.1' })
    plainSocket.write('PROXY TCP4 192.0.2.1 192.0.2.2 1000 443\r\n')
    t.match(await ask(served, { socket: plainSocket }), { remoteAddress: '192.0.2.1' })
  },
)

for (const [tlsClients, none, stranger] of [
  ['ask', { authorized: false }, { authorized: false, client: 'stranger' }],
  ['require', { isRefused: true }, { isRefused: true }],
] as const) {
  withTls(
    `tlsClients ${tlsClients}: distinguishes valid, unknown and missing client certificates`,
    [{}],
    ({ cert }) => ({ ...httpOptions, tlsClients, tlsCa: cert }),
    async (t, served, by) => {
      const tryConnect = (options = {}) => ask(served, options).catch(() => ({ isRefused: true }))
      const connectAs = (certificates: CertificateOptions) => {
        const { key, pem } = makeCertificate(shortTempDirectory(t), certificates)
        return tryConnect({ cert: pem, key: readFileSync(key) })
      }
      t.match(await tryConnect(), none)
      t.match(await connectAs({ names: ['stranger'] }), stranger)
      t.match(await connectAs({ names: ['known'], issuer: by }), {
        authorized: true,
        client: 'known',
      })
    },
  )
}

/** A private key that needs a passphrase. */
const encryptedKey = generateKeyPairSync('ec', {
  namedCurve: 'P-256',
  publicKeyEncoding: { type: 'spki', format: 'pem' },
  privateKeyEncoding: { type: 'pkcs8', format: 'pem', cipher: 'aes-128-cbc', passphrase: 'x' },
}).privateKey

withTls(
  'TLS: a reload picks up a renewed certificate, and rejects every kind of bad one',
  [{}, { names: ['other'] }],
  httpOptions,
  async (t, served, before, other) => {
    const { server } = served
    const [cert = '', key = ''] = [server.options.tlsCert?.[0], server.options.tlsKey?.[0]]
    const oldFingerprint = fingerprint(before)
    for (const [corrupt, expectedMessage] of [
      [
        () => copyFileSync(other.key, key),
        `tlsKey ${key} does not match the certificate in ${cert}`,
      ],
      [() => writeFileSync(key, 'no key'), `tlsKey ${key} contains no PEM private key`],
      [
        () => writeFileSync(key, encryptedKey),
        `tlsKey ${key} needs a passphrase: use an unencrypted key`,
      ],
      [() => rmSync(key), `tlsKey ${key} does not exist`],
      [() => writeFileSync(cert, ''), `tlsCert ${cert} contains no PEM certificate`],
    ] as const) {
      corrupt()
      await t.rejects(server.reload(), { name: 'UsageError', message: expectedMessage })
      t.equal((await ask(served)).certificate, oldFingerprint, 'the old certificate serves')
    }
    const renewedPair = makeCertificate(shortTempDirectory(t))
    // Some editors add a byte order mark, and any text may precede a PEM block.
    writeFileSync(
      cert,
      `\ufeff# example.com \u2014 renewed\n${readFileSync(renewedPair.cert, 'utf8')}`,
    )
    writeFileSync(key, `\ufeff${readFileSync(renewedPair.key, 'utf8')}`)
    await server.reload()
    t.equal((await ask(served)).certificate, fingerprint(renewedPair))
  },
)

withTls(
  'TLS: an expired certificate is served with a warning, and may share a file with its key',
  [{ hasExpired: true }],
  ({ cert, key }) => {
    appendFileSync(cert, readFileSync(key))
    return { ...httpOptions, tlsKey: undefined, logs: [/^the certificate \S+ has expired: /] }
  },
  async (t, served) => {
    t.match(await ask(served), { encrypted: true })
  },
)

withTls(
  'TLS: kids of another user can use a root-only key, and have it only in memory',
  [{}],
  { ...httpOptions, user: 'nobody' },
  async (t, served, { key }) => {
    t.match(await ask(served), { encrypted: true })
    const [pid] = served.livePids
    const [line = ''] = readFileSync(key, 'utf8').split('\n').slice(1)
    for (const file of ['environ', 'cmdline']) {
      t.notOk(readFileSync(`/proc/${pid}/${file}`, 'latin1').includes(line), file)
    }
    // For a kid of another user, the notification pipe may be a socket pair.
    const { notificationFd } = JSON.parse(environmentOf(Number(pid)).PREFORKD_KID_SETTINGS ?? '')
    const extraSockets = () =>
      listOpenFds(pid).filter(
        (each) => /^([6-9]|\d\d+) -> socket:/.test(each) && !each.startsWith(`${notificationFd} `),
      )
    await waitUntil(
      () => extraSockets().length === 0,
      'the kid to have neither a client nor the pipe with the key',
    )
  },
  noOtherUser,
)
