/**
 * Records what a test sent, and the outcome of each request. Each has exactly one outcome, and each
 * loss needs a reason.
 *
 *     const ledger = new Ledger<{ kid: number }>()
 *     const entry = ledger.send({ kid: 1 })
 *     entry.end('answered') // or 'left', or 'lost' with a description
 *     ledger.explain('its kid was killed', ({ data }) => data.kid === 1)
 *     ledger.sums // { sent: 1, answered: 1, left: 0, explained: {}, unexplained: {}, open: 0 }
 */

import { now } from './http.js'

/** `answered`: correctly; `left`: the client disconnected on its own; `lost`: anything else. */
export type EntryOutcome = 'answered' | 'left' | 'lost'

/** One request. `data` is whatever the test knows about it. */
export class Entry<Data> {
  readonly data: Data
  /** Times come from `now()`. */
  readonly sentAt: number
  endedAt: number | undefined
  outcome: EntryOutcome | undefined
  /** A short description of the loss, by which losses are grouped. */
  how = ''
  /** Why it was lost, if that is known. */
  reason: string | undefined

  constructor(data: Data, sentAt: number) {
    this.data = data
    this.sentAt = sentAt
  }

  /** @throws Error if the entry has already ended */
  end(outcome: EntryOutcome, how = '', endedAt = now()): void {
    if (this.outcome !== undefined) throw new Error(`it was ${this.outcome}, and now ${outcome}`)
    Object.assign(this, { outcome, how, endedAt })
  }

  /** The duration in milliseconds; undefined while the entry is open. */
  get took(): number | undefined {
    return this.endedAt === undefined ? undefined : this.endedAt - this.sentAt
  }
}

export interface LedgerTotals {
  readonly sent: number
  readonly answered: number
  readonly left: number
  /** Losses by reason. */
  readonly explained: Readonly<Record<string, number>>
  /** Unexplained losses, by description. */
  readonly unexplained: Readonly<Record<string, number>>
  /** Entries that have not ended yet. */
  readonly open: number
}

export class Ledger<Data> {
  entries: Entry<Data>[] = []
  #forgottenCount = 0

  send(data: Data, sentAt = now()): Entry<Data> {
    const entry = new Entry(data, sentAt)
    this.entries.push(entry)
    return entry
  }

  /** How many were sent so far. */
  get sent(): number {
    return this.entries.length + this.#forgottenCount
  }

  /** Drops the answered entries and keeps only their count, because a long run has millions. */
  forgetAnswered(): void {
    const { sent } = this
    this.entries = this.entries.filter(({ outcome }) => outcome !== 'answered')
    this.#forgottenCount = sent - this.entries.length
  }

  /** The losses that have no reason yet. */
  get unexplained(): Entry<Data>[] {
    return this.entries.filter(({ outcome, reason }) => outcome === 'lost' && reason === undefined)
  }

  /**
   * Assigns a reason to up to `max` unexplained losses that match, for example as many as a counter
   * accounts for. Returns how many were assigned.
   */
  explain(reason: string, matches: (entry: Entry<Data>) => boolean, max = Infinity): number {
    const matchingEntries = this.unexplained.filter(matches).slice(0, max)
    for (const entry of matchingEntries) entry.reason = reason
    return matchingEntries.length
  }

  get sums(): LedgerTotals {
    const filterByOutcome = (end: EntryOutcome | undefined) =>
      this.entries.filter(({ outcome }) => outcome === end)
    const lostEntries = filterByOutcome('lost')
    return {
      sent: this.sent,
      answered: filterByOutcome('answered').length + this.#forgottenCount,
      left: filterByOutcome('left').length,
      explained: countOccurrences(lostEntries.flatMap(({ reason }) => reason ?? [])),
      unexplained: countOccurrences(this.unexplained.map(({ how }) => how)),
      open: filterByOutcome(undefined).length,
    }
  }

  /** The durations of the answered entries in milliseconds, in ascending order. */
  get waits(): number[] {
    const answeredEntries = this.entries.filter(({ outcome }) => outcome === 'answered')
    return answeredEntries.map(({ took = 0 }) => took).sort((a, b) => a - b)
  }
}

/** Counts how often each string occurs. */
export function countOccurrences(words: Iterable<string>): Record<string, number> {
  const counts: Record<string, number> = {}
  for (const word of words) counts[word] = (counts[word] ?? 0) + 1
  return counts
}

/** The IDs that occur more than once, such as requests that handlers started twice. */
export function findDuplicates<Id extends string | number>(ids: Iterable<Id>): Id[] {
  const seenIds = new Set<Id>()
  const duplicates = new Set<Id>()
  for (const id of ids) (seenIds.has(id) ? duplicates : seenIds).add(id)
  return [...duplicates]
}
