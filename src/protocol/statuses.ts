/** Formats and parses statuses: the lines from a kid to the parent. */

import {
  checkRange,
  lastFieldEndOffset,
  quoteLine,
  readNumber,
  readText,
  truncateToFit,
} from './fields.js'
import { MAX_CONNECTION_COUNT, MAX_LINE_BYTES, MAX_SEQ } from './limits.js'

/**
 * A kid's optional capabilities: standing orders (`next`), listing its clients in a report
 * (`clients`), answering pings (`pings`), and serving more connections than it has slots (`more`).
 */
type KidCapabilities = { readonly [Word in (typeof capabilityWords)[number]]?: boolean }

/**
 * Whether a kid's clients are giving up in a standing queue. `grow`: they are, and there is CPU for
 * more kids. `writes`: overloaded by requests that may not be reordered.
 */
export type OverloadLevel = (typeof overloadLevels)[number]

/** A status from a kid to the parent. */
export type Status =
  | ({ type: 'idle'; slots: number } & KidCapabilities)
  | { type: 'accepted'; seq: number; count: number }
  | { type: 'failed'; seq: number; count: number; code: string }
  | { type: 'done'; seq: number; count: number }
  | { type: 'cut'; seq: number; count: number }
  | { type: 'skip'; seq: number; count: number }
  | { type: 'park'; seq: number; count: number }
  | { type: 'resume'; seq: number; count: number }
  | { type: 'waiting'; count: number }
  | { type: 'leaving'; reason: string }
  | { type: 'shutdown'; graceful: boolean }
  | { type: 'label'; seq: number; text: string }
  | { type: 'detach'; seq: number; count: number }
  | { type: 'ended'; count: number }
  | { type: 'detached'; id: number; text: string }
  | { type: 'client'; seq: number; text: string }
  | { type: 'reported'; count: number }
  | { type: 'pong' }
  | { type: 'abandoned'; count: number }
  | { type: 'overload'; level: OverloadLevel }
  | { type: 'queues'; listener: number }
  | { type: 'queued'; count: number }
  | { type: 'adopted'; count: number }
  | { type: 'sessions'; isInUse: boolean }
  | { type: 'failure' }
  | { type: 'awaits'; text: string }
  | { type: 'predrained' }
  | { type: 'cleanup' }

/** The text of `awaits` for an HTTP request, which the parent can name from the scoreboard. */
export const AWAITS_REQUEST = 'a request'

/** The same for a connection whose protocol the kid does not know, and which may never end. */
export const AWAITS_TCP_CLIENT = 'a TCP client'

/**
 * The `leaving` reason of an app that has closed its last server or disconnected from the
 * cluster.
 */
export const STOPPED_LISTENING = 'recycle: the app has stopped listening'

/** The `leaving` reason of a surplus kid, and so the answer to `retire`. */
export const RETIRING = 'retire'

const ERRNO_PATTERN = /^E[A-Z0-9]{1,15}$/
/** The words that may follow the slots in `idle`, in this order. */
const capabilityWords = ['next', 'clients', 'pings', 'more'] as const
const overloadLevels = ['off', 'on', 'grow', 'writes'] as const

function syntaxError(line: string, expected: string): string {
  return `${quoteLine(line)} is not ${expected}`
}

/**
 * Parses a status line, without its newline. For an invalid line, returns an error message for the
 * log. The parser is strict because kids are not trusted: each status has exactly one valid form.
 */
