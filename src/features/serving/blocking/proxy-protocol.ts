/**
 * Reads the PROXY protocol header of a connection before its blocking handler runs (option
 * `proxyProtocol`).
 */

import { isTrustedPeer, type TrustedProxies } from '../../../options/trusted-networks.js'
import { parseProxyHeader } from '../proxy-protocol/parse.js'
import { applyProxiedAddresses, headerTimeoutMs } from '../proxy-protocol/receive.js'
import type { BlockingConnection } from './connection.js'
import { ConnectionError } from './errors.js'
import type { BlockingHandler } from './serve-sequentially.js'

/**
 * Wraps a handler so that it only gets connections from a trusted proxy that sent a valid header in
 * time.
 */
export function withProxyHeader(
  handler: BlockingHandler,
  trustedProxies: TrustedProxies,
): BlockingHandler {
  return (connection, kid) => {
    receiveProxyHeaderSync(connection, trustedProxies)
    return handler(connection, kid)
  }
}

function receiveProxyHeaderSync(
  connection: BlockingConnection,
  trustedProxies: TrustedProxies,
): void {
  if (!isTrustedPeer(trustedProxies, connection)) {
    rejectConnection(connection, `${connection.remoteAddress} is not in trustedProxies`)
  }
  const { timeout } = connection
  const deadline = performance.now() + headerTimeoutMs
  let bufferedBytes: Buffer = Buffer.alloc(0)
  for (;;) {
    connection.timeout = Math.max(0, deadline - performance.now())
    const chunk = connection.read()
    if (chunk.length === 0)
      rejectConnection(connection, 'it closed before sending a complete PROXY header')
    bufferedBytes = bufferedBytes.length === 0 ? chunk : Buffer.concat([bufferedBytes, chunk])
    const parsedHeader = parseProxyHeader(bufferedBytes)
    if (parsedHeader === 'more') continue
    if ('error' in parsedHeader)
      rejectConnection(connection, `it did not send a valid PROXY header: ${parsedHeader.error}`)
    connection.timeout = timeout
    connection.unshift(bufferedBytes.subarray(parsedHeader.headerLength))
    applyProxiedAddresses(connection, parsedHeader.addresses)
    return
  }
}

/** Resets the connection without sending a response. */
function rejectConnection(connection: BlockingConnection, reason: string): never {
  connection.reset()
  throw new ConnectionError('PROXY', reason)
}
