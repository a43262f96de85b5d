/**
 * The intentional differences between preforkd's HTTP responses and those of plain Node.js, each
 * with its reason.
 */

import { type Probe, probeText } from './probe.js'
import type { ProbeResponse } from './send.js'

export interface IntentionalDifference {
  readonly name: string
  readonly reason: string
  /** Whether the exception applies to this probe. */
  readonly covers: (probe: Probe) => boolean
}

/** In all of these, preforkd rejects the request: see `explain`. */
export const intentionalDifferences: readonly IntentionalDifference[] = [
  {
    name: 'two Host headers',
    reason: 'RFC 9112, 3.2, has a server refuse them: a proxy may have believed the other one',
    covers: (probe) =>
      headsOf(probe).some((head) => [...head.matchAll(/\r\nHost[ \t]*:/gi)].length > 1),
  },
]

/**
 * Only the status line is fixed. A framework that handles `clientError` supplies the headers and
 * body.
 */
const badRequestLine = 'HTTP/1.1 400 Bad Request\r\n'

/**
 * Returns the exception that explains a difference, or undefined if it is a defect. Only a
 * rejection can be explained: preforkd must have responded like plain Node.js up to that point, and
 * then closed the connection.
 */
export function explainDifference(
  probe: Probe,
  plain: ProbeResponse,
  ours: ProbeResponse,
): IntentionalDifference | undefined {
  const badRequestIndex = ours.text.lastIndexOf(badRequestLine)
  // Node.js sends no 400 while a response is in progress, because the client would read it as part
  // of that response.
  const isSilent = badRequestIndex === -1 && ours.text !== ''
  const precedingText = isSilent ? ours.text : ours.text.slice(0, badRequestIndex)
  if (ours.end !== 'closed' || (badRequestIndex === -1 && !isSilent)) return undefined
  if (!plain.text.startsWith(precedingText)) return undefined
  if (ours.text.includes('HTTP/1.', precedingText.length + badRequestLine.length)) return undefined
  return intentionalDifferences.find(({ covers }) => covers(probe))
}

/** Splits a probe at empty lines, into pieces that may be request heads. */
function headsOf(probe: Probe): string[] {
  return probeText(probe).split(/(?:\r\n){2,}/)
}
