/** The plain-text error response for a request that the handler did not answer. */

import type { Kid } from '../../../kid/runtime/handler/handler.js'

const reasonPhrases = {
  400: 'Bad Request',
  408: 'Request Timeout',
  500: 'Internal Server Error',
  503: 'Service Unavailable',
}

/** Returns a complete CGI response with this status. */
export function formatErrorResponse(status: keyof typeof reasonPhrases = 400): string {
  const text = `${status} ${reasonPhrases[status]}`
  return `Status: ${text}\r\nContent-Type: text/plain\r\n\r\n${text}\n`
}

/** Logs that a handler has returned without any output. */
export function logMissingResponse(kid: Kid): void {
  kid.log.error(
    { event: 'preforkd.handler.failed' },
    'the SCGI handler failed: it returned without any output; if it responds later, return a promise that covers that',
  )
}
