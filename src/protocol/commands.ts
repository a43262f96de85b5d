/** The lines from the parent to a kid: orders and notices. The parent writes them, the kid parses them. */

import { check, end, number } from './fields.js'
import { MAX_COUNT, MAX_SEQ } from './limits.js'

/**
 * An order to accept up to `count` connections. `next`: for the next free slots of a kid that has
 * said so in `idle`. `queue`: without slots, for a kid that has said `queues`; they begin parked.
 */
export interface OrderCommand {
  type: 'accept' | 'next' | 'queue'
  seq: number
  listener: number
  count: number
}

/**
 * Commands of one word:
 *
 * - `leave`: close the listeners, finish and exit.
 * - `pressure`: connections wait, and no kid has a free slot.
 * - `ping`: say `pong`, to show that the event loop turns.
 * - `report`: say who the clients are, and what the detached connections do.
 * - `room`: other kids have had free slots for a while, while requests waited in this kid.
 * - `unpark`: end parked connections at once, without drainGrace.
 * - `interrupt`: somebody has typed Control-C. Only for our own kids. A kid has a session of its own, so it passes that on to
 *   the programs that its handler has started, when it ends.
 * - `hurry`: the server stops, so a kid that leaves has `stopTimeout`, and not `leaveTimeout`. Only for our own kids.
 * - `rebalance`: the next few responses are to be the last of their connections, so that a canary
 *   gets its share of the requests. Only for our own kids.
 * - `closing`: the server will stop soon, so each response is to be the last of its connection. Only for our own kids.
 * - `lifo`, `fifo`: clients are giving up, so serve the newest request first; or that is over.
 */
const words = [
  ...(['leave', 'pressure', 'ping', 'report', 'room', 'unpark', 'interrupt'] as const),
  ...(['closing', 'hurry', 'rebalance', 'lifo', 'fifo'] as const),
] as const

/** What the parent tells a kid. */
export type Command = OrderCommand | { type: (typeof words)[number] }

/** Parses a line from the parent, without its newline. A kid ignores what is `unknown`: it may be of a later version. */
export function parseCommand(line: string): Command | { type: 'unknown' } {
  const type = orderTypeOf(line)
  if (type !== undefined) {
    const seq = number(line, type.length + 1, MAX_SEQ)
    const listener = seq >= 0 ? number(line, end + 1, MAX_COUNT) : -1
    const count = listener >= 0 ? number(line, end + 1, MAX_COUNT) : -1
    if (count >= 1 && end === line.length) return { type, seq, listener, count }
  }
  return { type: words.find((word) => word === line) ?? 'unknown' }
}

function orderTypeOf(line: string): OrderCommand['type'] | undefined {
  if (line.startsWith('accept ')) return 'accept'
  if (line.startsWith('next ')) return 'next'
  return line.startsWith('queue ') ? 'queue' : undefined
}

/** The line of a command. Throws InternalError for a number that no line may have. */
export function formatCommand(command: Command): string {
  if (!('seq' in command)) return `${command.type}\n`
  const { type, seq, listener, count } = command
  return `${type} ${check(seq, 0, MAX_SEQ)} ${check(listener, 0, MAX_COUNT)} ${check(count, 1, MAX_COUNT)}\n`
}
