/** Reports SCGI requests to observers, such as the scoreboard and the access log. */

import type { Socket } from 'node:net'
import type { Kid } from '../../kid/runtime/handler/handler.js'
import { requestObservers } from '../../kid/runtime/requests.js'
import { unmapIPv4 } from '../../system/sockets/client-name.js'
import type { ScgiEnv } from './header-parser.js'
import type { Response } from './response.js'

/** Reports a request to the observers now, and its status and size when the response closes. */
export function reportRequest(
  env: ScgiEnv,
  begun: number,
  kid: Kid,
  socket: Socket,
  response: Response,
): void {
  if (requestObservers.length === 0) return
  const request = {
    // Read `kid.waited` now: later the client may have sent more data or disconnected.
    begun,
    kid,
    waited: kid.waited,
    address: unmapIPv4(env.REMOTE_ADDR ?? socket.remoteAddress ?? ''),
    method: env.REQUEST_METHOD ?? '',
    url: env.REQUEST_URI ?? '',
    protocol: env.SERVER_PROTOCOL ?? 'SCGI',
    referer: env.HTTP_REFERER,
    userAgent: env.HTTP_USER_AGENT,
    id: env.HTTP_X_REQUEST_ID,
  }
  const endCallbacks = requestObservers.map((observe) => observe(request))
  response.firstBytes = ''
  response.once('close', () => {
    const status = parseCgiStatus(response.firstBytes ?? '')
    for (const onEnd of endCallbacks) onEnd(status, socket.bytesWritten)
  })
}

/** The HTTP status that a web server derives from a CGI response (RFC 3875, section 6.3.3). */
export function parseCgiStatus(responseStart: string): number {
  if (responseStart === '') return 499
  const [header = ''] = responseStart.split(/\r?\n\r?\n/, 1)
  const explicitStatus = /^(?:Status:[ \t]*|HTTP\/[\d.]+ )(\d{3})\b/im.exec(header)?.[1]
  if (explicitStatus !== undefined) return Number(explicitStatus)
  return /^Location:/im.test(header) ? 302 : 200
}
