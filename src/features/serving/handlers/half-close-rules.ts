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
const portCheckTimeoutMs = 2 * silentLeakTimeoutMs
const never = Number.POSITIVE_INFINITY

/** What each rule logs when it closes a socket. */
export const situations = {
  silent: 'the client has said nothing and has ended its side: it sent FIN without any data',
  quietSource: 'the client has sent FIN without any data, and the stream piped to it is quiet',
  noSource: 'the client had ended its side, and no stream is piped to it any more',
  returned: 'the client had ended its side, and the handler did not end its own',
} as const

/** The words of the table. */
const facts = {
  running: (socket) => !socket.hasHandlerSettled && !socket.isEndPostponed,
  postponed: (socket) => socket.isEndPostponed,
  received: (socket) => socket.hasReceived,
  written: (socket) => socket.hasWritten,
  read: (socket) => socket.isRead,
  readToEnd: (socket) => socket.isReadToEnd,
  piped: (socket) => socket.source !== 'none',
  open: (socket) => socket.source === 'open',
  timeout: (socket) => socket.hasConnectionTimeout,
} satisfies Record<string, (socket: HalfClosedSocket) => boolean>

type Fact = keyof typeof facts
type Condition = Fact | `!${Fact}`
type Row = readonly [
  conditions: readonly Condition[],
  situation: keyof typeof situations | undefined,
  releaseAfterMs: number,
  closeAfterMs: number,
]

/** The first row whose conditions all hold applies. */
// biome-ignore format: a table
const rows: readonly Row[] = [
  [['running', 'read', '!received', '!written'], 'silent',      never,         silentLeakTimeoutMs],
  [['running'],                                  undefined,     never,         never],
  // A source may take any time, but port checks must not take all slots or pile up.
  [['open', '!received', '!read', 'postponed'],  'quietSource', quietAfterMs,  portCheckTimeoutMs],
  [['open', '!received', '!read', 'written'],    'quietSource', quietAfterMs,  portCheckTimeoutMs],
  [['open', '!received', '!read'],               'quietSource', never,         portCheckTimeoutMs],
  [['open', 'postponed'],                        'quietSource', quietAfterMs,  never],
  [['open', '!read', 'written'],                 'quietSource', quietAfterMs,  never],
  [['open', 'received'],                         'quietSource', never,         never],
  [['open'],                                     'quietSource', leakTimeoutMs, never],
  [['postponed'],                                'noSource',    never,         quietAfterMs],
  // A handler that has written and does not read has probably served a client that has left.
  [['!read', 'written', 'received'],             'returned',    quietAfterMs,  leakTimeoutMs],
  [['!read', 'written'],                         'returned',    quietAfterMs,  silentLeakTimeoutMs],
  [['!read', 'received'],                        'returned',    never,         leakTimeoutMs],
  [['!read'],                                    'returned',    never,         silentLeakTimeoutMs],
  // Node.js would have ended the socket at the FIN, but for a pipe. The user's limit covers it too.
  [['piped', 'readToEnd', '!timeout'],           'noSource',    never,         leakTimeoutMs],
]

/** Returns undefined if the handler keeps its socket and its slot for as long as it likes. */
export function findHalfCloseRule(socket: HalfClosedSocket): HalfCloseRule | undefined {
  const row = rows.find(([conditions]) => conditions.every((each) => meetsCondition(socket, each)))
  if (row === undefined) return undefined
  const [, situation, releaseAfterMs, closeAfterMs] = row
  if (situation === undefined) return undefined
  // A connection that releases its slot would escape `connectionTimeout`.
  const keepsSlot = socket.hasConnectionTimeout && socket.source === 'open'
  return {
    situation: situations[situation],
    releaseAfterMs: keepsSlot ? never : releaseAfterMs,
    closeAfterMs,
  }
}

function meetsCondition(socket: HalfClosedSocket, condition: Condition): boolean {
  return condition.startsWith('!')
    ? !facts[condition.slice(1) as Fact](socket)
    : facts[condition as Fact](socket)
}
