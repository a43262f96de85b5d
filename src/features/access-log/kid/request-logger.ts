/** Logs each request in the access log when its response ends. */

import type { Socket } from 'node:net'
import type { ObservedRequest, RequestObserver } from '../../../kid/runtime/requests.js'
import { unmapIPv4 } from '../../../system/sockets/client-name.js'
import type { AccessLog } from './access-log.js'
import type { Peer } from './forwarded.js'

/** Per-connection totals. A property of the socket, because a WeakMap of sockets is slower. */
const connectionTotals = Symbol('preforkd.past')

interface ConnectionTotals extends Peer {
  requests: number
  /** `bytesWritten` at the end of the previous response. */
  sent: number
}

/** The values that must be read when a request starts. */
interface RequestStart {
  readonly totals: ConnectionTotals
  readonly address: string
  readonly waited: number | undefined
  /** The position of the request on its connection. */
  readonly position: number
}

export class RequestLogger implements RequestObserver<RequestStart> {
  readonly #log: AccessLog

  constructor(log: AccessLog) {
    this.#log = log
  }

  onRequest(request: ObservedRequest): RequestStart {
    const { forwarded } = this.#log
    const { headers, reportedAddress } = request
    const totals = totalsFor(request)
    const isReported = reportedAddress !== undefined && forwarded.isTrustedPeer(totals)
    return {
      totals,
      address: isReported ? reportedAddress : forwarded.clientAddress(totals, headers),
      waited: forwarded.queueTimeMs(totals, headers) ?? request.waited,
      position: ++totals.requests,
    }
  }

  onResponseEnd(start: RequestStart, request: ObservedRequest): void {
    const { totals, address, waited, position } = start
    const { begun, method, url, protocol, headers, status, kid, socket } = request
    // With HTTP/2 the connection may already be closed.
    const { bytesWritten = totals.sent } = socket as Partial<Socket>
    const bytes = bytesWritten - totals.sent
    totals.sent = bytesWritten
    this.#log.logRequest({
      address,
      waited,
      kid: kid.number,
      request: position,
      begun,
      method,
      url,
      status,
      bytes,
      protocol,
      referer: headers.referer,
      userAgent: headers['user-agent'],
    })
  }
}

function totalsFor({ socket, kid }: ObservedRequest): ConnectionTotals {
  const taggedSocket = socket as { [connectionTotals]?: ConnectionTotals }
  // Cache the address, because `remoteAddress` is undefined after the socket closes.
  taggedSocket[connectionTotals] ??= {
    address: unmapIPv4(socket.remoteAddress ?? ''),
    listener: kid.listener.address,
    requests: 0,
    sent: 0,
  }
  return taggedSocket[connectionTotals]
}
