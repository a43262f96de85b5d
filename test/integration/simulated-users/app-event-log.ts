/**
 * Parses the apps' journal: when each kid was alive, blocked or full, and when it served each
 * request.
 */

import { readFileSync } from 'node:fs'
import { mergeSpans, type Span, whereAtLeast } from './spans.js'

/** The journal's timestamps for one request. A stage that was not reached is undefined. */
export interface ServedRequest {
  readonly pid: number
  /** How many requests the kid had started before this one. */
  readonly position: number
  begins: number
  /** When the whole request body had arrived. */
  works?: number
  answers?: number
  ends?: number
}

/** A connection that a kid has accepted. */
export interface AcceptedConnection {
  readonly pid: number
  readonly at: number
  closed?: number
}

export class KidTimeline {
  readonly pid: number
  bornAt = 0
  /** When the kid became able to accept. */
  upAt = Number.POSITIVE_INFINITY
  lastAccept = 0
  /** When the app called process.exit(). */
  exitsAt: number | undefined
  /** The IDs of the requests that the kid has started, in order. */
  readonly begun: number[] = []
  /** The periods in which its event loop was blocked. */
  blocked: Span[] = []
  /** The periods in which it had no capacity: it was blocked, or every slot was taken. */
  busy: Span[] = []

  constructor(pid: number) {
    this.pid = pid
  }
}

export class Journal {
  readonly kids = new Map<number, KidTimeline>()
  readonly served = new Map<number, ServedRequest>()
  /** The accepted connections by client port, in order. */
  readonly accepted = new Map<number, AcceptedConnection[]>()

  /** `until` ends the periods that are still open. */
  constructor(file: string, until: number) {
    const blocks = new Map<number, number>()
    for (const line of readFileSync(file, 'latin1').split('\n')) {
      const [time, pid, event = '', number] = line.split(' ')
      if (number === undefined) continue
      this.#applyEvent(Number(time), this.#timelineOf(Number(pid)), event, Number(number), blocks)
    }
    for (const [pid, since] of blocks) this.kids.get(pid)?.blocked.push([since, until])
  }

  #timelineOf(pid: number): KidTimeline {
    const kid = this.kids.get(pid) ?? new KidTimeline(pid)
    this.kids.set(pid, kid)
    return kid
  }

  #applyEvent(
    at: number,
    kid: KidTimeline,
    event: string,
    number: number,
    blocks: Map<number, number>,
  ): void {
    const { pid } = kid
    const servedRecord = this.served.get(number)
    if (event === 'up') kid.upAt = at
    else if (event === 'born') kid.bornAt = at
    else if (event === 'exits') kid.exitsAt = at
    else if (event === 'blocks') blocks.set(pid, at)
    else if (event === 'turns') {
      kid.blocked.push([blocks.get(pid) ?? at, at])
      blocks.delete(pid)
    } else if (event === 'accepted') {
      kid.lastAccept = at
      this.accepted.set(number, [...(this.accepted.get(number) ?? []), { pid, at }])
    } else if (event === 'closed') {
      const last = this.accepted
        .get(number)
        ?.filter((each) => each.pid === pid)
        .at(-1)
      if (last !== undefined) last.closed = at
    } else if (event === 'begins' || event === 'hears') {
      const position = kid.begun.push(number) - 1
      const isMessage = event === 'hears'
      this.served.set(number, {
        pid,
        position,
        begins: at,
        ...(isMessage ? { works: at, answers: at } : {}),
      })
    } else if (servedRecord !== undefined) servedRecord[event as 'works' | 'answers' | 'ends'] = at
  }

  /** The accept of the connection from a client port, between two times. */
  acceptedFrom(port: number, from: number, to: number): AcceptedConnection | undefined {
    return this.accepted
      .get(port)
      ?.filter(({ at }) => at >= from && at <= to)
      .at(-1)
  }

  /** Computes when kids were busy. `holds` are the periods in which connections occupied slots. */
  computeBusySpans(slots: number, holds: ReadonlyMap<number, readonly Span[]>): void {
    for (const kid of this.kids.values()) {
      kid.blocked = mergeSpans(kid.blocked)
      kid.busy = mergeSpans([...kid.blocked, ...whereAtLeast(slots, holds.get(kid.pid) ?? [])])
    }
  }
}
