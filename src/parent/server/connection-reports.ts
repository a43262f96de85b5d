/** Requests connection reports from kids, and collects the answers. */

import pTimeout from 'p-timeout'
import type { Kid } from '../../core/kids/kid-record.js'
import { canRequestReport } from '../../core/state.js'
import { Deferred } from '../kids/deferred.js'
import type { Parent } from '../loop/parent.js'

/** A detached connection, which stays open without a slot. */
export interface DetachedStatus {
  /** The number of its kid. */
  readonly kid: number
  /** The connection's ID within its kid. Never reused. */
  readonly id: number
  /** The handler's description of what it is doing. */
  readonly status: string
}

/** A kid's report on its connections. */
export interface ConnectionReport {
  readonly detached: DetachedStatus[]
  /** The clients of the connections in slots, each with the number of its order. */
  readonly clients: { readonly seq: number; readonly text: string }[]
}

interface PendingReport {
  readonly kid: number
  readonly report: ConnectionReport
  readonly done: Deferred
}

/** @internal */
export class ConnectionReports {
  /** The pending reports, by kid number. */
  readonly #pendingReports = new Map<number, PendingReport>()

  /**
   * Requests a report from each matching kid that has something to report. Settles when all have
   * answered or died, or after `timeoutMs` with the answers so far, because a kid may be blocked.
   * Concurrent calls share the answers.
   */
  async collectReports(
    parent: Parent,
    filter: (kid: Kid) => boolean,
    timeoutMs: number,
  ): Promise<readonly ConnectionReport[]> {
    const kids = [...parent.state.kids.values()].filter(
      (kid) => filter(kid) && canRequestReport(kid),
    )
    const requests = kids.map(
      ({ number }) => this.#pendingReports.get(number) ?? this.#requestReport(parent, number),
    )
    const allDone = Promise.all(requests.map(({ done }) => done.promise))
    await pTimeout(allDone, { milliseconds: timeoutMs, fallback: () => {} })
    for (const request of requests)
      if (this.#pendingReports.get(request.kid) === request) this.completeReport(request.kid)
    return requests.map(({ report }) => report)
  }

  /** A kid's partial report, to which new entries are added. Undefined if none is pending. */
  pendingReportOf(kid: number): ConnectionReport | undefined {
    return this.#pendingReports.get(kid)?.report
  }

  /** Completes a kid's report, because the kid has finished it, or is dead or being killed. */
  completeReport(kid: number): void {
    this.#pendingReports.get(kid)?.done.settle()
    this.#pendingReports.delete(kid)
  }

  #requestReport(parent: Parent, kid: number): PendingReport {
    const pendingRequest = { kid, report: { detached: [], clients: [] }, done: new Deferred() }
    this.#pendingReports.set(kid, pendingRequest)
    parent.dispatch({ type: 'ask', kid })
    return pendingRequest
  }
}
