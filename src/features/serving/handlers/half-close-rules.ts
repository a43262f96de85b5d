/**
 * Decides what happens to a TCP handler's socket whose client has sent its FIN, if nothing may ever
 * end our side. Pure.
 */

import { leakTimeoutMs } from '../../../kid/runtime/abandoned-work.js'
import type { SourceState } from '../sockets/piped-sources.js'
import { silentLeakTimeoutMs } from '../sockets/socket-connection.js'

/** A socket that is still writable, and has no output waiting. */
export interface HalfClosedSocket {
  readonly hasHandlerSettled: boolean
  /** Whether the client sent anything before its FIN. A port check does not. */
  readonly hasReceived: boolean
  readonly hasWritten: boolean
  readonly isRead: boolean
  /** Whether the handler has consumed all input, including the FIN. */
  readonly isReadToEnd: boolean
  /** The state of the streams that are piped to the socket. */
  readonly source: SourceState
  /** `auto` would have ended the socket, but for a pipe. */
  readonly isEndPostponed: boolean
  readonly hasConnectionTimeout: boolean
}

/** The times count from when the rule began to apply, or from the last write since then. */
export interface HalfCloseRule {
  /** For the debug log. */
  readonly situation: string
  /** The socket stays open without its slot, because the rest may still be written. */
  readonly releaseAfterMs: number
  readonly closeAfterMs: number
}

/** Leaves time for a last line after a pipe, such as the exit code of a child process. */
const quietAfterMs = 200
const never = Number.POSITIVE_INFINITY

/** Returns undefined if the handler keeps its socket and its slot for as long as it likes. */
export function findHalfCloseRule(socket: HalfClosedSocket): HalfCloseRule | undefined {
  const { hasHandlerSettled, hasReceived, hasWritten, isRead, source, isEndPostponed } = socket
  const rule = (situation: string, releaseAfterMs: number, closeAfterMs: number) => ({
    situation,
    releaseAfterMs: socket.hasConnectionTimeout && source === 'open' ? never : releaseAfterMs,
    closeAfterMs,
  })

  if (!hasHandlerSettled && !isEndPostponed) {
    const waitsInVain = isRead && !hasReceived && !hasWritten
    return waitsInVain ? rule(situations.silent, never, silentLeakTimeoutMs) : undefined
  }
  // A handler that has written and does not read has probably served a client that has left.
  const releaseAfterMs = isEndPostponed || (hasWritten && !isRead) ? quietAfterMs : never
  if (source === 'open') {
    if (hasReceived) return rule(situations.quietSource, releaseAfterMs, never)
    // A source may take any time, but port checks must not take all slots or pile up.
    return isRead
      ? rule(situations.quietSource, Math.min(releaseAfterMs, leakTimeoutMs), never)
      : rule(situations.quietSource, releaseAfterMs, 2 * silentLeakTimeoutMs)
  }
  if (isEndPostponed) return rule(situations.noSource, never, quietAfterMs)
  if (!isRead)
    return rule(
      situations.returned,
      releaseAfterMs,
      hasReceived ? leakTimeoutMs : silentLeakTimeoutMs,
    )
  // Node.js would have ended the socket at the FIN, but for a pipe. The user's limit covers it too.
  const wasKeptByPipe = source !== 'none' && socket.isReadToEnd && !socket.hasConnectionTimeout
  return wasKeptByPipe ? rule(situations.noSource, never, leakTimeoutMs) : undefined
}

/** What each rule logs when it closes a socket. */
export const situations = {
  silent: 'the client has said nothing and has ended its side: it sent FIN without any data',
  quietSource: 'the client has sent FIN without any data, and the stream piped to it is quiet',
  noSource: 'the client had ended its side, and no stream is piped to it any more',
  returned: 'the client had ended its side, and the handler did not end its own',
} as const
