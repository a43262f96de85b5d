/** Reports SCGI requests to observers, such as the scoreboard and the access log. */

import type { Socket } from 'node:net'
import type { Kid } from '../../kid/kernel/handler/handler.js'
import { whoNoteRequests } from '../../kid/kernel/requests.js'
import { plain } from '../../system/sockets/client-name.js'
import type { ScgiEnv } from './header-parser.js'
import type { Response } from './response.js'

/** Reports a request to the observers now, and its status and size when the response closes. */
export function noteRequest(
  env: ScgiEnv,
  begun: number,
  kid: Kid,
  socket: Socket,
  response: Response,
): void {
  if (whoNoteRequests.length === 0) return
  const noted = {
    // Read `kid.waited` now: later the client may have sent more data or disconnected.
    ...{ begun, kid, waited: kid.waited },
    address: plain(env.REMOTE_ADDR ?? socket.remoteAddress ?? ''),
    method: env.REQUEST_METHOD ?? '',
    url: env.REQUEST_URI ?? '',
    protocol: env.SERVER_PROTOCOL ?? 'SCGI',
    referer: env.HTTP_REFERER,
    userAgent: env.HTTP_USER_AGENT,
    id: env.HTTP_X_REQUEST_ID,
  }
  const told = whoNoteRequests.map((note) => note(noted))
  response.beginning = ''
  response.once('close', () => {
    const status = statusIn(response.beginning ?? '')
    for (const tell of told) tell(status, socket.bytesWritten)
  })
}

/** The HTTP status that a web server derives from a CGI response (RFC 3875, section 6.3.3). */
export function statusIn(beginning: string): number {
  if (beginning === '') return 499
  const [header = ''] = beginning.split(/\r?\n\r?\n/, 1)
  const written = /^(?:Status:[ \t]*|HTTP\/[\d.]+ )(\d{3})\b/im.exec(header)?.[1]
  if (written !== undefined) return Number(written)
  return /^Location:/im.test(header) ? 302 : 200
}
