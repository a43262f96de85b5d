/** What a book knows, what can happen to a kid, and what there is to do then. */

import type { OrderCommand } from '../../../protocol/commands.js'
import type { Status } from '../../../protocol/statuses.js'

/** A piece of work that waits for a slot. Only the caller knows what it is. */
export type Work = object

/** A connection in the book. */
export interface ConnectionRecord {
  /** The order that it came with. */
  readonly seq: number
  /** How many pieces of its work have a slot, and which ones wait for one. */
  works: number
  readonly waits: Work[]
  /** Where the parent believes the connection is; undefined once it is out of the book. */
  told: 'slot' | 'parked' | undefined
  /** The parent was told a label for its present work. */
  isLabelled: boolean
  /** New work has begun since the parent last heard of it, so its time and its label begin again. */
  isRenewed: boolean
  /** It is in `changed` of the book. */
  isChanged: boolean
}

export interface Rules {
  readonly slots: number
  /** Work begins also without a free slot, and orders may be for more than there are. */
  readonly stretches: boolean
  /** The handler blocks, so the kid serves its connections one after another. */
  readonly inTurn: boolean
  /** The time of a connection begins again with each piece of work. */
  readonly renews: boolean
  /** How long, in milliseconds, a slot is kept for an order. */
  readonly keepsFor: number
}

export interface Book {
  readonly rules: Rules
  /** How many pieces of work may have slots. */
  readonly most: number
  /** Connections that have work in slots, and the slots that further work of the same connections has. */
  working: number
  further: number
  /** Connections without work in a slot, and how many of them have work that waits. */
  parked: number
  waiting: number
  /** Connections with work that waits for a slot. The first is next. */
  queue: ConnectionRecord[]
  /** Whether orders still come, and the one for the next free slots. */
  takesOrders: boolean
  standing: OrderCommand | undefined
  /** Until when a slot is kept for an order; undefined if none is. */
  keptUntil: number | undefined
  /** The next free slot is for the backlog: it was owed one, or it is its turn. */
  isOwed: boolean
  isBacklogsTurn: boolean
  /** How many connections the parent believes to be in slots, and how many requests to wait. */
  toldWorking: number
  toldWaiting: number
  /** Connections that may not be where the parent believes them to be, and the ends that it has not heard of. */
  changed: ConnectionRecord[]
  ended: Ended[]
}

export type Ended = Extract<Status, { type: 'done' | 'cut' | 'skip' }>

export type Event =
  | OrderCommand
  /** What came of `accept`. `code`: why there were not more, if the system had a reason. */
  | { type: 'accepted'; order: OrderCommand; tried: number; count: number; code: string }
  /** A connection needs a slot for a piece of work. */
  | { type: 'ask'; connection: ConnectionRecord; work: Work }
  /** A piece of work has not ended in the call that it began in, so the parent must hear of it. */
  | { type: 'stays'; connection: ConnectionRecord }
  /** A piece of work has ended that had a slot. `isBrief`: in the call that it began in. */
  | { type: 'end'; connection: ConnectionRecord; isBrief: boolean }
  /** A piece of work waits no longer. */
  | { type: 'withdraw'; connection: ConnectionRecord; work: Work }
  /** A connection is complete, with all its work. */
  | { type: 'over'; connection: ConnectionRecord; how: Ended['type'] }
  /** A connection lives on without a slot. */
  | { type: 'detach'; connection: ConnectionRecord }
  | { type: 'label'; connection: ConnectionRecord; text: string }
  /** The answer to `look`. */
  | { type: 'looked'; anyWait: boolean; now: number }
  /** The work that a connection has just begun had waited, because this kid was busy, and the parent may not know it. */
  | { type: 'waited'; connection: ConnectionRecord }
  /** The standing order, if there is one, is to be answered with 0. */
  | { type: 'decline' }
  /** There will be no more orders. */
  | { type: 'leave' }
  /** Anything else that the parent is to hear. */
  | { type: 'tell'; status: Status }
  /** It is time to tell the parent what has changed. */
  | { type: 'report' }
  /** The time that was asked for with `wake` has come, more or less: a wake may be early, late or one too many. */
  | { type: 'wake'; now: number }

export type Action =
  /** Accept up to `count` connections, and say what came of it: `accepted`. */
  | { type: 'accept'; order: OrderCommand; count: number }
  /** The work has a slot. */
  | { type: 'begin'; connection: ConnectionRecord; work: Work }
  /** Find out whether connections wait at the listeners, and say so: `looked`. */
  | { type: 'look'; isUrgent: boolean }
  | { type: 'say'; statuses: Status[] }
  | { type: 'reportSoon'; when: ReportWhen }
  | { type: 'wake'; at: number }

/** When to `report`: in this turn of the event loop, in this turn if connections wait, or within some milliseconds. */
export type ReportWhen = 'now' | 'ifAwaited' | 'later'
