/**
 * Logs the requests of an HTTP server in the access log. Installed once, and only if the log is
 * enabled.
 */

import type { IncomingMessage, Server } from 'node:http'
import type { Socket } from 'node:net'
import { plain } from '../../../system/sockets/client-name.js'
import { notesOf } from '../../http/notes.js'
import type { AccessLog } from './access-log.js'

/** Per-connection totals. A property of the socket, because a WeakMap of sockets is slower. */
const past = Symbol('preforkd.past')

interface Past {
  readonly address: string
  requests: number
  /** `bytesWritten` at the end of the previous response. */
  sent: number
}

/** Logs each request of `server` when its response ends. */
export function logRequests(server: Server, log: AccessLog): void {
  notesOf(server).add({
    begins(request, _begun, kid) {
      // With HTTP/2 the socket is no longer available when the response ends.
      const { socket, headers } = request
      const before = pastOf(socket)
      const sinceProxy = log.forwarded.waitedOf(before.address, headers)
      const address = log.forwarded.clientOf(before.address, headers)
      const line = {
        address,
        waited: sinceProxy ?? kid.waited,
        kid: kid.number,
        request: ++before.requests,
      }
      return { socket, before, line }
    },
    ends({ socket, before, line }, { begun, status, method, url }, { req: request }) {
      // With HTTP/2 the connection may already be closed.
      const { bytesWritten = before.sent } = socket as Partial<Socket>
      const bytes = bytesWritten - before.sent
      before.sent = bytesWritten
      const { httpVersion, headers } = request
      log.note({
        ...line,
        ...{ begun, method, url, status, bytes, protocol: `HTTP/${httpVersion}` },
        ...{ referer: headers.referer, userAgent: headers['user-agent'] },
      })
    },
  })
}

function pastOf(socket: IncomingMessage['socket'] & { [past]?: Past }): Past {
  // Cache the address, because `remoteAddress` is undefined after the socket closes.
  socket[past] ??= { address: plain(socket.remoteAddress ?? ''), requests: 0, sent: 0 }
  return socket[past]
}