export function parseStatus(line: string): Status | string {
  if (line.length >= MAX_LINE_BYTES)
    return syntaxError(line, `a line of at most ${MAX_LINE_BYTES} bytes`)
  // The most frequent lines come first.
  if (line.startsWith('done ')) return parseConnectionChange(line, 'done', 0, 1)
  if (line.startsWith('accepted ')) return parseConnectionChange(line, 'accepted', 0, 0)
  if (line.startsWith('park ')) return parseConnectionChange(line, 'park', 1, 1)
  if (line.startsWith('resume ')) return parseConnectionChange(line, 'resume', 1, 1)
  if (line.startsWith('waiting ')) return parseCountStatus(line, 'waiting', 0)
  if (line.startsWith('cut ')) return parseConnectionChange(line, 'cut', 0, 1)
  if (line.startsWith('skip ')) return parseConnectionChange(line, 'skip', 0, 1)
  if (line.startsWith('label ')) return parseTextStatus(line, 'label')
  if (line.startsWith('idle ')) {
    const slots = readNumber(line, 5, MAX_CONNECTION_COUNT)
    const words = line.slice(lastFieldEndOffset).split(' ')
    const capabilities = capabilityWords.filter((word) => words.includes(word))
    if (slots < 1 || line !== ['idle', slots, ...capabilities].join(' ')) {
      return syntaxError(line, '"idle SLOTS" with SLOTS at least 1')
    }
    return { type: 'idle', slots, ...Object.fromEntries(capabilities.map((word) => [word, true])) }
  }
  if (line.startsWith('failed ')) {
    const seq = readNumber(line, 7, MAX_SEQ)
    const count = seq >= 0 ? readNumber(line, lastFieldEndOffset + 1, MAX_CONNECTION_COUNT) : -1
    const code = count >= 0 ? line.slice(lastFieldEndOffset + 1) : ''
    if (!ERRNO_PATTERN.test(code)) return syntaxError(line, '"failed SEQ N ERRNO"')
    return { type: 'failed', seq, count, code }
  }
  if (line.startsWith('leaving ')) {
    const reason = readText(line, 8)
    if (reason === undefined) return syntaxError(line, '"leaving REASON" in printable ASCII')
    return { type: 'leaving', reason }
  }
  if (line.startsWith('detach ')) return parseConnectionChange(line, 'detach', 0, 1)
  if (line.startsWith('ended ')) return parseCountStatus(line, 'ended', 1)
  if (line.startsWith('detached ')) {
    const id = readNumber(line, 9, MAX_SEQ)
    const status = id >= 0 ? readText(line, lastFieldEndOffset + 1) : undefined
    if (status === undefined) return syntaxError(line, '"detached ID TEXT" in printable ASCII')
    return { type: 'detached', id, text: status }
  }
  if (line.startsWith('client ')) return parseTextStatus(line, 'client')
  if (line.startsWith('reported ')) return parseCountStatus(line, 'reported', 0)
  if (line.startsWith('queued ')) return parseCountStatus(line, 'queued', 0)
  if (line.startsWith('abandoned ')) return parseCountStatus(line, 'abandoned', 1)
  if (line.startsWith('overload ')) {
    const level = overloadLevels.find((word) => word === line.slice(9))
    return level
      ? { type: 'overload', level }
      : syntaxError(line, '"overload" with off, on, grow or writes')
  }
  if (line.startsWith('queues ')) {
    const listener = readNumber(line, 7, MAX_CONNECTION_COUNT)
    if (listener >= 0 && lastFieldEndOffset === line.length) return { type: 'queues', listener }
    return syntaxError(line, '"queues LISTENER"')
  }
  if (line.startsWith('adopted ')) return parseCountStatus(line, 'adopted', 1)
  if (line === 'sessions on') return { type: 'sessions', isInUse: true }
  if (line === 'sessions off') return { type: 'sessions', isInUse: false }
  if (line.startsWith('awaits ')) {
    const text = readText(line, 'awaits '.length)
    return text ? { type: 'awaits', text } : syntaxError(line, '"awaits TEXT" in printable ASCII')
  }
  if (line === 'pong' || line === 'failure' || line === 'predrained' || line === 'cleanup')
    return { type: line }
  if (line === 'shutdown graceful') return { type: 'shutdown', graceful: true }
  if (line === 'shutdown now') return { type: 'shutdown', graceful: false }
  return syntaxError(line, 'a valid protocol line')
}

/** The statuses of the form `WORD SEQ N`, which change the state of an order's connections. */
type ConnectionChange = 'accepted' | 'done' | 'cut' | 'skip' | 'park' | 'resume' | 'detach'

/**
 * Parses `WORD SEQ N`. Order 0 stands for parked connections, and is valid only in some of these
 * lines.
 */
function parseConnectionChange(
  line: string,
  type: ConnectionChange,
  minSeq: 0 | 1,
  minCount: 0 | 1,
): Status | string {
  const seq = readNumber(line, type.length + 1, MAX_SEQ)
  const count = seq >= minSeq ? readNumber(line, lastFieldEndOffset + 1, MAX_CONNECTION_COUNT) : -1
  if (count >= minCount && lastFieldEndOffset === line.length) return { type, seq, count }
  const boundedFields = minSeq === 1 ? 'SEQ and N' : 'N'
  return syntaxError(
    line,
    `"${type} SEQ N"${minCount === 1 ? ` with ${boundedFields} at least 1` : ''}`,
  )
}

