/**
 * The secret behind TLS session tickets, which lets a client resume at any kid. Parent and kids
 * each derive a new one every hour.
 */

import { createHash, hkdfSync, randomBytes } from 'node:crypto'

/** How long one ticket key is in use. */
export const ticketKeyLifetimeMs = 3_600_000

/** The size of Node's ticket keys: a name, an HMAC key and an encryption key. */
const keyBytes = 48

/** The secret for one hour, counted from the Unix epoch. */
export interface TicketSecret {
  readonly hour: number
  /** In base64. */
  readonly secret: string
}

/** Generates a random secret for the current hour. */
export function createTicketSecret(now: number): TicketSecret {
  return { hour: Math.floor(now / ticketKeyLifetimeMs), secret: randomBytes(32).toString('base64') }
}

/**
 * Advances a secret to the hour of `now`. Each secret is the hash of the previous one, so all kids
 * agree without asking the parent, and earlier secrets cannot be recovered. If the clock was set
 * back, the secret is unchanged.
 */
export function advanceSecret(previous: TicketSecret, now: number): TicketSecret {
  let { hour, secret } = previous
  for (; hour < Math.floor(now / ticketKeyLifetimeMs); hour++) {
    secret = createHash('sha256').update(secret, 'base64').digest('base64')
  }
  return { hour, secret }
}

/**
 * Derives the ticket key from a secret. Tickets are valid only among servers with the same
 * `purpose`.
 */
export function deriveTicketKey({ secret }: TicketSecret, purpose: string): Buffer {
  return Buffer.from(hkdfSync('sha256', Buffer.from(secret, 'base64'), purpose, '', keyBytes))
}
