/** Makes the servers of Node.js that speak TLS with clients, but do not listen. Made once, when a kid starts. */

import { constants, X509Certificate } from 'node:crypto'
import { createServer, type Server, type TlsOptions } from 'node:tls'
import { KidError, reasonOf } from '../../../errors.js'
import type { KidSettings } from '../../../protocol/kid-settings.js'
import type { Certificate, Certificates } from '../certificates.js'
import { secretAt, type TicketSecret, ticketHour, ticketKey } from '../ticket-secret.js'

/** For TLS 1.2: only with forward secrecy, and without CBC. It is Mozilla's list `intermediate`, but for DHE. */
const ciphers = ['AES128-GCM-SHA256', 'AES256-GCM-SHA384', 'CHACHA20-POLY1305']
  .flatMap((cipher) => [`ECDHE-ECDSA-${cipher}`, `ECDHE-RSA-${cipher}`])
  .join(':')

/** Certificates for the same names, each with another kind of key. */
interface Group {
  readonly first: X509Certificate
  readonly byKind: Map<string | undefined, Certificate>
}

/** Each has the certificates for some names, and OpenSSL gives a client one whose key it understands. */
export interface TlsServers {
  readonly all: readonly Server[]
  /** The server for clients that ask for this name; '' if they ask for none. */
  readonly serverFor: (name: string) => Server
}

/**
 * `protocols` are those to agree on by ALPN; undefined if clients may speak what they like. Throws KidError if Node.js takes
 * no such certificate, because its key is too short, for instance.
 *
 * One server with an `SNICallback` would not do. What that returns replaces only one of the server's own certificates, so a
 * client could get one for another name.
 */
export function makeTlsServers(
  { own, ca, tickets }: Certificates,
  tlsClients: KidSettings['tlsClients'],
  protocols: string[] | undefined,
): TlsServers {
  const { defaultCipherList, defaultCoreCipherList, SSL_OP_NO_RENEGOTIATION } = constants
  const options: TlsOptions = {
    minVersion: 'TLSv1.2',
    // It costs a client little and the server much.
    secureOptions: SSL_OP_NO_RENEGOTIATION,
    // Otherwise a flag of Node.js (--tls-cipher-list) says which.
    ...(defaultCipherList === defaultCoreCipherList && { ciphers }),
    ...(ca !== undefined && { ca }),
    ...(protocols !== undefined && { ALPNProtocols: protocols }),
    requestCert: tlsClients !== 'off',
    rejectUnauthorized: tlsClients === 'require',
    // The same in all kids. Otherwise no kid would resume a session of another one.
    sessionIdContext: 'preforkd',
  }
  const groups = groupByNames(own)
  try {
    const all = groups.map(({ byKind }) => {
      const pairs = [...byKind.values()]
      const [cert, key] = [pairs.map(({ cert }) => cert), pairs.map(({ key }) => key)]
      return createServer({ ...options, cert, key })
    })
    // Who was let in under other rules must show its certificate again.
    renewTicketKeys(all, tickets, `${tlsClients} ${ca}`)
    const serverFor = (name: string) => {
      const holder = groups.findIndex(({ first }) => first.checkHost(name))
      return all[Math.max(holder, 0)] as Server
    }
    return { all, serverFor }
  } catch (cause) {
    throw new KidError(`Node.js rejected the certificates: ${reasonOf(cause)}`, {
      cause,
    })
  }
}

/** Of several certificates for the same names with the same kind of key, only the first counts. */
function groupByNames(certificates: readonly Certificate[]): Group[] {
  const groups = new Map<string, Group>()
  for (const certificate of certificates) {
    const first = new X509Certificate(certificate.cert)
    const names = (first.subjectAltName ?? first.subject).toLowerCase().split(', ').sort().join()
    const group = groups.get(names) ?? { first, byKind: new Map() }
    groups.set(names, group)
    const kind = first.publicKey.asymmetricKeyType
    if (!group.byKind.has(kind)) group.byKind.set(kind, certificate)
  }
  return [...groups.values()]
}

/** Sets the key for tickets, now and at the beginning of each hour. Node.js knows only one at a time. */
function renewTicketKeys(servers: readonly Server[], before: TicketSecret, purpose: string): void {
  const now = Date.now()
  const secret = secretAt(before, now)
  for (const server of servers) server.setTicketKeys(ticketKey(secret, purpose))
  const next = ticketHour - (now % ticketHour)
  setTimeout(() => renewTicketKeys(servers, secret, purpose), next).unref()
}
