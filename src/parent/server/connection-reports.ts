/** Requests connection reports from kids, and collects the answers. */

import pTimeout from 'p-timeout'
import type { Kid } from '../../core/kids/kid-record.js'
import { mayAsk } from '../../core/scoreboard.js'
import { Outcome } from '../kids/outcome.js'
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
export interface ToldConnections {
  readonly detached: DetachedStatus[]
  /** The clients of the connections in slots, each with the number of its order. */
  readonly clients: { readonly seq: number; readonly text: string }[]
}

interface Inquiry {
  readonly kid: number
  readonly told: ToldConnections
  readonly end: Outcome
}

/** @internal */
export class ConnectionReports {
  /** The pending reports, by kid number. */
  readonly #asked = new Map<number, Inquiry>()

  /**
   * Requests a report from each matching kid that has something to report. Settles when all have
   * answered or died, or after `timeoutMs` with the answers so far, because a kid may be blocked.
   * Concurrent calls share the answers.
   */
  async ask(
    parent: Parent,
    isMeant: (kid: Kid) => boolean,
    patience: number,
  ): Promise<readonly ToldConnections[]> {
    const kids = [...parent.state.kids.values()].filter((kid) => isMeant(kid) && mayAsk(kid))
    const inquiries = kids.map(
      ({ number }) => this.#asked.get(number) ?? this.#begin(parent, number),
    )
    const all = Promise.all(inquiries.map(({ end }) => end.promise))
    await pTimeout(all, { milliseconds: patience, fallback: () => {} })
    for (const each of inquiries) if (this.#asked.get(each.kid) === each) this.onEnd(each.kid)
    return inquiries.map(({ told }) => told)
  }

  /** A kid's partial report, to which new entries are added. Undefined if none is pending. */
  toldBy(kid: number): ToldConnections | undefined {
    return this.#asked.get(kid)?.told
  }

  /** Completes a kid's report, because the kid has finished it, or is dead or being killed. */
  onEnd(kid: number): void {
    this.#asked.get(kid)?.end.settle()
    this.#asked.delete(kid)
  }

  #begin(parent: Parent, kid: number): Inquiry {
    const inquiry = { kid, told: { detached: [], clients: [] }, end: new Outcome() }
    this.#asked.set(kid, inquiry)
    parent.tell({ type: 'ask', kid })
    return inquiry
  }
}
