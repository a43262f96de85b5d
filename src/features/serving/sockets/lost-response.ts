/** Warns of a response that did not reach its client, and names the remedy. */

import type { Kid } from '../../../kid/runtime/handler/handler.js'

const explanations = {
  auto: "the socket was ended after the client had closed its side; to respond later, set allowHalfOpen: 'on' (--allow-half-open on)",
  iterator:
    'an async iterator, as in `for await` or text(), has destroyed the socket; read from socket.iterator({ destroyOnReturn: false })',
  source: 'a stream that was piped to the client has failed; end the socket in its error listener',
  quietSource:
    "a client closed its side without sending anything, and the stream piped to it stayed quiet; unless that was a port check, set allowHalfOpen: 'on'",
  stalled:
    'a client read nothing for 30 s after socket.end(); to wait for any time, stop reading from the socket before you end it',
  firstByte:
    'the client closed its side without sending anything; to serve such clients, turn firstByteTimeout off',
} as const

/** What has closed a socket that its handler had not ended. */
export type LossCause = keyof typeof explanations

/** Logs that a response was lost. */
export type WarnOfLoss = (kid: Kid, cause: LossCause) => void

/** Any client can cause these warnings, so each is logged once. */
export function createLossWarner(): WarnOfLoss {
  const loggedCauses = new Set<LossCause>()
  return (kid, cause) => {
    if (loggedCauses.has(cause)) return
    loggedCauses.add(cause)
    kid.log.warn(
      { event: 'preforkd.handler.response_lost' },
      `a response was lost: ${explanations[cause]}`,
    )
  }
}
