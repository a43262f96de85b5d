/**
 * Computes the status lines that bring the parent up to date: the difference between the reported
 * state and the actual one.
 */

import { PARKED_SEQ } from '../../../protocol/limits.js'
import type { Status } from '../../../protocol/statuses.js'
import type { Book, ConnectionRecord } from './records.js'

type Line = Extract<Status, { type: 'done' | 'cut' | 'skip' | 'park' | 'resume' }>

/** Lines that free slots are sent before those that take them. */
const order = ['done', 'cut', 'skip', 'park', 'resume'] as const

/** Marks a connection whose state may differ from what was last reported. */
export function touch(book: Book, connection: ConnectionRecord): void {
  if (connection.isChanged) return
  connection.isChanged = true
  book.changed.push(connection)
}

/** Whether there is anything to report. Discards changes that have cancelled out. */
export function hasNews(book: Book): boolean {
  if (book.ended.length > 0 || waitingNews(book) !== undefined || book.changed.some(isUntold))
    return true
  for (const connection of book.changed) connection.isChanged = false
  book.changed = []
  return false
}

/** Returns all unreported changes, and marks them as reported. */
export function news(book: Book): Status[] {
  const lines: Line[] = book.ended
  book.ended = []
  for (const connection of book.changed) {
    connection.isChanged = false
    if (!isUntold(connection)) continue
    const { seq } = connection
    if (connection.told === 'slot') lines.push({ type: 'park', seq, count: 1 })
    if (connection.works > 0) lines.push({ type: 'resume', seq, count: 1 })
    connection.told = connection.works > 0 ? 'slot' : 'parked'
    connection.isRenewed = false
  }
  book.changed = []
  for (const { type, seq } of lines) {
    if (type === 'resume') book.toldWorking++
    else if (seq !== PARKED_SEQ) book.toldWorking--
  }
  const all: Status[] = lines.length > 1 ? joined(lines) : lines
  const isAnyWaiting = book.waiting > 0 || book.toldWaiting > 0
  const count = isAnyWaiting ? waitingNews(book) : undefined
  if (count === undefined) return all
  book.toldWaiting = count
  return [...all, { type: 'waiting', count }]
}

/** Merges lines with the same type and order number into one. */
function joined(lines: readonly Line[]): Line[] {
  const all: Line[] = []
  for (const type of order) {
    const counts = new Map<number, number>()
    for (const line of lines) {
      if (line.type === type) counts.set(line.seq, (counts.get(line.seq) ?? 0) + line.count)
    }
    for (const [seq, count] of counts) all.push({ type, seq, count })
  }
  return all
}

/**
 * Whether the connection's state differs from the reported one, or it has started new work since.
 */
function isUntold({ told, works, isRenewed }: ConnectionRecord): boolean {
  if (told === undefined) return false
  return told === 'slot' ? works === 0 || isRenewed : works > 0
}

/**
 * The number of waiting requests, if it has changed from or to zero, doubled or halved; otherwise
 * undefined. The parent needs only a rough figure, and each line costs time.
 */
function waitingNews(book: Book): number | undefined {
  const { waiting: now, toldWaiting: told } = book
  const isNews = (told === 0) !== (now === 0) || now > told * 2 || now * 2 < told
  return isNews ? now : undefined
}
