/** The state, events and actions of the slot scheduler. */

import type { OrderCommand } from '../../../protocol/commands.js'
import type { Status } from '../../../protocol/statuses.js'

/** A unit of work that needs a slot: an HTTP request. */
export interface Work {
  readonly isSafe?: boolean
}

/** A unit of work that is waiting. */
export interface QueuedWork {
  readonly connection: ConnectionRecord
  readonly work: Work
  readonly queuedAt: number
  /** Its client has closed, but it runs anyway. */
  isDeferred: boolean
}

/** The number and the time of a `resume` in the journal. */
export interface RecordedResume {
  readonly number: number
  readonly at: number
}

/** The scheduler's state for one connection. */
export interface ConnectionRecord {
  /** The sequence number of the order that accepted it. */
  readonly seq: number
  /** How many units of its work hold a slot, and the units that are waiting for one. */
  runningWork: number
  readonly waitingWork: Work[]
  /** The state last reported to the parent; undefined once the connection is removed. */
  reportedState: 'slot' | 'parked' | undefined
  /** A label was reported for its current work. */
  hasReportedLabel: boolean
  /** New work has started since the last report, so the parent must reset its timer and label. */
  hasStartedNewWork: boolean
  /** Whether it is in the scheduler's `changedConnections` list. */
  isInChangedList: boolean
  /** Set if the parent knows of its slot from the journal, and not from the pipe. */
  recordedResume?: RecordedResume | undefined
}

export interface SchedulerRules {
  readonly slots: number
  /** Slots are no limit: work starts without a free one, and orders may exceed them. */
  readonly isUnbounded: boolean
  /** The handler is blocking, so the kid serves one connection at a time. */
  readonly isSequential: boolean
  /** The connection's timeout restarts with each unit of work. */
  readonly restartsTimeoutPerRequest: boolean
  /** How long a free slot is reserved for an order. */
  readonly reservationMs: number
  /** Requests with unsafe methods are treated like GET. */
  readonly reordersAllMethods?: boolean
}

export interface Scheduler {
  readonly rules: SchedulerRules
  /** How many units of work may run at once. */
  readonly maxRunning: number
  /**
   * Connections with work in a slot, and the additional slots that those connections hold (HTTP/2).
   */
  activeConnectionCount: number
  extraSlots: number
  /** Connections without work in a slot, and how many of those have waiting work. */
  parkedCount: number
  waitingCount: number
  /** The waiting work, oldest first. */
  queue: QueuedWork[]
  /** In newest-first mode only writes start by themselves, and others once they are admitted. */
  isNewestFirst: boolean
  admittedWork: QueuedWork | undefined
  /** Whether the kid still takes orders, and the standing order for its next free slots. */
  takesOrders: boolean
  standingOrder: OrderCommand | undefined
  /** When the reservation of a slot for an order expires; undefined if there is none. */
  reservedUntil: number | undefined
  /**
   * The next free slot goes to the backlog, either because an order found none or is about to be
   * answered, or because it is its turn.
   */
  isSlotOwedToBacklog: boolean
  isBacklogsTurn: boolean
  /** The values of `activeConnectionCount` and `waitingCount` as the parent knows them. */
  reportedActiveCount: number
  reportedWaitingCount: number
  /**
   * Connections that may have changed since the last report, and unreported ends of connections.
   */
  changedConnections: ConnectionRecord[]
  unreportedEnds: EndStatus[]
}

export type EndStatus = Extract<Status, { type: 'done' | 'cut' | 'skip' }>

export type Event =
  | OrderCommand
  /** The result of an `accept` action. `code` is the errno that ended it early, or empty. */
  | { type: 'accepted'; order: OrderCommand; attemptedCount: number; count: number; code: string }
  /** The kid has a new parked connection that no order accepted. */
  | { type: 'adopt' }
  /** A connection requests a slot for a unit of work. */
  | { type: 'ask'; connection: ConnectionRecord; work: Work; now: number }
  /** The order of the queue changes. */
  | { type: 'reorder'; isNewestFirst: boolean }
  /** A request in the queue may start. It remains `admittedWork` if it gets no slot. */
  | { type: 'admit'; request: QueuedWork }
  /** A unit of work that held a slot has ended. `wasSynchronous`: it finished synchronously. */
  | { type: 'end'; connection: ConnectionRecord; wasSynchronous: boolean }
  /** A waiting unit of work is cancelled. */
  | { type: 'withdraw'; connection: ConnectionRecord; work: Work }
  /** A connection and all its work are complete. */
  | { type: 'over'; connection: ConnectionRecord; outcome: EndStatus['type'] }
  /** A connection stays open without a slot. */
  | { type: 'detach'; connection: ConnectionRecord }
  | { type: 'label'; connection: ConnectionRecord; text: string }
  /** The result of a `pollBacklog` action: whether any backlog has connections. */
  | { type: 'backlogPolled'; hasBacklog: boolean; now: number }
  /**
   * The work that has just started was delayed because this kid was busy, and the parent may not
   * know that.
   */
  | { type: 'waited'; connection: ConnectionRecord }
  /** The standing order is about to be answered, so requests must leave it a slot. */
  | { type: 'reserve' }
  /** Answer the standing order, if any, with 0. */
  | { type: 'decline' }
  /** The kid is draining and takes no more orders. */
  | { type: 'leave' }
  /** Send any other status to the parent. */
  | { type: 'sendStatus'; status: Status }
  /** Send the unreported changes now. */
  | { type: 'report' }
  /** The timer of a `wake` action has fired. It may be early, late or spurious. */
  | { type: 'wake'; now: number }

export type Action =
  /** Accept up to `count` connections, then dispatch `accepted`. */
  | { type: 'accept'; order: OrderCommand; count: number }
  /** Start work that now has a slot. */
  | { type: 'begin'; connection: ConnectionRecord; work: Work }
  /** Poll the listeners for waiting connections, then dispatch `backlogPolled`. */
  | { type: 'pollBacklog'; isUrgent: boolean }
  | { type: 'writeStatuses'; statuses: Status[] }
  | { type: 'reportSoon'; when: ReportUrgency }
  | { type: 'wake'; at: number }

/**
 * When to dispatch `report`: in this event loop turn, in this turn only if the backlog is not
 * empty, or within a few milliseconds.
 */
export type ReportUrgency = 'now' | 'ifAwaited' | 'later'
