/** The parent's record of one kid: its state, its connections and its order. Made when the kid is spawned. */

import type { OverloadLevel } from '../../protocol/statuses.js'
import type { KillReason } from '../events.js'
import type { KidNumber, ListenerNumber } from '../numbers.js'
import type { CoreSettings } from '../settings.js'
import type { Unit } from '../units/unit-record.js'
import { limitOf } from './jitter.js'
import { patienceWith } from './patience.js'

/** How far a kid has come. It never goes back: see life.ts. */
export type KidStage = 'pending' | 'up' | 'leaving' | 'killed'

/** An accept command in flight. */
export interface Order {
  seq: number
  listener: ListenerNumber
  count: number
  /** When its time began, and when it must be answered. A standing order has `Infinity` until a slot is free for it. */
  at: number
  due: number
  /** The order is for the next free slots, and promises nothing: see standing-orders.ts. */
  readonly isStanding: boolean
  /** The order needs no slots, and its connections begin parked: see newest-first.ts. */
  readonly isForQueue: boolean
  /** The order was not answered within lateAfter, so its listener no longer waits for the answer. */
  late: boolean
  /** Parked connections have taken the kid's last slot since the order. An empty answer is then no fault. */
  excused: boolean
}

/** A question to a kid that it answers in any turn of its event loop: see hanging.ts. */
export interface Ping {
  readonly sentAt: number
  /** For how long the kid could have answered. Time counts only while it has a core and nobody has stopped it. */
  since: number
  /** The kid is blocked. */
  isLate: boolean
  /** The log has named it. */
  isNamed: boolean
}

/** Connections of one order that were accepted and are not done. */
export interface Hold {
  seq: number
  count: number
  since: number
  /** When the oldest of them must have ended. */
  due: number
  /** What the kid says it is doing; empty if it said nothing. */
  label: string
}

/** How long, in milliseconds, a server that says nothing must live before it counts as up. */
const livesFor = 1_000

/** The successor is spawned at this part of a kid's connections, so that it is up in time. */
const successorPart = 0.9

const never = Number.POSITIVE_INFINITY

/** The parent's record of one kid. */
export interface Kid extends ReturnType<typeof newKid> {}

