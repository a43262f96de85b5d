/** Formats and parses commands: the lines from the parent to a kid. */

import { checkRange, lastFieldEndOffset, readNumber } from './fields.js'
import { maxJournalCount } from './journal.js'
import { MAX_CONNECTION_COUNT, MAX_SEQ } from './limits.js'

/**
 * An order to accept up to `count` connections. `next` is a standing order, for a kid that listed
 * `next` in `idle`. `queue` needs no slots and is for a kid that sent `queues`; its connections
 * start out parked.
 */
export interface OrderCommand {
  type: 'accept' | 'next' | 'queue'
  seq: number
  listener: number
  count: number
}

/** What the parent knows about a kid's drain, before or during it. A flag never turns off. */
export interface DrainTerms {
  /** The server is stopping, so the kid has `stopTimeout` instead of `leaveTimeout`. */
  readonly isStopping: boolean
  /**
   * SIGINT has begun the stop, so the drain calls the app's listeners for that signal. A kid has its
   * own session, so on exit it forwards the signal to its child processes.
   */
  readonly isInterrupted: boolean
  /** New clients will wait for this kid's exit, so it drains as with `reloadStep: 0`. */
  readonly isExitAwaited: boolean
  /** Too many recycled kids wait for their work, so this one gets the limits of a stop. */
  readonly isExpedited: boolean
  /**
   * When the parent kills the kid, and the option behind that, which sets the margins of the drain.
   * If it is absent, the kid keeps the deadline that it has.
   */
  readonly deadline?: { readonly at: number; readonly timeoutMs: number }
}

/** In the order of their digits in a line. */
export const drainFlags = ['isStopping', 'isInterrupted', 'isExitAwaited', 'isExpedited'] as const

/**
 * Only for preforkd's own kids: `terms FLAGS` or `terms FLAGS AT TIMEOUT`, which starts no drain. AT
 * is in milliseconds of the system's monotonic clock.
 */
export interface TermsCommand extends DrainTerms {
  type: 'terms'
}

/** Only for a kid with a journal: the parent has read all records before number `count`. */
interface ReadCommand {
  type: 'read'
  count: number
}

/**
 * Only for the one copy of an app: keep serving until the present connections and work have ended,
 * and then send `predrained`. `leave` follows within `timeoutMs` in any case.
 */
export interface PredrainCommand {
  type: 'predrain'
  timeoutMs: number
}

/**
 * The one-word commands:
 *
 * - `leave`: close the listeners, finish the open connections and exit.
 * - `pressure`: connections are waiting, and no kid has a free slot.
 * - `ping`: answer `pong`, to show that the event loop is turning.
 * - `report`: list the clients and the detached connections.
 * - `room`: other kids have had free slots for a while, although requests waited in this kid.
 * - `unpark`: close parked connections now, without drainGrace.
 * - `retire`: answer `leaving retire` and drain, unless that would cut a client or pending work.
 * - `lifo`, `fifo`: start or stop serving the newest request first, because clients are giving up.
 *
 * Only for preforkd's own kids:
 *
 * - `proceed`: no old kid serves any more, so do not wait for the app to open the old kids' ports.
 * - `rebalance`: close the connection after each of the next few responses, so that a canary gets
 *   its share of the requests, or a surplus kid runs empty.
 * - `trim`: close all idle connections but the last few, because a canary gets no request at all.
 * - `closing`: the server will stop soon, so close each connection after its response.
 * - `finish`: the kid is about to be recycled, so close each connection after its response. From now
 *   on, only a job is a reason to decline `retire`.
 * - `expire`: the kid has reached `maxAge`, so stop accepting and abort `kid.signal`, but do not
 *   drain yet.
 * - `sample`, `profile`, `unsample`: start or restart the sampling heap profiler, report what it has
 *   found in `heap` statuses, and stop it.
 */
const oneWordCommands = [
  ...(['leave', 'pressure', 'ping', 'report', 'room', 'unpark'] as const),
  ...(['closing', 'rebalance', 'trim', 'retire', 'lifo', 'fifo'] as const),
  ...(['finish', 'expire', 'proceed', 'sample', 'profile', 'unsample'] as const),
] as const

