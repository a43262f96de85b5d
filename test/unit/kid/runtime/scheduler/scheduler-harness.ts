/** Test harness around the slot scheduler: names its connections and records its actions. */

import { createScheduler, step } from '../../../../../src/kid/runtime/scheduler/scheduler.js'
import type {
  Action,
  ConnectionRecord,
  Event,
  Scheduler,
  SchedulerRules,
} from '../../../../../src/kid/runtime/scheduler/types.js'
import { formatStatus } from '../../../../../src/protocol/statuses.js'

/** A new connection, with one unit of work in a slot. */
export function newConnection(seq: number): ConnectionRecord {
  return {
    seq,
    runningWork: 1,
    waitingWork: [],
    reportedState: 'slot',
    hasReportedLabel: false,
    hasStartedNewWork: false,
    isInChangedList: false,
  }
}

/** Each unit of work carries the name of its connection. */
export class SchedulerHarness {
  readonly scheduler: Scheduler
  now = 0
  /** The number of connections in the backlog. */
  backlog = 0
  /** The names of the work that has started, in order. */
  started: string[] = []
  /** Status lines since the last `take()`. */
  sentLines = ''
  /** How many urgent reports were requested. */
  urgent = 0
  wakeAt = Number.POSITIVE_INFINITY
  readonly connections = new Map<string, ConnectionRecord>()
  #seq = 0

  constructor(rules: Partial<SchedulerRules> = {}) {
    const defaults = {
      slots: 1,
      isUnbounded: false,
      isSequential: false,
      restartsTimeoutPerRequest: false,
      reservationMs: 5,
    }
    this.scheduler = createScheduler({ ...defaults, ...rules })
  }

  dispatch(event: Event): void {
    for (const action of step(this.scheduler, event)) this.#perform(action)
  }

  #perform(action: Action): void {
    switch (action.type) {
      case 'accept': {
        const { order, count: attemptedCount } = action
        const count = Math.min(attemptedCount, this.backlog)
        this.backlog -= count
        this.dispatch({ type: 'accepted', order, attemptedCount, count, code: '' })
        for (let i = 0; i < count; i++) {
          this.connections.set(`${order.seq}.${i}`, newConnection(order.seq))
        }
        return
      }
      case 'begin':
        this.started.push((action.work as { name: string }).name)
        return
      case 'writeStatuses':
        this.sentLines += action.statuses.map(formatStatus).join('')
        return
      case 'reportSoon':
        if (action.when === 'now' || (action.when === 'ifAwaited' && this.backlog > 0))
          this.urgent++
        return
      case 'pollBacklog':
        this.dispatch({ type: 'backlogPolled', hasBacklog: this.backlog > 0, now: this.now })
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
    this.dispatch({ type: isStanding ? 'next' : 'accept', seq, listener: 0, count })
    return [...this.connections.keys()].filter((name) => name.startsWith(`${seq}.`)).length
  }

  /** Adds a parked connection. */
  addParked(name: string): ConnectionRecord {
    const connection = {
      ...newConnection(++this.#seq),
      runningWork: 0,
      reportedState: 'parked' as const,
    }
    this.connections.set(name, connection)
    this.scheduler.parkedCount++
    return connection
  }

  connection(name: string): ConnectionRecord {
    const connection = this.connections.get(name)
    if (connection === undefined) throw new Error(`no connection ${name}`)
    return connection
  }

  /** Starts a request on a parked connection, which is created if needed. */
  request(name: string, isSafe = true): void {
    const connection = this.connections.get(name) ?? this.addParked(name)
    const work = { name, isSafe }
    this.dispatch({ type: 'ask', connection, work, now: 0 })
  }

  /** Ends one unit of a connection's work. */
  end(name: string): void {
    this.dispatch({ type: 'end', connection: this.connection(name), wasSynchronous: false })
  }

  complete(name: string, outcome: 'done' | 'cut' | 'skip' = 'done'): void {
    this.dispatch({ type: 'over', connection: this.connection(name), outcome })
    this.connections.delete(name)
  }

  /** Triggers a report and returns its lines. */
  report(): string {
    this.dispatch({ type: 'report' })
    return this.take()
  }

  take(): string {
    const { sentLines } = this
    this.sentLines = ''
    return sentLines
  }
}
