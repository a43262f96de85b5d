/** Formats and parses statuses: the lines from a kid to the parent. */

import { check, end, fit, number, quoteLine, text } from './fields.js'
import { MAX_COUNT, MAX_LINE, MAX_SEQ } from './limits.js'

/**
 * A kid's optional capabilities: standing orders (`next`), listing its clients in a report
 * (`clients`), answering pings (`pings`), and serving more connections than it has slots (`more`).
 */
export type Abilities = { readonly [Word in (typeof abilityWords)[number]]?: boolean }

/**
 * Whether a kid's clients are giving up in a standing queue. `grow`: they are, and there is CPU for
 * more kids.
 */
export type OverloadLevel = (typeof overloadLevels)[number]

/** A status from a kid to the parent. */
export type Status =
  | ({ type: 'idle'; slots: number } & Abilities)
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

/**
 * The `leaving` reason of a program that has closed its last server or disconnected from the
 * cluster.
 */
export const STOPPED_LISTENING = 'recycle: the program has stopped listening'

const ERRNO = /^E[A-Z0-9]{1,15}$/
/** The words that may follow the slots in `idle`, in this order. */
const abilityWords = ['next', 'clients', 'pings', 'more'] as const
const overloadLevels = ['off', 'on', 'grow'] as const

function refuse(line: string, expected: string): string {
  return `${quoteLine(line)} is not ${expected}`
}

/**
 * Parses a status line, without its newline. For an invalid line, returns an error message for the
 * log. The parser is strict because kids are not trusted: each status has exactly one valid form.
 */
export function parseStatus(line: string): Status | string {
  if (line.length >= MAX_LINE) return refuse(line, `a line of at most ${MAX_LINE} bytes`)
  // The most frequent lines come first.
  if (line.startsWith('done ')) return parseChange(line, 'done', 0, 1)
  if (line.startsWith('accepted ')) return parseChange(line, 'accepted', 0, 0)
  if (line.startsWith('park ')) return parseChange(line, 'park', 1, 1)
  if (line.startsWith('resume ')) return parseChange(line, 'resume', 1, 1)
  if (line.startsWith('waiting ')) return parseCount(line, 'waiting', 0)
  if (line.startsWith('cut ')) return parseChange(line, 'cut', 0, 1)
  if (line.startsWith('skip ')) return parseChange(line, 'skip', 0, 1)
  if (line.startsWith('label ')) return parseText(line, 'label')
  if (line.startsWith('idle ')) {
    const slots = number(line, 5, MAX_COUNT)
    const words = line.slice(end).split(' ')
    const able = abilityWords.filter((word) => words.includes(word))
    if (slots < 1 || line !== ['idle', slots, ...able].join(' ')) {
      return refuse(line, '"idle SLOTS" with SLOTS at least 1')
    }
    return { type: 'idle', slots, ...Object.fromEntries(able.map((word) => [word, true])) }
  }
  if (line.startsWith('failed ')) {
    const seq = number(line, 7, MAX_SEQ)
    const count = seq >= 0 ? number(line, end + 1, MAX_COUNT) : -1
    const code = count >= 0 ? line.slice(end + 1) : ''
    if (!ERRNO.test(code)) return refuse(line, '"failed SEQ N ERRNO"')
    return { type: 'failed', seq, count, code }
  }
  if (line.startsWith('leaving ')) {
    const reason = text(line, 8)
    if (reason === undefined) return refuse(line, '"leaving REASON" in printable ASCII')
    return { type: 'leaving', reason }
  }
  if (line.startsWith('detach ')) return parseChange(line, 'detach', 0, 1)
  if (line.startsWith('ended ')) return parseCount(line, 'ended', 1)
  if (line.startsWith('detached ')) {
    const id = number(line, 9, MAX_SEQ)
    const status = id >= 0 ? text(line, end + 1) : undefined
    if (status === undefined) return refuse(line, '"detached ID TEXT" in printable ASCII')
    return { type: 'detached', id, text: status }
  }
  if (line.startsWith('client ')) return parseText(line, 'client')
  if (line.startsWith('reported ')) return parseCount(line, 'reported', 0)
  if (line.startsWith('queued ')) return parseCount(line, 'queued', 0)
  if (line.startsWith('abandoned ')) return parseCount(line, 'abandoned', 1)
  if (line.startsWith('overload ')) {
    const level = overloadLevels.find((word) => word === line.slice(9))
    return level ? { type: 'overload', level } : refuse(line, '"overload" with off, on or grow')
  }
  if (line.startsWith('queues ')) {
    const listener = number(line, 7, MAX_COUNT)
    if (listener >= 0 && end === line.length) return { type: 'queues', listener }
    return refuse(line, '"queues LISTENER"')
  }
  if (line === 'pong') return { type: 'pong' }
  if (line === 'shutdown graceful') return { type: 'shutdown', graceful: true }
  if (line === 'shutdown now') return { type: 'shutdown', graceful: false }
  return refuse(line, 'a valid protocol line')
}

