/** Logs each request in the access log when its response ends. */

import type { Socket } from 'node:net'
import type { ObservedRequest, RequestObserver } from '../../../../kid/runtime/requests.js'
import type { KidSettings } from '../../../../protocol/kid-settings.js'
import { unmapIPv4 } from '../../../../system/sockets/client-name.js'
import { formatAccessLine } from '../access-lines.js'
import { ForwardedHeaders, type Peer } from './forwarded.js'

/** Per-connection totals. A property of the socket, because a WeakMap of sockets is slower. */
const connectionTotalsKey = Symbol('preforkd.past')

interface ConnectionTotals extends Peer {
  requestCount: number
  /** `bytesWritten` at the end of the previous response. */
  bytesSent: number
}

/** The values that must be read when a request starts. */
interface RequestStart {
  readonly totals: ConnectionTotals
  readonly address: string
  readonly queuedMs: number | undefined
  /** The position of the request on its connection. */
  readonly requestNumber: number
}

type LogSettings = Pick<KidSettings, 'accessLogFormat' | 'accessLogExclude' | 'trustedProxies'>

export class RequestLogger implements RequestObserver<RequestStart> {
  readonly #write: (line: string) => void
  readonly #format: LogSettings['accessLogFormat']
  readonly #exclusions: ReadonlySet<string>
  readonly #forwarded: ForwardedHeaders

  /** `write` receives one complete line and must not block. */
  constructor(write: (line: string) => void, settings: LogSettings) {
    this.#write = write
    this.#format = settings.accessLogFormat
    this.#exclusions = new Set(settings.accessLogExclude)
    this.#forwarded = new ForwardedHeaders(settings.trustedProxies)
  }

  onRequest(request: ObservedRequest): RequestStart {
    const forwarded = this.#forwarded
    const { headers, reportedAddress } = request
    const totals = totalsOfConnection(request)
    const isReported = reportedAddress !== undefined && forwarded.isTrustedPeer(totals)
    return {
      totals,
      address: isReported ? reportedAddress : forwarded.clientAddress(totals, headers),
      queuedMs: forwarded.queueTimeMs(totals, headers) ?? request.queuedMs,
      requestNumber: ++totals.requestCount,
    }
  }

  onResponseEnd(start: RequestStart, request: ObservedRequest): void {
    const { totals, address, queuedMs, requestNumber } = start
    const { startedAt, method, url, protocol, headers, status, kid, socket } = request
    // With HTTP/2 the connection may already be closed.
    const { bytesWritten = totals.bytesSent } = socket as Partial<Socket>
    const bytesSent = bytesWritten - totals.bytesSent
    totals.bytesSent = bytesWritten
    const exclusions = this.#exclusions
    // Failures are logged even for excluded paths, including clients that disconnected (499).
    if (exclusions.size > 0 && status < 400 && exclusions.has(url.split('?', 1)[0] as string))
      return
    const completedRequest = {
      address,
      queuedMs,
      kid: kid.number,
      requestNumber,
      method,
      url,
      status,
      bytesSent,
      protocol,
      referer: headers.referer,
      userAgent: headers['user-agent'],
    }
    const durationMs = performance.now() - startedAt
    const timing = { startedAt: Date.now() - durationMs, durationMs }
    this.#write(formatAccessLine(completedRequest, timing, this.#format))
  }
}

function totalsOfConnection({ socket, kid }: ObservedRequest): ConnectionTotals {
  const taggedSocket = socket as { [connectionTotalsKey]?: ConnectionTotals }
  // Cache the address, because `remoteAddress` is undefined after the socket closes.
  taggedSocket[connectionTotalsKey] ??= {
    address: unmapIPv4(socket.remoteAddress ?? ''),
    listenerAddress: kid.listener.address,
    requestCount: 0,
    bytesSent: 0,
  }
  return taggedSocket[connectionTotalsKey]
}
