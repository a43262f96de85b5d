/** Test harness around the slot scheduler: names its connections and records its actions. */

import { newBook, step } from '../../../../src/kid/kernel/book/book.js'
import type {
  Action,
  Book,
  ConnectionRecord,
  Event,
  Rules,
} from '../../../../src/kid/kernel/book/records.js'
import { formatStatus } from '../../../../src/protocol/statuses.js'

/** A new connection, with one unit of work in a slot. */
export function newConnection(seq: number): ConnectionRecord {
  return {
    ...{ seq, works: 1, waits: [], told: 'slot' },
    ...{ isLabelled: false, isRenewed: false, isChanged: false },
  }
}

/** Each unit of work carries the name of its connection. */
export class Shelf {
  readonly book: Book
  now = 0
  /** The number of connections in the backlog. */
  backlog = 0
  /** The names of the work that has started, in order. */
  begun: string[] = []
  /** Status lines since the last `take()`. */
  said = ''
  /** How many urgent reports were requested. */
  urgent = 0
  wakeAt = Number.POSITIVE_INFINITY
  readonly connections = new Map<string, ConnectionRecord>()
  #seq = 0

  constructor(rules: Partial<Rules> = {}) {
    const usual = { slots: 1, stretches: false, inTurn: false, renews: false, keepsFor: 5 }
    this.book = newBook({ ...usual, ...rules })
  }

  feed(event: Event): void {
    for (const action of step(this.book, event)) this.#perform(action)
  }

  #perform(action: Action): void {
    switch (action.type) {
      case 'accept': {
        const { order, count: tried } = action
        const count = Math.min(tried, this.backlog)
        this.backlog -= count
        this.feed({ type: 'accepted', order, tried, count, code: '' })
        for (let i = 0; i < count; i++) {
          this.connections.set(`${order.seq}.${i}`, newConnection(order.seq))
        }
        return
      }
      case 'begin':
        this.begun.push((action.work as { name: string }).name)
        return
      case 'say':
        this.said += action.statuses.map(formatStatus).join('')
        return
      case 'reportSoon':
        if (action.when === 'now' || (action.when === 'ifAwaited' && this.backlog > 0))
          this.urgent++
        return
      case 'look':
        this.feed({ type: 'looked', anyWait: this.backlog > 0, now: this.now })
        return
      case 'wake':
        this.wakeAt = action.at
        return
      default:
        action satisfies never
    }
  }

  /** Sends an order for `count` connections. Returns how many were accepted. */
  order(count = 1, isStanding = false): number {
    const seq = ++this.#seq
    this.feed({ type: isStanding ? 'next' : 'accept', seq, listener: 0, count })
    return [...this.connections.keys()].filter((name) => name.startsWith(`${seq}.`)).length
  }

  /** Adds a parked connection. */
  parked(name: string): ConnectionRecord {
    const connection = { ...newConnection(++this.#seq), works: 0, told: 'parked' as const }
    this.connections.set(name, connection)
    this.book.parked++
    return connection
  }

  of(name: string): ConnectionRecord {
    const connection = this.connections.get(name)
    if (connection === undefined) throw new Error(`no connection ${name}`)
    return connection
  }

  /** Starts a request on a parked connection, which is created if needed. */
  request(name: string): void {
    const connection = this.connections.get(name) ?? this.parked(name)
    this.feed({ type: 'ask', connection, work: { name } })
  }

  /** Ends one unit of a connection's work. */
  end(name: string): void {
    this.feed({ type: 'end', connection: this.of(name), isBrief: false })
  }

  over(name: string, how: 'done' | 'cut' | 'skip' = 'done'): void {
    this.feed({ type: 'over', connection: this.of(name), how })
    this.connections.delete(name)
  }

  /** Triggers a report and returns its lines. */
  report(): string {
    this.feed({ type: 'report' })
    return this.take()
  }

  take(): string {
    const { said } = this
    this.said = ''
    return said
  }
}
