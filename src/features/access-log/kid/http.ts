/**
 * Logs the requests of an HTTP server in the access log. Installed once, and only if the log is
 * enabled.
 */

import type { IncomingMessage, Server } from 'node:http'
import type { Socket } from 'node:net'
import type { Kid } from '../../../kid/runtime/handler/handler.js'
import { unmapIPv4 } from '../../../system/sockets/client-name.js'
import { requestObserversOf } from '../../http/request-observers.js'
import type { AccessLog } from './access-log.js'
import type { Peer } from './forwarded.js'

/** Per-connection totals. A property of the socket, because a WeakMap of sockets is slower. */
const connectionTotals = Symbol('preforkd.past')

interface ConnectionTotals extends Peer {
  requests: number
  /** `bytesWritten` at the end of the previous response. */
  sent: number
}

/** Logs each request of `server` when its response ends. */
export function logRequests(server: Server, log: AccessLog): void {
  requestObserversOf(server).add({
    onRequest(request, _begun, kid) {
      // With HTTP/2 the socket is no longer available when the response ends.
      const { socket, headers } = request
      const totalsBefore = totalsFor(socket, kid)
      const proxyQueueTimeMs = log.forwarded.queueTimeMs(totalsBefore, headers)
      const address = log.forwarded.clientAddress(totalsBefore, headers)
      const line = {
        address,
        waited: proxyQueueTimeMs ?? kid.waited,
        kid: kid.number,
        request: ++totalsBefore.requests,
      }
      return { socket, before: totalsBefore, line }
    },
    onResponseEnd({ socket, before, line }, { begun, status, method, url }, { req: request }) {
      // With HTTP/2 the connection may already be closed.
      const { bytesWritten = before.sent } = socket as Partial<Socket>
      const bytes = bytesWritten - before.sent
      before.sent = bytesWritten
      const { httpVersion, headers } = request
      log.logRequest({
        ...line,
        begun,
        method,
        url,
        status,
        bytes,
        protocol: `HTTP/${httpVersion}`,
        referer: headers.referer,
        userAgent: headers['user-agent'],
      })
    },
  })
}

function totalsFor(
  socket: IncomingMessage['socket'] & { [connectionTotals]?: ConnectionTotals },
  kid: Kid,
): ConnectionTotals {
  // Cache the address, because `remoteAddress` is undefined after the socket closes.
  socket[connectionTotals] ??= {
    address: unmapIPv4(socket.remoteAddress ?? ''),
    listener: kid.listener.address,
    requests: 0,
    sent: 0,
  }
  return socket[connectionTotals]
}