/** Parses `WORD N`. */
function parseCountStatus(
  line: string,
  type: 'waiting' | 'ended' | 'reported' | 'queued' | 'abandoned' | 'adopted',
  minCount: 0 | 1,
): Status | string {
  const count = readNumber(line, type.length + 1, MAX_CONNECTION_COUNT)
  if (count >= minCount && lastFieldEndOffset === line.length) return { type, count }
  return syntaxError(line, `"${type} N"${minCount === 1 ? ' with N at least 1' : ''}`)
}

/** Parses `WORD SEQ TEXT`. */
function parseTextStatus(line: string, type: 'label' | 'client'): Status | string {
  const seq = readNumber(line, type.length + 1, MAX_SEQ)
  const freeText = seq >= 0 ? readText(line, lastFieldEndOffset + 1) : undefined
  if (freeText === undefined) return syntaxError(line, `"${type} SEQ TEXT" in printable ASCII`)
  return { type, seq, text: freeText }
}

/**
 * Formats a status as a line, truncating free text to fit. Throws InternalError for a number that
 * is out of range.
 *
 * - `idle`: the kid is up, and serves up to `slots` connections at once.
 * - `accepted`: the answer to an order. `failed`: the same if accept() failed after `count`
 *   connections.
 * - `done`, `cut`, `skip`: connections completed, were closed by a limit, or were abandoned by
 *   their clients before being served. With order 0, they were parked.
 * - `park`, `resume`: connections wait for their next request without a slot, or take a slot again.
 * - `detach`: connections stay open without a slot, until `ended`.
 * - `abandoned`, `overload`, `queues`, `queued`: see core/listeners/newest-first.ts.
 * - `adopted`: the kid has accepted connections from other kids, without an order. They are parked.
 * - `sessions`: whether clients have used the kid's sessions recently, so that it must not retire.
 * - `awaits`, `predrained`: what holds up the command `predrain`, and that nothing does any more.
 * - `cleanup`: a kid that is still starting has shutdown code. It may precede `idle`.
 * - `failure`: a request or a handler has failed: see core/orders/failing-kids.ts.
 */
export function formatStatus(status: Status): string {
  switch (status.type) {
    case 'accepted':
    case 'done':
    case 'cut':
    case 'skip':
    case 'park':
    case 'resume':
    case 'detach': {
      const minCount = status.type === 'accepted' ? 0 : 1
      return `${status.type} ${checkRange(status.seq, 0, MAX_SEQ)} ${checkRange(status.count, minCount, MAX_CONNECTION_COUNT)}\n`
    }
    case 'failed': {
      const code = ERRNO_PATTERN.test(status.code) ? status.code : 'EUNKNOWN'
      return `failed ${checkRange(status.seq, 0, MAX_SEQ)} ${checkRange(status.count, 0, MAX_CONNECTION_COUNT)} ${code}\n`
    }
    case 'waiting':
    case 'reported':
    case 'queued':
      return `${status.type} ${checkRange(status.count, 0, MAX_CONNECTION_COUNT)}\n`
    case 'ended':
    case 'abandoned':
    case 'adopted':
      return `${status.type} ${checkRange(status.count, 1, MAX_CONNECTION_COUNT)}\n`
    case 'overload':
      return `overload ${status.level}\n`
    case 'sessions':
      return `sessions ${status.isInUse ? 'on' : 'off'}\n`
    case 'queues':
      return `queues ${checkRange(status.listener, 0, MAX_CONNECTION_COUNT)}\n`
    case 'idle': {
      const capabilities = capabilityWords.filter((word) => status[word] === true)
      return `${['idle', checkRange(status.slots, 1, MAX_CONNECTION_COUNT), ...capabilities].join(' ')}\n`
    }
    case 'leaving':
      return formatText('leaving', status.reason)
    case 'awaits':
      return formatText(status.type, status.text)
    case 'pong':
    case 'failure':
    case 'predrained':
    case 'cleanup':
      return `${status.type}\n`
    case 'shutdown':
      return `shutdown ${status.graceful ? 'graceful' : 'now'}\n`
    case 'label':
    case 'client':
      return formatText(`${status.type} ${checkRange(status.seq, 0, MAX_SEQ)}`, status.text)
    case 'detached':
      return formatText(`detached ${checkRange(status.id, 0, MAX_SEQ)}`, status.text)
    default:
      return status satisfies never
  }
}

/** Appends free text, truncated to the space that is left in the line. */
function formatText(head: string, freeText: string): string {
  return `${head} ${truncateToFit(freeText, MAX_LINE_BYTES - head.length - 2)}\n`
}
