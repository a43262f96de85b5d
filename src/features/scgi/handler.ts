/**
 * Serves SCGI, with one request per connection. Used by kids and by `scgi()` in handler modules.
 */

import type { Readable, Writable } from 'node:stream'
import { slotOf } from '../../kid/runtime/contract.js'
import type { Handler, Kid } from '../../kid/runtime/handler/handler.js'
import { ScgiClientError } from './client-error.js'
import { formatErrorResponse } from './error-response.js'
import type { ScgiEnv } from './header-parser.js'
import { type ScgiLimits, type ScgiOptions, scgiLimits } from './limits.js'
import { readHeader } from './read-header.js'
import { reportRequest } from './report-request.js'
import { RequestBody } from './request-body.js'
import { Response } from './response.js'

/**
 * Handles one request. `body` is a stream of exactly CONTENT_LENGTH bytes. Write the response to
 * `out` as a CGI program would: header lines, an empty line, then the content. The response ends
 * when you end `out` or your result settles. If you throw before writing anything, the response is
 * `Status: 500`; after that, the connection is reset.
 */
export type Produce = (env: ScgiEnv, body: Readable, out: Writable, kid: Kid) => unknown

/** Returns a connection handler that serves SCGI. Throws UsageError for an invalid option. */
export function scgi(produce: Produce, options?: ScgiOptions): Handler {
  return serveScgi(produce, scgiLimits(options))
}

/** Like `scgi`, but takes limits that are already validated. */
export function serveScgi(produce: Produce, limits: ScgiLimits): Handler {
  return async (socket, kid) => {
    const startedAt = performance.now()
    const header = await readHeader(socket, limits)
    if (header === undefined) {
      socket.end()
    } else if (header instanceof ScgiClientError) {
      kid.log.debug({ reason: header.message }, 'an SCGI request was refused')
      if (header.isTimeout) slotOf(kid)?.cut()
      socket.end(formatErrorResponse(header.status))
    } else {
      const { env, contentLength } = header
      const body = new RequestBody(socket, contentLength, startedAt, limits)
      const out = new Response(socket, limits.sendTimeout, () => slotOf(kid)?.cut())
      reportRequest(env, startedAt, kid, socket, out)
      try {
        await produce(env, body, out, kid)
        if (!out.writableEnded) out.end()
      } catch (error) {
        failRequest(error, body, out, kid)
      }
      // Do not wait for the part of the body that the handler left unread.
      body.destroy()
    }
  }
}

/** Logs a handler failure, and sends an error response if that is still possible. */
function failRequest(error: unknown, body: RequestBody, out: Response, kid: Kid): void {
  const clientError = [body.errored, out.errored].find((cause) => cause instanceof ScgiClientError)
  // Clients can cause these errors, so log them at debug level only.
  if (clientError === undefined) kid.log.error({ err: error }, 'the SCGI handler failed')
  else
    kid.log.debug(
      { reason: clientError.message, err: error },
      'an SCGI request failed at its client',
    )
  // If the handler ended the response, it is complete and is still sent.
  if (out.writableEnded || out.destroyed) return
  if (clientError?.isTimeout) slotOf(kid)?.cut()
  if (out.hasStarted) out.destroy()
  else out.end(formatErrorResponse(clientError === undefined ? 500 : clientError.status))
}
