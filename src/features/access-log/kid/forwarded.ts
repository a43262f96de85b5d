/** Reads X-Forwarded-For and X-Request-Start from trusted proxies, for the access log. */

import type { IncomingHttpHeaders } from 'node:http'
import { isIP } from 'node:net'
import { plain } from '../../../system/sockets/client-name.js'
import { isTrusted, parseTrusted, type Trusted } from '../../proxy-protocol/trusted-networks.js'

/** A longer queue time means that the proxy's clock differs from ours. */
const longestWait = 3_600_000

/**
 * Matches `192.0.2.7:5678`, `[2001:db8::1]:80` or a bare address, optionally quoted. Azure and AWS
 * add the port.
 */
const form = /^("?)(?:\[(?<v6>.*)\](?::\d+)?|(?<v4>[\d.]+):\d+|(?<alone>.*))\1$/

/** Extracts the address without its port. */
function addressIn(text: string): string {
  const { v6, v4, alone } = form.exec(text)?.groups ?? {}
  return plain(v6 ?? v4 ?? alone ?? '')
}

export class Forwarded {
  readonly #trusted: Trusted

  constructor(trustedProxies: readonly string[]) {
    this.#trusted = parseTrusted(trustedProxies)
  }

  /**
   * Returns the client's address. `address` is the peer's, empty for a Unix socket. Each proxy
   * appends its own peer to X-Forwarded-For, so the client is the last entry that is not a trusted
   * proxy.
   */
  clientOf(address: string, headers: IncomingHttpHeaders): string {
    const named = headers['x-forwarded-for']
    if (typeof named !== 'string' || !this.#trusts(address)) return address
    let client = address
    for (const each of named.split(',').reverse()) {
      const next = addressIn(each.trim())
      if (isIP(next) === 0) break
      client = next
      if (!this.#trusts(next)) break
    }
    return client
  }

  /**
   * Milliseconds since the proxy received the request; undefined without X-Request-Start from a
   * trusted proxy.
   */
  waitedOf(address: string, headers: IncomingHttpHeaders): number | undefined {
    const said = headers['x-request-start']
    if (typeof said !== 'string' || !this.#trusts(address)) return undefined
    const time = Number(said.replace(/^t=/, ''))
    if (!(time > 0)) return undefined
    // nginx writes seconds, Heroku milliseconds, and Apache microseconds.
    const at = time < 1e11 ? time * 1_000 : time < 1e14 ? time : time / 1_000
    const waited = Date.now() - at
    return waited > longestWait ? undefined : Math.max(0, Math.round(waited))
  }

  #trusts(address: string): boolean {
    return isTrusted(this.#trusted, { remoteAddress: address === '' ? undefined : address })
  }
}
