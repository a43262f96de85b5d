/** Creates the `tls.Server` objects that perform a kid's handshakes. They never listen. */

import { constants, X509Certificate } from 'node:crypto'
import { createServer, type Server, type TlsOptions } from 'node:tls'
import { firstLineOfError, KidError } from '../../../../common/errors.js'
import type { KidSettings } from '../../../../protocol/kid-settings.js'
import type { Certificate, Certificates } from '../certificates.js'
import {
  advanceSecret,
  deriveTicketKey,
  type TicketSecret,
  ticketKeyLifetimeMs,
} from '../ticket-secret.js'

/**
 * TLS 1.2 ciphers with forward secrecy and without CBC: Mozilla's `intermediate` list, minus DHE.
 */
const ciphers = ['AES128-GCM-SHA256', 'AES256-GCM-SHA384', 'CHACHA20-POLY1305']
  .flatMap((cipher) => [`ECDHE-ECDSA-${cipher}`, `ECDHE-RSA-${cipher}`])
  .join(':')

/** Certificates for the same names, one per key type. */
interface CertificateGroup {
  readonly firstCertificate: X509Certificate
  readonly byKeyType: Map<string | undefined, Certificate>
}

/**
 * One server per set of names. OpenSSL picks the certificate whose key type the client supports.
 */
export interface TlsServers {
  readonly allServers: readonly Server[]
  /** Returns the server for an SNI name, which is '' if the client sent none. */
  readonly serverForName: (name: string) => Server
}

/**
 * `protocols` is the ALPN list, or undefined for no ALPN. Throws KidError if Node.js rejects a
 * certificate, for example because its key is too short.
 *
 * A single server with `SNICallback` would not work: the callback replaces only one of the server's
 * certificates, so a client could get one for another name.
 */
export function createTlsServers(
  { own, ca, tickets }: Certificates,
  tlsClients: KidSettings['tlsClients'],
  protocols: string[] | undefined,
): TlsServers {
  const { defaultCipherList, defaultCoreCipherList, SSL_OP_NO_RENEGOTIATION } = constants
  const options: TlsOptions = {
    minVersion: 'TLSv1.2',
    // Renegotiation is cheap for a client and expensive for the server.
    secureOptions: SSL_OP_NO_RENEGOTIATION,
    // Do not override `--tls-cipher-list`.
    ...(defaultCipherList === defaultCoreCipherList && { ciphers }),
    ...(ca !== undefined && { ca }),
    ...(protocols !== undefined && { ALPNProtocols: protocols }),
    requestCert: tlsClients !== 'off',
    rejectUnauthorized: tlsClients === 'require',
    // Must be the same in all kids, so that each can resume the others' sessions.
    sessionIdContext: 'preforkd',
  }
  const groups = groupCertificatesByNames(own)
  try {
    const allServers = groups.map(({ byKeyType }) => {
      const pairs = [...byKeyType.values()]
      const [cert, key] = [pairs.map(({ cert }) => cert), pairs.map(({ key }) => key)]
      return createServer({ ...options, cert, key })
    })
    // Tickets issued under other client certificate settings must not be accepted.
    renewTicketKeys(allServers, tickets, `${tlsClients} ${ca}`)
    const serverForName = (name: string) => {
      const index = groups.findIndex(({ firstCertificate }) => firstCertificate.checkHost(name))
      return allServers[Math.max(index, 0)] as Server
    }
    return { allServers, serverForName }
  } catch (cause) {
    throw new KidError(`Node.js rejected the certificates: ${firstLineOfError(cause)}`, {
      cause,
    })
  }
}

/** If several certificates have the same names and key type, the first wins. */
function groupCertificatesByNames(certificates: readonly Certificate[]): CertificateGroup[] {
  const groups = new Map<string, CertificateGroup>()
  for (const certificate of certificates) {
    const leafCertificate = new X509Certificate(certificate.cert)
    const names = (leafCertificate.subjectAltName ?? leafCertificate.subject)
      .toLowerCase()
      .split(', ')
      .sort()
      .join()
    const group = groups.get(names) ?? { firstCertificate: leafCertificate, byKeyType: new Map() }
    groups.set(names, group)
    const keyType = leafCertificate.publicKey.asymmetricKeyType
    if (!group.byKeyType.has(keyType)) group.byKeyType.set(keyType, certificate)
  }
  return [...groups.values()]
}

/**
 * Sets the session ticket key, now and at the start of each hour. Node.js supports only one key at
 * a time.
 */
function renewTicketKeys(
  servers: readonly Server[],
  previous: TicketSecret,
  purpose: string,
): void {
  const now = Date.now()
  const secret = advanceSecret(previous, now)
  for (const server of servers) server.setTicketKeys(deriveTicketKey(secret, purpose))
  const delayMs = ticketKeyLifetimeMs - (now % ticketKeyLifetimeMs)
  setTimeout(() => renewTicketKeys(servers, secret, purpose), delayMs).unref()
}
