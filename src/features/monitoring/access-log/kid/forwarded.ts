/** Reads X-Forwarded-For and X-Request-Start from trusted proxies, for the access log. */

import type { IncomingHttpHeaders } from 'node:http'
import { isIP } from 'node:net'
import {
  isTrustedPeer,
  parseTrustedProxies,
  type TrustedProxies,
} from '../../../../options/trusted-networks.js'
import { unmapIPv4 } from '../../../../system/sockets/client-name.js'

/** A longer queue time means that the proxy's clock differs from ours. */
const maxQueueTimeMs = 3_600_000

/**
 * Matches `192.0.2.7:5678`, `[2001:db8::1]:80` or a bare address, optionally quoted. Azure and AWS
 * add the port.
 */
const addressPattern = /^("?)(?:\[(?<v6>.*)\](?::\d+)?|(?<v4>[\d.]+):\d+|(?<alone>.*))\1$/

/** Extracts the address without its port. */
function parseForwardedAddress(text: string): string {
  const { v6, v4, alone } = addressPattern.exec(text)?.groups ?? {}
  return unmapIPv4(v6 ?? v4 ?? alone ?? '')
}

/** The other end of a connection. */
export interface Peer {
  /** Empty for a Unix socket, and after a TCP client has reset the connection. */
  readonly address: string
  /** The address of the listener that accepted the connection. */
  readonly listenerAddress: string
}

export class ForwardedHeaders {
  readonly #trustedProxies: TrustedProxies

  constructor(trustedProxies: readonly string[]) {
    this.#trustedProxies = parseTrustedProxies(trustedProxies)
  }

  /**
   * Returns the client's address. Each proxy appends its own peer to X-Forwarded-For, so the client
   * is the last entry that is not a trusted proxy.
   */
  clientAddress(peer: Peer, headers: IncomingHttpHeaders): string {
    const header = headers['x-forwarded-for']
    if (typeof header !== 'string' || !this.isTrustedPeer(peer)) return peer.address
    let client = peer.address
    for (const headerEntry of header.split(',').reverse()) {
      const nextAddress = parseForwardedAddress(headerEntry.trim())
      if (isIP(nextAddress) === 0) break
      client = nextAddress
      if (!isTrustedPeer(this.#trustedProxies, { remoteAddress: nextAddress })) break
    }
    return client
  }

  /**
   * Milliseconds since the proxy received the request; undefined without X-Request-Start from a
   * trusted proxy.
   */
  queueTimeMs(peer: Peer, headers: IncomingHttpHeaders): number | undefined {
    const header = headers['x-request-start']
    if (typeof header !== 'string' || !this.isTrustedPeer(peer)) return undefined
    const time = Number(header.replace(/^t=/, ''))
    if (!(time > 0)) return undefined
    // nginx writes seconds, Heroku milliseconds, and Apache microseconds.
    const receivedAt = time < 1e11 ? time * 1_000 : time < 1e14 ? time : time / 1_000
    const waitedMs = Date.now() - receivedAt
    return waitedMs > maxQueueTimeMs ? undefined : Math.max(0, Math.round(waitedMs))
  }

  isTrustedPeer({ address, listenerAddress }: Peer): boolean {
    if (address === '')
      return this.#trustedProxies.trustsUnixPeers && listenerAddress.startsWith('unix:')
    return isTrustedPeer(this.#trustedProxies, { remoteAddress: address })
  }
}
