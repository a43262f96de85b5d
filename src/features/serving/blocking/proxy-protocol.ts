/**
 * Reads the PROXY protocol header of a connection before its blocking handler runs (option
 * `proxyProtocol`).
 */

import { isTrustedPeer, type TrustedProxies } from '../../../options/trusted-networks.js'
import { waitForDescriptor } from '../../../system/descriptors.js'
import { ProxyHeaderReader } from '../proxy-protocol/header-reader.js'
import { applyProxiedAddresses, headerTimeoutMs } from '../proxy-protocol/receive.js'
import type { BlockingConnection } from './connection.js'
import { ConnectionError, ConnectionTimeout } from './errors.js'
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
  const deadline = performance.now() + headerTimeoutMs
  const reader = new ProxyHeaderReader(connection.descriptor)
  let result = reader.read()
  for (; result === 'more'; result = reader.read()) {
    const remainingMs = Math.ceil(deadline - performance.now())
    if (remainingMs <= 0)
      throw new ConnectionTimeout(`the PROXY header was not complete within ${headerTimeoutMs} ms`)
    waitForDescriptor(connection.descriptor, 'readable', remainingMs)
  }
  if ('refusal' in result) rejectConnection(connection, result.refusal)
  applyProxiedAddresses(connection, result.addresses)
}

/** Resets the connection without sending a response. */
function rejectConnection(connection: BlockingConnection, reason: string): never {
  connection.reset()
  throw new ConnectionError('PROXY', reason)
}
