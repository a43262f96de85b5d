/** When a TCP handler's half-closed socket loses its slot, and when it is closed. */

import { test } from 'tap'
import {
  findHalfCloseRule,
  type HalfClosedSocket,
} from '../../../../../src/features/serving/handlers/half-close-rules.js'

const never = Number.POSITIVE_INFINITY

/** Each word of a row turns one fact on, or names the state of the source. */
function parse(words: string): HalfClosedSocket {
  const has = (word: string) => words.split(' ').includes(word)
  return {
    hasHandlerSettled: has('returned'),
    hasReceived: has('received'),
    hasWritten: has('written'),
    isRead: has('reads') || has('paused'),
    isReadToEnd: has('reads'),
    source: (['open', 'failed', 'ended'] as const).find(has) ?? 'none',
    isEndPostponed: has('postponed'),
    hasConnectionTimeout: has('timeout'),
  }
}

// biome-ignore format: a table
const table: [facts: string, releaseAfterMs: number, closeAfterMs: number][] = [
  ['reads received',                               never,  never],
  ['reads',                                        never,  1_000],
  ['reads written',                                never,  never],
  ['returned received',                            never,  30_000],
  ['returned received written',                    200,    30_000],
  ['returned',                                     never,  1_000],
  ['returned received paused',                     never,  never],
  ['returned received reads open',                 never,  never],
  ['returned received reads written ended',        never,  30_000],
  ['returned received reads written failed',       never,  30_000],
  ['returned received reads ended timeout',        never,  never],
  ['returned received paused ended',               never,  never],
  ['returned received open',                       never,  never],
  ['returned received written open',               200,    never],
  ['returned reads open',                          30_000, never],
  ['returned open',                                never,  2_000],
  ['returned received reads postponed open',       200,    never],
  ['received reads postponed open',                200,    never],
  ['returned received postponed open timeout',     never,  never],
  ['returned received reads postponed ended',      never,  200],
  ['returned received reads postponed failed',     never,  200],
]

test('findHalfCloseRule: gives the times for the slot and for the socket', async (t) => {
  for (const [facts, ...expected] of table) {
    const { releaseAfterMs = never, closeAfterMs = never } = findHalfCloseRule(parse(facts)) ?? {}
    t.strictSame([releaseAfterMs, closeAfterMs], expected, facts)
  }
})

test('findHalfCloseRule: an open source is never cut for a client that sent input, and keeps its connectionTimeout', async (t) => {
  const words = ['returned', 'written', 'reads', 'paused', 'postponed', 'received', 'timeout']
  const violations = []
  for (let bits = 0; bits < 2 ** words.length; bits++) {
    const facts = ['open', ...words.filter((_, index) => (bits >> index) & 1)].join(' ')
    const socket = parse(facts)
    const { releaseAfterMs = never, closeAfterMs = never } = findHalfCloseRule(socket) ?? {}
    if (socket.hasReceived && closeAfterMs !== never) violations.push(`cut: ${facts}`)
    if (socket.hasConnectionTimeout && releaseAfterMs !== never) violations.push(`free: ${facts}`)
  }
  t.strictSame(violations, [])
})
