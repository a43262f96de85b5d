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
export type End = 'answered' | 'left' | 'lost'

/** One request. `data` is whatever the test knows about it. */
export class Entry<Told> {
  readonly told: Told
  /** Times come from `now()`. */
  readonly sentAt: number
  endedAt: number | undefined
  became: End | undefined
  /** A short description of the loss, by which losses are grouped. */
  how = ''
  /** Why it was lost, if that is known. */
  reason: string | undefined

  constructor(told: Told, sentAt: number) {
    this.told = told
    this.sentAt = sentAt
  }

  /** @throws Error if the entry has already ended */
  end(became: End, how = '', endedAt = now()): void {
    if (this.became !== undefined) throw new Error(`it was ${this.became}, and now ${became}`)
    Object.assign(this, { became, how, endedAt })
  }

  /** The duration in milliseconds; undefined while the entry is open. */
  get took(): number | undefined {
    return this.endedAt === undefined ? undefined : this.endedAt - this.sentAt
  }
}

export interface Sums {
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

export class Ledger<Told> {
  entries: Entry<Told>[] = []
  #forgotten = 0

  send(told: Told, sentAt = now()): Entry<Told> {
    const entry = new Entry(told, sentAt)
    this.entries.push(entry)
    return entry
  }

  /** How many were sent so far. */
  get sent(): number {
    return this.entries.length + this.#forgotten
  }

  /** Drops the answered entries and keeps only their count, because a long run has millions. */
  forgetAnswered(): void {
    const { sent } = this
    this.entries = this.entries.filter(({ became }) => became !== 'answered')
    this.#forgotten = sent - this.entries.length
  }

  /** The losses that have no reason yet. */
  get unexplained(): Entry<Told>[] {
    return this.entries.filter(({ became, reason }) => became === 'lost' && reason === undefined)
  }

  /**
   * Assigns a reason to up to `max` unexplained losses that match, for example as many as a counter
   * accounts for. Returns how many were assigned.
   */
  explain(reason: string, isSo: (entry: Entry<Told>) => boolean, most = Infinity): number {
    const some = this.unexplained.filter(isSo).slice(0, most)
    for (const entry of some) entry.reason = reason
    return some.length
  }

  get sums(): Sums {
    const ended = (end: End | undefined) => this.entries.filter(({ became }) => became === end)
    const lost = ended('lost')
    return {
      sent: this.sent,
      answered: ended('answered').length + this.#forgotten,
      left: ended('left').length,
      explained: countsOf(lost.flatMap(({ reason }) => reason ?? [])),
      unexplained: countsOf(this.unexplained.map(({ how }) => how)),
      open: ended(undefined).length,
    }
  }

  /** The durations of the answered entries in milliseconds, in ascending order. */
  get waits(): number[] {
    const answered = this.entries.filter(({ became }) => became === 'answered')
    return answered.map(({ took = 0 }) => took).sort((a, b) => a - b)
  }
}

/** Counts how often each string occurs. */
export function countsOf(words: Iterable<string>): Record<string, number> {
  const counts: Record<string, number> = {}
  for (const word of words) counts[word] = (counts[word] ?? 0) + 1
  return counts
}

/** The IDs that occur more than once, such as requests that handlers started twice. */
export function twice<Id extends string | number>(begun: Iterable<Id>): Id[] {
  const seen = new Set<Id>()
  const again = new Set<Id>()
  for (const id of begun) (seen.has(id) ? again : seen).add(id)
  return [...again]
}