/** The statuses of the form `WORD SEQ N`, which change the state of an order's connections. */
type Change = 'accepted' | 'done' | 'cut' | 'skip' | 'park' | 'resume' | 'detach'

/**
 * Parses `WORD SEQ N`. Order 0 stands for parked connections, and is valid only in some of these
 * lines.
 */
function parseChange(line: string, type: Change, leastSeq: 0 | 1, least: 0 | 1): Status | string {
  const seq = number(line, type.length + 1, MAX_SEQ)
  const count = seq >= leastSeq ? number(line, end + 1, MAX_COUNT) : -1
  if (count >= least && end === line.length) return { type, seq, count }
  const bounded = leastSeq === 1 ? 'SEQ and N' : 'N'
  return refuse(line, `"${type} SEQ N"${least === 1 ? ` with ${bounded} at least 1` : ''}`)
}

/** Parses `WORD N`. */
function parseCount(
  line: string,
  type: 'waiting' | 'ended' | 'reported' | 'queued' | 'abandoned',
  least: 0 | 1,
): Status | string {
  const count = number(line, type.length + 1, MAX_COUNT)
  if (count >= least && end === line.length) return { type, count }
  return refuse(line, `"${type} N"${least === 1 ? ' with N at least 1' : ''}`)
}

/** Parses `WORD SEQ TEXT`. */
function parseText(line: string, type: 'label' | 'client'): Status | string {
  const seq = number(line, type.length + 1, MAX_SEQ)
  const said = seq >= 0 ? text(line, end + 1) : undefined
  if (said === undefined) return refuse(line, `"${type} SEQ TEXT" in printable ASCII`)
  return { type, seq, text: said }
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
 * - `primary`: the program in preforkd's own kid has forked workers, and serves no clients itself.
 * - `abandoned`, `overload`, `queues`, `queued`: see core/listeners/newest-first.ts.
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
      const least = status.type === 'accepted' ? 0 : 1
      return `${status.type} ${check(status.seq, 0, MAX_SEQ)} ${check(status.count, least, MAX_COUNT)}\n`
    }
    case 'failed': {
      const code = ERRNO.test(status.code) ? status.code : 'EUNKNOWN'
      return `failed ${check(status.seq, 0, MAX_SEQ)} ${check(status.count, 0, MAX_COUNT)} ${code}\n`
    }
    case 'waiting':
    case 'reported':
    case 'queued':
      return `${status.type} ${check(status.count, 0, MAX_COUNT)}\n`
    case 'ended':
    case 'abandoned':
      return `${status.type} ${check(status.count, 1, MAX_COUNT)}\n`
    case 'overload':
      return `overload ${status.level}\n`
    case 'queues':
      return `queues ${check(status.listener, 0, MAX_COUNT)}\n`
    case 'idle': {
      const able = abilityWords.filter((word) => status[word] === true)
      return `${['idle', check(status.slots, 1, MAX_COUNT), ...able].join(' ')}\n`
    }
    case 'leaving':
      return formatText('leaving', status.reason)
    case 'pong':
      return `${status.type}\n`
    case 'shutdown':
      return `shutdown ${status.graceful ? 'graceful' : 'now'}\n`
    case 'label':
    case 'client':
      return formatText(`${status.type} ${check(status.seq, 0, MAX_SEQ)}`, status.text)
    case 'detached':
      return formatText(`detached ${check(status.id, 0, MAX_SEQ)}`, status.text)
    default:
      return status satisfies never
  }
}

/** Appends free text, truncated to the space that is left in the line. */
function formatText(head: string, free: string): string {
  return `${head} ${fit(free, MAX_LINE - head.length - 2)}\n`
}
