/**
 * Reads the PROXY protocol header of a connection before its blocking handler runs (option
 * `proxyProtocol`).
 */

import type { AdmitClient } from '../../../kid/runtime/contract.js'
import { isTrustedPeer, type TrustedProxies } from '../../../options/trusted-networks.js'
import { waitForDescriptor } from '../../../system/descriptors.js'
import { readPeerAddress } from '../../../system/sockets/connection-ends.js'
import {
  closedEarlyReason,
  hasSentData,
  ProxyHeaderReader,
} from '../proxy-protocol/header-reader.js'
import {
  applyProxiedAddresses,
  hasProxiedAddresses,
  headerTimeoutMs,
} from '../proxy-protocol/receive.js'
import { RefusalNotice } from '../sockets/refusal-notice.js'
import type { BlockingConnection } from './connection.js'
import { ConnectionError, ConnectionTimeout } from './errors.js'
import type { BlockingHandler } from './serve-sequentially.js'

/**
 * Wraps a handler so that it only gets connections from a trusted proxy that sent a valid header in
 * time, for a client that `admit` accepts.
 */
export function withProxyHeader(
  handler: BlockingHandler,
  trustedProxies: TrustedProxies,
  admit: AdmitClient = () => true,
): BlockingHandler {
  const notice = new RefusalNotice()
  return (connection, kid) => {
    receiveProxyHeaderSync(connection, trustedProxies, (reason) => {
      const message = `the connection of ${connection.remoteAddress ?? 'a client'} was closed: ${reason}`
      notice.countRefusal(kid, 'preforkd.proxy_protocol.refused', message)
    })
    notice.hasAccepted = true
    if (!admit(kid, connection.remoteAddress, !hasProxiedAddresses(connection)))
      rejectConnection(connection, 'its client was refused')
    return handler(connection, kid)
  }
}

function receiveProxyHeaderSync(
  connection: BlockingConnection,
  trustedProxies: TrustedProxies,
  countRefusal: (reason: string) => void,
): void {
  // After a reset the connection has no addresses, and would pass for that of a Unix socket.
  if (connection.remoteAddress === undefined && readPeerAddress(connection.descriptor) === 'gone')
    rejectConnection(connection, 'the client has reset it')
  if (!isTrustedPeer(trustedProxies, connection)) {
    if (hasSentData(connection.descriptor)) countRefusal('it is not in trustedProxies')
    rejectConnection(connection, `${connection.remoteAddress} is not in trustedProxies`)
  }
  const deadline = performance.now() + headerTimeoutMs
  const reader = new ProxyHeaderReader(connection.descriptor)
  let result = reader.read()
  for (; result === 'more'; result = reader.read()) {
    const remainingMs = Math.ceil(deadline - performance.now())
    if (remainingMs <= 0) {
      const reason = `the PROXY header was not complete within ${headerTimeoutMs} ms`
      countRefusal(reason)
      throw new ConnectionTimeout(reason)
    }
    waitForDescriptor(connection.descriptor, 'readable', remainingMs)
  }
  if ('refusal' in result) {
    if (result.refusal !== closedEarlyReason) countRefusal(result.refusal)
    rejectConnection(connection, result.refusal)
  }
  applyProxiedAddresses(connection, result.addresses)
}

/** Resets the connection without sending a response. */
function rejectConnection(connection: BlockingConnection, reason: string): never {
  connection.reset()
  throw new ConnectionError('PROXY', reason)
}
