/**
 * The ledger of a test: what was sent, and what became of each. Everything has exactly one end, and each loss needs a reason.
 *
 *     const ledger = new Ledger<{ kid: number }>()
 *     const entry = ledger.send({ kid: 1 })
 *     entry.end('answered')        // or 'left', or 'lost' with how
 *     ledger.explain('its kid was killed', ({ told }) => told.kid === 1)
 *     ledger.sums                  // { sent: 1, answered: 1, left: 0, explained: {}, unexplained: {}, open: 0 }
 */

import { now } from './http.js'

/** `answered`: rightly; `left`: the client has gone by itself; `lost`: anything else. */
export type End = 'answered' | 'left' | 'lost'

/** What was sent; `told` is what the test knows of it. */
export class Entry<Told> {
  readonly told: Told
  /** Times are those of `now()`. */
  readonly sentAt: number
  endedAt: number | undefined
  became: End | undefined
  /** How it was lost, in a few words: losses are counted by them. */
  how = ''
  /** Why it was lost, if that is known. */
  reason: string | undefined

  constructor(told: Told, sentAt: number) {
    this.told = told
    this.sentAt = sentAt
  }

  /** @throws Error if it has ended already */
  end(became: End, how = '', endedAt = now()): void {
    if (this.became !== undefined) throw new Error(`it was ${this.became}, and now ${became}`)
    Object.assign(this, { became, how, endedAt })
  }

  /** How long it took, in milliseconds; undefined while it is open. */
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
  /** Losses without a reason, by how they came. */
  readonly unexplained: Readonly<Record<string, number>>
  /** Those that have no end yet. */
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

  /** Keeps of those that were answered only how many they are: a long run has millions. */
  forgetAnswered(): void {
    const { sent } = this
    this.entries = this.entries.filter(({ became }) => became !== 'answered')
    this.#forgotten = sent - this.entries.length
  }

  /** Losses that have no reason yet. */
  get unexplained(): Entry<Told>[] {
    return this.entries.filter(({ became, reason }) => became === 'lost' && reason === undefined)
  }

  /**
   * Gives a reason to the losses without one of which this is true, to `most` of them at most: as many as a counter accounts for.
   * Returns how many these were.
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

  /** How long the answered ones took, in milliseconds, the shortest first. */
  get waits(): number[] {
    const answered = this.entries.filter(({ became }) => became === 'answered')
    return answered.map(({ took = 0 }) => took).sort((a, b) => a - b)
  }
}

/** How often each word is there. */
export function countsOf(words: Iterable<string>): Record<string, number> {
  const counts: Record<string, number> = {}
  for (const word of words) counts[word] = (counts[word] ?? 0) + 1
  return counts
}

/** What was begun more than once, such as the numbers of requests that handlers have noted. */
export function twice<Id extends string | number>(begun: Iterable<Id>): Id[] {
  const seen = new Set<Id>()
  const again = new Set<Id>()
  for (const id of begun) (seen.has(id) ? again : seen).add(id)
  return [...again]
}