export type HeapCommand = 'sample' | 'profile' | 'unsample'

/** A command from the parent to a kid. */
export type Command =
  | OrderCommand
  | TermsCommand
  | PredrainCommand
  | ReadCommand
  | { type: (typeof oneWordCommands)[number] }

/**
 * Parses a command line, without its newline. A kid ignores an `unknown` one, which may be from a
 * later version.
 */
export function parseCommand(line: string): Command | { type: 'unknown' } {
  const type = orderTypeOf(line)
  if (type !== undefined) {
    const seq = readNumber(line, type.length + 1, MAX_SEQ)
    const listener = seq >= 0 ? readNumber(line, lastFieldEndOffset + 1, MAX_CONNECTION_COUNT) : -1
    const count =
      listener >= 0 ? readNumber(line, lastFieldEndOffset + 1, MAX_CONNECTION_COUNT) : -1
    if (count >= 1 && lastFieldEndOffset === line.length) return { type, seq, listener, count }
  }
  if (line.startsWith('terms ')) return parseTerms(line) ?? { type: 'unknown' }
  if (line.startsWith('predrain ')) {
    const timeoutMs = readNumber(line, 'predrain '.length, MAX_SEQ)
    if (timeoutMs >= 0 && lastFieldEndOffset === line.length) return { type: 'predrain', timeoutMs }
  }
  if (line.startsWith('read ')) {
    const count = readNumber(line, 'read '.length, maxJournalCount)
    if (count >= 0 && lastFieldEndOffset === line.length) return { type: 'read', count }
  }
  return { type: oneWordCommands.find((word) => word === line) ?? 'unknown' }
}

function parseTerms(line: string): TermsCommand | undefined {
  const digits = /^terms ([01]{4})( |$)/.exec(line)?.[1]
  if (digits === undefined) return undefined
  const flags = Object.fromEntries(drainFlags.map((flag, index) => [flag, digits[index] === '1']))
  const terms = { type: 'terms', ...flags } as TermsCommand
  const flagsEndOffset = 'terms '.length + digits.length
  if (flagsEndOffset === line.length) return terms
  const at = readNumber(line, flagsEndOffset + 1, MAX_SEQ)
  const timeoutMs = at >= 0 ? readNumber(line, lastFieldEndOffset + 1, MAX_SEQ) : -1
  const isValid = timeoutMs >= 0 && lastFieldEndOffset === line.length
  return isValid ? { ...terms, deadline: { at, timeoutMs } } : undefined
}

function formatTerms({ deadline, ...flags }: DrainTerms): string {
  const digits = drainFlags.map((flag) => Number(flags[flag])).join('')
  if (deadline === undefined) return `terms ${digits}\n`
  return `terms ${digits} ${checkRange(deadline.at, 0, MAX_SEQ)} ${checkRange(deadline.timeoutMs, 0, MAX_SEQ)}\n`
}

function orderTypeOf(line: string): OrderCommand['type'] | undefined {
  if (line.startsWith('accept ')) return 'accept'
  if (line.startsWith('next ')) return 'next'
  return line.startsWith('queue ') ? 'queue' : undefined
}

/** Formats a command as a line. Throws InternalError for a number that is out of range. */
export function formatCommand(command: Command): string {
  if (command.type === 'terms') return formatTerms(command)
  if (command.type === 'predrain') return `predrain ${checkRange(command.timeoutMs, 0, MAX_SEQ)}\n`
  if (command.type === 'read') return `read ${checkRange(command.count, 0, maxJournalCount)}\n`
  if (!('seq' in command)) return `${command.type}\n`
  const { type, seq, listener, count } = command
  return `${type} ${checkRange(seq, 0, MAX_SEQ)} ${checkRange(listener, 0, MAX_CONNECTION_COUNT)} ${checkRange(count, 1, MAX_CONNECTION_COUNT)}\n`
}