/** The record of a kid that is about to be spawned. */
export function newKid(
  number: KidNumber,
  index: number,
  generation: number,
  settings: CoreSettings,
  now: number,
  isPrimary = false,
) {
  const { maxConnections, maxConnectionsJitter, maxAge, commanded, readyTimeout } = settings
  const listeners = settings.depthKnown.length
  const takesAtMost = limitOf(maxConnections, maxConnectionsJitter, number)
  return {
    number,
    /** The kid's index among the kids that stay: see indexes.ts. */
    index,
    /** The generation of the kid, counted from 1. */
    generation,
    /** Whether its program is the primary of the cluster that all kids seem to be: see primary.ts. */
    isPrimary,
    /** Set once its program has forked: see units.ts. */
    unit: undefined as Unit | undefined,
    /** The kid whose program has forked this one. A worker does not count in the pool. */
    workerOf: undefined as KidNumber | undefined,
    /** It tries a new release beside the pool, and does not count in it: see canary.ts. */
    isCanary: false,
    /** Its end is intended, and says nothing about its release. */
    isDismissed: false,
    stage: 'pending' as KidStage,
    /** Since when the kid does what it does: see `stateOf`. */
    since: now,
    /** When the kid came up. */
    upAt: 0,
    /** How many connections the kid serves at once; 0 until it is up. */
    slots: 0,
    /** The same for a kid that waits for others before it counts as up: see switching.ts. */
    readySlots: 0,
    /** How many connections in slots make the kid full: 1 if it serves one after another, otherwise all its slots. */
    fullAt: 0,
    /**
     * Whether the kid may be ordered also while it is busy, if no other has room. What it serves mostly waits: for a database, for
     * its clients, or for the kid itself. So it must not wait for a slot. While a kid computes, its order is open.
     */
    stretches: false,
    /** How long the kid may take. Known once it is up. */
    patience: patienceWith(settings, 0, false),
    /** How many connections the kid has in slots: the sum over `holds`. */
    held: 0,
    holds: [] as Hold[],
    /** Connections that wait for their next request, without a slot; and requests that wait for a slot. */
    parked: 0,
    waiting: 0,
    /** Whether its clients give up, and how many requests wait in its queue: see newest-first.ts. */
    overload: 'off' as OverloadLevel,
    queued: 0,
    /** How many listeners it had when it was told `lifo`, and for which it has said `queues`. */
    lifoSentFor: undefined as number | undefined,
    queuesAt: [] as ListenerNumber[],
    /** How many notices of pressure or room the kid was sent since it last said anything. */
    unheard: 0,
    /** When the kid was last told that other kids have room, and whether it was told to end its parked connections. */
    toldRoomAt: -never,
    toldUnpark: false,
    /** The kid's detached connections. */
    detached: 0,
    /** Whether the kid can say who its clients are. */
    tellsClients: false,
    /** Set while the kid reports its connections: how many it has named so far. */
    reporting: undefined as { named: number } | undefined,
    order: undefined as Order | undefined,
    /** The listeners that its program serves; undefined if it serves all. */
    listensAt: settings.programsListen ? new Set<ListenerNumber>() : undefined,
    /** Whether the kid answers pings, the one that it has not answered, and when the last was sent that it has. */
    takesPings: false,
    ping: undefined as Ping | undefined,
    answeredPing: -never,
    /** Since when somebody has stopped it to look into it; otherwise undefined. */
    inspectedAt: undefined as number | undefined,
    /** Whether the kid takes standing orders, and whether it has declined one since it became busy. */
    takesStanding: false,
    hasDeclined: false,
    /** Whether the kid is worth an order for several connections: the last one was short, and it has found connections since. */
    isQuick: false,
    /** When the kid last said something. */
    heardAt: now,
    /**
     * While pending, the kid must be up by then; a server that says nothing counts as up from then on. While leaving, it must be
     * gone. Otherwise Infinity.
     */
    deadline: now + (commanded ? readyTimeout : livesFor),
    /** Why the kid is killed if the deadline passes. */
    overdue: 'ready timeout' as KillReason,
    /** It was not up in time, and has heard that it must end. */
    wasAsked: false,
    /** When it was last told for how long the kid had no core, and how long its clock has stood since: see clock.ts. */
    clockedAt: now,
    stood: 0,
    /** Higher if the kid became idle more recently. Used to choose kids. */
    lastIdle: 0,
    /**
     * How many connections the kid has completed and accepted, and how many it may accept in its life. From `successorAt` on it is
     * to be replaced.
     */
    served: 0,
    taken: 0,
    takesAtMost,
    successorAt: Math.max(1, Math.floor(takesAtMost * successorPart)),
    /** When the kid becomes too old; Infinity for never. */
    oldAt: now + limitOf(maxAge, maxConnectionsJitter, number),
    /**
     * Why the kid is to be replaced, or empty. Such a kid does not count in the pool's size, and leaves when its successor is
     * up.
     */
    outgoing: '',
    /**
     * Whether the kid is at fault if it ends: it has not accepted anything yet and was not told to leave, or it was killed for
     * what it did. Nothing is known of servers that accept by themselves.
     */
    atFault: commanded,
    saidLeaving: false,
    hungUp: false,
    /**
     * For each listener: empty answers in a row while connections waited that others accepted, and how many connections kids had
     * accepted at the last of them.
     */
    emptyAnswers: new Array<number>(listeners).fill(0),
    acceptedThen: new Array<number>(listeners).fill(0),
    /** For each listener: the attempt in which the kid last answered 0. */
    emptyAttempt: new Array<number>(listeners).fill(-1),
  }
}

/** Whether a kid may be ordered for connections of this listener. */
export function listensAt({ listensAt: places }: Kid, listener: ListenerNumber): boolean {
  return places === undefined || places.has(listener)
}

/** Whether a kid can have so many more connections at work: as many as it has slots, or any number if it stretches. */
export function canHold({ held, slots, stretches }: Kid, more: number): boolean {
  return stretches || held + more <= slots
}

/** Whether all slots are taken. Then a kid gets no order, unless it stretches and no other has room. */
export function isFull({ held, fullAt }: Kid): boolean {
  return held >= fullAt
}
