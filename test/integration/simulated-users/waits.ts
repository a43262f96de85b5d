/**
 * Finds requests that waited without a reason. The only valid reasons are those in the apps'
 * journal, such as another request in the slot, and CPU starvation.
 */

import type { CpuMonitor } from './cpu-monitor.js'
import type { History } from './history.js'
import { type RequestEntry, workDurationMs } from './requests.js'
import { gaps, mergeSpans, type Span } from './spans.js'

/** The longest unexplained wait that is allowed, because the server itself needs some time. */
export const maxUnexplainedMs = 100

/** How late an app's timer may fire, because other requests also get their turn. */
const timerSlackMs = 20
/** How long a new process may take until Node.js is running in it. */
const spawnSlackMs = 1_000

/** A phase of a request that took longer than can be explained. */
export interface SlowPhase {
  readonly visited: RequestEntry
  readonly what: string
  readonly span: Span
  /** The unexplained time, in milliseconds. */
  readonly idle: number
  /** Describes what each responsible process did in the meantime. */
  readonly describeProcesses: () => string[]
}

interface RequestPhase {
  readonly what: string
  readonly span: Span
  /** The processes that had to act in this phase. */
  readonly by: readonly number[]
  /** The periods in which the wait had a valid reason. */
  readonly reasons: readonly (readonly Span[])[]
  /** How many milliseconds the app waited on purpose. */
  readonly wanted?: number
}

export class WaitAnalysis {
  readonly #history: History
  readonly #cpuMonitor: CpuMonitor

  constructor(history: History, cpuMonitor: CpuMonitor) {
    this.#history = history
    this.#cpuMonitor = cpuMonitor
  }

  /** The slowest phase of each request, if its unexplained time exceeds `maxMs`. */
  findSlowPhases(maxMs = maxUnexplainedMs): SlowPhase[] {
    return this.#history.visits.flatMap((visited) => {
      const phases = [...this.#phasesOf(visited)].map((phase) => {
        const { what, span, by } = phase
        const describeProcesses = () =>
          by.map((pid) => this.#cpuMonitor.describeProcess(pid, ...span))
        return { visited, what, span, idle: this.#unexplainedMs(phase), describeProcesses }
      })
      const worstPhase = phases.sort((a, b) => b.idle - a.idle)[0]
      return worstPhase !== undefined && worstPhase.idle > maxMs ? [worstPhase] : []
    })
  }

  /**
   * The longest unexplained gap in a phase, minus the time in which the responsible processes had
   * no CPU.
   */
  #unexplainedMs({ span, by, reasons, wanted = 0 }: RequestPhase): number {
    const idleGapsMs = gaps(span, ...reasons).map(
      ([from, to]) => to - from - this.#cpuMonitor.starvedMs(from, to, by),
    )
    return Math.max(0, ...idleGapsMs) - wanted
  }

  *#phasesOf(visit: RequestEntry): Generator<RequestPhase> {
    const { pool, journal, deaths, available, server } = this.#history
    const client = process.pid
    const { data } = visit
    const { answer, pauses, spec, id } = data
    const { endedAt = visit.sentAt } = visit
    const acceptRecord = this.#history.findAccept(visit)
    const kid = journal.kids.get(acceptRecord?.pid ?? 0)
    if (answer === undefined) {
      if (kid === undefined || visit.outcome !== 'answered') return
      const span = [visit.sentAt, endedAt] as const
      yield { what: 'a word had no answer', span, by: [kid.pid, client], reasons: [kid.blocked] }
      return
    }
    const isNew = answer.before === 0
    // A TLS handshake needs a kid, so count from the start of the request.
    const sentAt = isNew && pool.secure ? answer.askedAt : answer.sentAt
    if (sentAt === undefined) return
    const acceptedAt = Math.max(sentAt, acceptRecord?.at ?? endedAt)
    // The parent blocks in spawn until the new process has called exec().
    const startingKids = [...journal.kids.values()]
      .filter(({ bornAt }) => bornAt > sentAt && bornAt < acceptedAt + spawnSlackMs)
      .map(({ pid }) => pid)
    for (const [{ pid, busy }, [from, to]] of isNew ? available : []) {
      const span = [Math.max(from, sentAt), Math.min(to, acceptedAt)] as const
      const description = `it was not accepted while kid ${pid} was idle`
      yield { what: description, span, by: [server.pid, pid, ...startingKids], reasons: [busy] }
    }
    const isAfterLastResponse =
      data.pipelined && this.#history.othersOnConnection(data).some((each) => each.wasLast)
    if (kid === undefined || (isAfterLastResponse && visit.outcome === 'lost')) return
    const { pid, busy, blocked } = kid
    const diedAt = deaths.get(pid) ?? Number.POSITIVE_INFINITY
    const overAt = Math.min(endedAt, diedAt)
    const otherRequests = this.#othersOn(visit)
    // With TLS, the client needs a CPU to send what it has encrypted.
    const readers = pool.secure ? [pid, client] : [pid]
    const { begins = overAt, works = overAt, answers = overAt } = journal.served.get(id) ?? {}
    yield {
      what: 'it was not begun',
      span: [acceptedAt, Math.min(begins, overAt)],
      by: readers,
      reasons: [busy, otherRequests],
    }
    const completeAt = Math.max(begins, answer.wholeAt ?? overAt)
    yield {
      what: 'what it had sent was not read',
      span: [completeAt, Math.min(works, overAt)],
      by: readers,
      reasons: [blocked],
    }
    yield {
      what: 'its work took long',
      span: [works, Math.min(answers, overAt)],
      by: [pid],
      reasons: [blocked],
      wanted: workDurationMs(spec) - (spec.blocks ?? 0) + (spec.parts ?? 1) * timerSlackMs,
    }
    if (visit.outcome !== 'left') {
      yield {
        what: 'its answer did not come',
        span: [answers, overAt],
        by: [pid, client],
        reasons: [blocked, pauses, otherRequests],
      }
    }
    if (endedAt > diedAt) {
      const span = [diedAt, endedAt] as const
      yield {
        what: 'its connection stayed open after its kid died',
        span,
        by: [pid, client],
        reasons: [],
      }
    }
  }

  /** When other requests on the same connection were in flight, if either was pipelined. */
  #othersOn({ data }: RequestEntry): Span[] {
    const connectionRequests = this.#history.byConnection.get(data.answer?.connection ?? 0) ?? []
    const spans = connectionRequests
      .filter(({ data: other }) => other !== data && (other.pipelined || data.pipelined))
      .map(({ sentAt, endedAt = sentAt }): Span => [sentAt, endedAt])
    return mergeSpans(spans)
  }
}
