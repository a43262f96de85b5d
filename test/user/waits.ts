/**
 * Finds users who have waited while nothing was in the way. In the way is only what the apps have noted, such as another request
 * in the slot, and time in which the machine had no core.
 */

import type { Cores } from './cores.js'
import type { History } from './history.js'
import { gaps, joined, type Span } from './spans.js'
import { type Visited, workOf } from './visits.js'

/** So many milliseconds in a row may pass without a reason that is known here: the server itself needs some time. */
export const allowance = 100

/** A timer of the app may come so many milliseconds too late, since others have their turn. */
const timerLate = 20
/** A new process may need so many milliseconds until Node.js runs in it. */
const startWithin = 1_000

/** A part of a visit that took longer than anything explains. */
export interface Late {
  readonly visited: Visited
  readonly what: string
  readonly span: Span
  /** Milliseconds without a reason. */
  readonly idle: number
  /** What those did meanwhile who had to act, a sentence each. */
  readonly did: () => string[]
}

interface Part {
  readonly what: string
  readonly span: Span
  /** The processes that had to act in it. */
  readonly by: readonly number[]
  /** When something was in the way. */
  readonly reasons: readonly (readonly Span[])[]
  /** How many milliseconds the app itself wanted to wait. */
  readonly wanted?: number
}

export class Waits {
  readonly #history: History
  readonly #cores: Cores

  constructor(history: History, cores: Cores) {
    this.#history = history
    this.#cores = cores
  }

  /** The longest for each visit, if it is longer than allowed. */
  late(most = allowance): Late[] {
    return this.#history.visits.flatMap((visited) => {
      const all = [...this.#partsOf(visited)].map((part) => {
        const { what, span, by } = part
        const did = () => by.map((pid) => this.#cores.didOf(pid, ...span))
        return { visited, what, span, idle: this.#idle(part), did }
      })
      const worst = all.sort((a, b) => b.idle - a.idle)[0]
      return worst !== undefined && worst.idle > most ? [worst] : []
    })
  }

  /** The longest time in a span that has no reason, less that in which those who had to act had no core. */
  #idle({ span, by, reasons, wanted = 0 }: Part): number {
    const idle = gaps(span, ...reasons).map(
      ([from, to]) => to - from - this.#cores.lacked(from, to, by),
    )
    return Math.max(0, ...idle) - wanted
  }

  *#partsOf(visited: Visited): Generator<Part> {
    const { pool, journal, deaths, available, server } = this.#history
    const client = process.pid
    const { told } = visited
    const { answer, pauses, wish, id } = told
    const { endedAt = visited.sentAt } = visited
    const accepted = this.#history.acceptedOf(visited)
    const kid = journal.kids.get(accepted?.pid ?? 0)
    if (answer === undefined) {
      if (kid === undefined || visited.became !== 'answered') return
      const span = [visited.sentAt, endedAt] as const
      yield { what: 'a word had no answer', span, by: [kid.pid, client], reasons: [kid.blocked] }
      return
    }
    const isNew = answer.before === 0
    // The handshake of TLS needs a kid.
    const sentAt = isNew && pool.secure ? answer.askedAt : answer.sentAt
    if (sentAt === undefined) return
    const acceptedAt = Math.max(sentAt, accepted?.at ?? endedAt)
    // The parent waits until a new process runs its program.
    const newborn = [...journal.kids.values()]
      .filter(({ bornAt }) => bornAt > sentAt && bornAt < acceptedAt + startWithin)
      .map(({ pid }) => pid)
    for (const [{ pid, busy }, [from, to]] of isNew ? available : []) {
      const span = [Math.max(from, sentAt), Math.min(to, acceptedAt)] as const
      const what = `it was not accepted while kid ${pid} was idle`
      yield { what, span, by: [server.pid, pid, ...newborn], reasons: [busy] }
    }
    const isNoMore = told.pipelined && this.#history.othersWith(told).some((each) => each.wasLast)
    if (kid === undefined || (isNoMore && visited.became === 'lost')) return
    const { pid, busy, blocked } = kid
    const death = deaths.get(pid) ?? Number.POSITIVE_INFINITY
    const over = Math.min(endedAt, death)
    const others = this.#othersOn(visited)
    // With TLS, the client sends what it has encrypted only when it has a core.
    const readers = pool.secure ? [pid, client] : [pid]
    const { begins = over, works = over, answers = over } = journal.served.get(id) ?? {}
    yield {
      ...{ what: 'it was not begun', span: [acceptedAt, Math.min(begins, over)] },
      ...{ by: readers, reasons: [busy, others] },
    }
    const whole = Math.max(begins, answer.wholeAt ?? over)
    yield {
      ...{ what: 'what it had sent was not read', span: [whole, Math.min(works, over)] },
      ...{ by: readers, reasons: [blocked] },
    }
    yield {
      ...{ what: 'its work took long', span: [works, Math.min(answers, over)] },
      ...{ by: [pid], reasons: [blocked] },
      wanted: workOf(wish) - (wish.blocks ?? 0) + (wish.parts ?? 1) * timerLate,
    }
    if (visited.became !== 'left') {
      yield {
        ...{ what: 'its answer did not come', span: [answers, over] },
        ...{ by: [pid, client], reasons: [blocked, pauses, others] },
      }
    }
    if (endedAt > death) {
      const span = [death, endedAt] as const
      yield { what: 'it did not hear of a death', span, by: [pid, client], reasons: [] }
    }
  }

  /** When others on the same connection were served, if any was sent before the one before it had its answer. */
  #othersOn({ told }: Visited): Span[] {
    const all = this.#history.byConnection.get(told.answer?.connection ?? 0) ?? []
    const spans = all
      .filter(({ told: other }) => other !== told && (other.pipelined || told.pipelined))
      .map(({ sentAt, endedAt = sentAt }): Span => [sentAt, endedAt])
    return joined(spans)
  }
}
