/**
 * What the owner of a session needs to know about a client's connection. It is the first message on
 * a tunnel: a 32-bit length, then JSON.
 */

import type { X509Certificate } from 'node:crypto'
import type { Socket } from 'node:net'
import type { DetailedPeerCertificate, TLSSocket } from 'node:tls'
import { loadBuiltinModule } from '../../../../common/builtins.js'
import type { RequestSource } from '../../http/request-router.js'

export const lengthPrefixBytes = 4
/** Room for a long chain of client certificates. */
export const maxClientInfoBytes = 262_144

const addressPropertyNames = [
  'remoteAddress',
  'remotePort',
  'remoteFamily',
  'localAddress',
  'localPort',
  'localFamily',
] as const
const tlsPropertyNames = [
  'encrypted',
  'authorized',
  'authorizationError',
  'servername',
  'alpnProtocol',
] as const

/** Kids of two releases exchange this, so fields may only be added. */
export interface ClientInfo {
  /** The address of the listener that the client connected to. */
  readonly listener: string
  /** Properties of the socket. Those that are undefined are missing. */
  readonly properties: Readonly<Record<string, unknown>>
  readonly tls?: {
    readonly protocol: string | null
    readonly cipher: unknown
    /** The client's certificate, then its issuers: DER in base64. */
    readonly certificates: readonly string[]
  }
}

/** Encodes the message for a client's connection. */
export function encodeClientInfo({ kid, socket }: RequestSource): Buffer {
  const tlsSocket = 'encrypted' in socket ? (socket as TLSSocket) : undefined
  const names =
    tlsSocket === undefined ? addressPropertyNames : [...addressPropertyNames, ...tlsPropertyNames]
  const info: ClientInfo = {
    listener: kid.listener.address,
    properties: Object.fromEntries(names.map((name) => [name, Reflect.get(socket, name)])),
    ...(tlsSocket && { tls: describeTls(tlsSocket) }),
  }
  const json = JSON.stringify(info)
  const message = Buffer.allocUnsafe(lengthPrefixBytes + Buffer.byteLength(json))
  message.writeUInt32BE(message.write(json, lengthPrefixBytes))
  return message
}

function describeTls(socket: TLSSocket): NonNullable<ClientInfo['tls']> {
  const chain = new Set<DetailedPeerCertificate>()
  // A root is its own issuer.
  for (
    let link: DetailedPeerCertificate | undefined = socket.getPeerCertificate(true);
    link?.raw !== undefined && !chain.has(link);
    link = link.issuerCertificate
  )
    chain.add(link)
  return {
    protocol: socket.getProtocol(),
    cipher: socket.getCipher(),
    certificates: [...chain].map(({ raw }) => raw.toString('base64')),
  }
}

/** Decodes the JSON of the message; undefined if it is malformed. */
export function decodeClientInfo(json: Buffer): ClientInfo | undefined {
  try {
    const info = JSON.parse(json.toString())
    const { listener, properties, tls } = info
    const isValid =
      typeof listener === 'string' &&
      addressPropertyNames.every((name) => isAddressValue(properties[name])) &&
      tlsPropertyNames.every((name) => !(properties[name] instanceof Object)) &&
      (tls === undefined || tls.certificates.every((der: unknown) => typeof der === 'string'))
    return isValid ? info : undefined
  } catch {
    // It is not JSON, or lacks one of the objects above.
    return undefined
  }
}

/** Addresses end up in log lines, so they must be printable. */
function isAddressValue(value: unknown): boolean {
  if (typeof value === 'string') return /^[ -~]*$/.test(value)
  return value === undefined || typeof value === 'number'
}

/** Makes the socket of a tunnel look like the client's. */
export function applyClientInfo(socket: Socket, { properties, tls }: ClientInfo): void {
  const define = (name: string, value: unknown) =>
    Object.defineProperty(socket, name, { value, configurable: true, writable: true })
  for (const name of addressPropertyNames) define(name, properties[name])
  const { localAddress: address, localFamily: family, localPort: port } = properties
  if (address !== undefined) define('address', () => ({ address, family, port }))
  // Node.js throws if the socket is not TCP.
  define('resetAndDestroy', () => socket.destroy())
  if (tls === undefined) return
  for (const name of tlsPropertyNames) define(name, properties[name])
  define('getProtocol', () => tls.protocol)
  define('getCipher', () => tls.cipher)
  define('getPeerX509Certificate', () => parseCertificates(tls.certificates)[0])
  define('getPeerCertificate', (isDetailed = false) => {
    const certificates = parseCertificates(tls.certificates)
    const chain = certificates.map((each) => each.toLegacyObject())
    for (const [index, link] of isDetailed ? chain.entries() : []) {
      const certificate = certificates[index] as X509Certificate
      const issuer = chain[index + 1] ?? (certificate.checkIssued(certificate) ? link : undefined)
      if (issuer !== undefined) Object.assign(link, { issuerCertificate: issuer })
    }
    return chain[0] ?? {}
  })
}

function parseCertificates(certificates: readonly string[]): X509Certificate[] {
  const crypto = loadBuiltinModule('crypto')
  return certificates.map((der) => new crypto.X509Certificate(Buffer.from(der, 'base64')))
}
