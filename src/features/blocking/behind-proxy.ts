/**
 * Reads the PROXY protocol header of a connection before its blocking handler runs (option
 * `proxyProtocol`).
 */

import { parseProxyHeader } from '../proxy-protocol/parse.js'
import { headerTimeout, tellAddresses } from '../proxy-protocol/receive.js'
import { isTrusted, type Trusted } from '../proxy-protocol/trusted-networks.js'
import type { BlockingConnection } from './connection.js'
import { ConnectionError } from './errors.js'
import type { BlockingHandler } from './one-by-one.js'

/**
 * Wraps a handler so that it only gets connections from a trusted proxy that sent a valid header in
 * time.
 */
export function behindProxy(handler: BlockingHandler, trusted: Trusted): BlockingHandler {
  return (connection, kid) => {
    receiveHeader(connection, trusted)
    return handler(connection, kid)
  }
}

function receiveHeader(connection: BlockingConnection, trusted: Trusted): void {
  if (!isTrusted(trusted, connection)) {
    refuse(connection, `${connection.remoteAddress} is not in trustedProxies`)
  }
  const { timeout } = connection
  const until = performance.now() + headerTimeout
  let held: Buffer = Buffer.alloc(0)
  for (;;) {
    connection.timeout = Math.max(0, until - performance.now())
    const more = connection.read()
    if (more.length === 0) refuse(connection, 'it closed before sending a complete PROXY header')
    held = held.length === 0 ? more : Buffer.concat([held, more])
    const parsed = parseProxyHeader(held)
    if (parsed === 'more') continue
    if ('error' in parsed)
      refuse(connection, `it did not send a valid PROXY header: ${parsed.error}`)
    connection.timeout = timeout
    connection.unshift(held.subarray(parsed.length))
    tellAddresses(connection, parsed.proxied)
    return
  }
}

/** Resets the connection without sending a response. */
function refuse(connection: BlockingConnection, why: string): never {
  connection.reset()
  throw new ConnectionError('PROXY', why)
}
