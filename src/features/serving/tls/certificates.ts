/**
 * The TLS material that kids need. The parent sends it over a pipe, because other processes can
 * read an environment.
 */

import type { TicketSecret } from './ticket-secret.js'

/** A certificate and its private key, in PEM. */
export interface Certificate {
  readonly cert: string
  readonly key: string
}

/** Sent to each kid as JSON. */
export interface Certificates {
  /** The server's certificates, at least one. The first is the default for unknown SNI names. */
  readonly own: readonly Certificate[]
  /** The CAs for client certificates, in PEM. */
  readonly ca?: string | undefined
  readonly tickets: TicketSecret
}
