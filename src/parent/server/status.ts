/** Builds the server's status as plain data: kids, listeners and counters. */

import { performance } from 'node:perf_hooks'
import { type Counters, newCounters } from '../../core/counters.js'
import type { OldConnection } from '../../core/events.js'
import { hasBeenUp } from '../../core/kids/ending.js'
import { getKidState, type KidState } from '../../core/kids/kid-states.js'
import { totalOverloadMs } from '../../core/listeners/overload.js'
import type { Phase } from '../../core/state.js'
import type { KidView } from '../../core/state-view.js'
import { formatListenAddress } from '../../options/listen-address.js'
import {
  type BacklogStats,
  type Listener,
  readBacklogStats,
} from '../../system/sockets/listeners.js'
import type { Parent } from '../loop/parent.js'
import type { ParentView } from '../loop/parent-view.js'
import type { ReleaseStatus } from '../loop/releases.js'
import type { KidLogInfo } from '../reporting/log-lines.js'
import { type CanaryStatus, getCanaryStatus } from './canary-status.js'

/** A kid's state in the status. A `booked` kid is shown as `busy`. */
export type DisplayedKidState = Exclude<KidState, 'booked' | 'gone'>

/** The status of one kid. */
export interface KidStatus {
  /** The kid's number, as in the log. Never reused. */
  readonly number: number
  /** The kid's 0-based index in the pool. A kid and its starting successor share an index. */
  readonly index: number
  /** Undefined while the kid is being spawned. */
  readonly pid: number | undefined
  /** 1 for the initial kids, and incremented by each reload. */
  readonly generation: number
  /** `pending`, `idle`, `ordered`, `late`, `busy`, `leaving` or `killed`. */
  readonly state: DisplayedKidState
  /** Whether the kid is busy and already has a standing order. */
  readonly booked: boolean
  /** Slots in use. */
  readonly held: number
  /** The total number of slots; 0 until the kid is up. */
  readonly slots: number
  /** False if the kid serves any number of requests, as an app does unless `slots` is set. */
  readonly hasSlotLimit?: boolean
  /** Connections that are kept alive without a slot. */
  readonly parked: number
  /** Requests that are waiting in the kid, for a slot or in its LIFO queue, approximately. */
  readonly waiting: number
  /** Detached connections, which stay open without a slot. */
  readonly detached: number
  /** Connections that the kid has completed. */
  readonly served: number
  /** When the kid entered its state, as Unix time in milliseconds. */
  readonly since: number
  /**
   * Since when its event loop has been blocked, as Unix time in milliseconds. Undefined if it is
   * not.
   */
  readonly blockedSince: number | undefined
  /**
   * The label of its oldest labeled connection, or else the method and path of its current
   * requests. Empty if there are none.
   */
  readonly label: string
}

/** The status of one listener. */
export interface ListenerStatus {
  /** The name given in `listen`, or else the address. */
  readonly name: string
  /** `host:port`, `[v6]:port` or `unix:/path`. */
  readonly address: string
  /**
   * Connections in the backlog now; for a Unix socket, 1 means at least one.
   */
  readonly waiting: number
  /** The backlog limit. Undefined if the system does not report it, as for Unix sockets. */
  readonly limit: number | undefined
  /**
   * Connection attempts that were dropped because the backlog was full; clients retry them.
   * Undefined if the system does not report it.
   */
  readonly overflows: number | undefined
  /** Connections that kids have accepted from this listener. */
  readonly accepted: number
}

/** The fields of `Counters`, together with the following ones. */
export interface StatusCounters extends Readonly<Omit<Counters, 'kills'>> {
  /** How many kids were killed, by reason. */
  readonly kills: Readonly<Record<string, number>>
  /** Open connections, including parked and detached ones. */
  readonly held: number
  /** Log lines that were dropped. */
  readonly logDropped: number
}

/** What `status()` returns, as plain data. */
export interface ServerStatus {
  /** `new` before `start`, and then `running`, `parked`, `draining`, `leaving` or `stopped`. */
  readonly phase: Phase | 'new'
  /** The serving release and the previous one. Undefined before `start`. */
  readonly release?: ReleaseStatus
  /** The new release that a reload is testing on real traffic, if any. */
  readonly canary?: CanaryStatus | undefined
  /** Every kid that is alive. */
  readonly kids: readonly KidStatus[]
  /** How many kids are in each state. */
  readonly states: Readonly<Record<DisplayedKidState, number>>
  /** Always empty, because each kid is a new process. */
  readonly zygotes: readonly { readonly generation: number; readonly pid: number | undefined }[]
  /** Every listener, in the order of the `listen` option. */
  readonly listeners: readonly ListenerStatus[]
  /** Totals since the start. Invariant: `accepted = done + cut + skipped + held + lost`. */
  readonly counters: StatusCounters
  /**
   * The total milliseconds in which connections were waiting and all kids were busy. With many
   * short connections, standing orders make it rise at moderate load too.
   */
  readonly overloadedFor: number
  /** Whether clients are giving up, so that kids serve the newest request first. */
  readonly newestFirst: boolean
}

/** Reads the status of a server, which need not have started. @internal */
export function readStatus(
  parent: Parent | undefined,
  listeners: readonly Listener[],
  logDropped: number,
): ServerStatus {
  if (parent === undefined) return unstartedStatus
  parent.pullJournals()
  const { state } = parent
  const now = performance.now()
  const epoch = Date.now() - now
  const depths = parent.backlogLengths()
  // A kid that is starting has not reported this yet, so use the other kids' value.
  const hasSlotLimit = ![...state.kids.values()].some((kid) => kid.canOvercommit)
  const kids = [...state.kids.values()].map((kid) => ({
    number: kid.number,
    index: kid.index,
    pid: parent.pidOf(kid.number),
    generation: kid.generation,
    state: displayedKidState(kid),
    booked: getKidState(kid) === 'booked',
    held: kid.held,
    slots: kid.slots,
    hasSlotLimit,
    parked: kid.parked,
    waiting: kid.waiting + kid.queued,
    detached: kid.detached,
    served: kid.served,
    since: Math.round(epoch + kid.since),
    blockedSince: kid.ping?.isLate ? Math.round(epoch + kid.ping.timeoutStartedAt) : undefined,
    label: getKidLabel(parent, kid),
  }))
  return {
    phase: state.phase,
    release: parent.releases.status(state),
    canary: getCanaryStatus(state, epoch),
    kids,
    states: countKidStates(state.kids.values()),
    zygotes: [],
    listeners: listeners.map((listener, number) => ({
      name: listener.name,
      address: formatListenAddress(listener.address),
      waiting: Math.max(0, depths[number] ?? 0),
      ...(state.listeners[number]?.open === true ? readBacklogStats(listener) : unknownBacklog),
      accepted: state.listeners[number]?.accepted ?? 0,
    })),
    counters: {
      ...state.counters,
      kills: { ...state.counters.kills },
      held: kids.reduce((sum, kid) => sum + kid.held + kid.parked + kid.detached, 0),
      logDropped,
    },
    overloadedFor: Math.round(totalOverloadMs(state, now)),
    newestFirst: state.isNewestFirst,
  }
}

/** How many kids are in each state, as users see it. @internal */
export function countKidStates(kids: Iterable<KidView>): ServerStatus['states'] {
  const states = { ...zeroKidsByState }
  for (const kid of kids) states[displayedKidState(kid)]++
  return states
}

function displayedKidState(kid: KidView): DisplayedKidState {
  const state = getKidState(kid)
  // A kid with a queue may have free slots, but no time for them.
  return state === 'booked' || (state === 'idle' && kid.queued > 0) ? 'busy' : state
}

/** Collects what the log shows about a kid. @internal */
export function getKidLogInfo(parent: ParentView | undefined, number: number): KidLogInfo {
  const kid = parent?.state.kids.get(number)
  const { pid, spawnedAt = performance.now() } = parent?.processOf(number) ?? {}
  const hold = kid?.activeBatches[0]
  return {
    processSummary: '',
    ...parent?.getKidActivity(number),
    pid,
    ageMs: Math.round(performance.now() - spawnedAt),
    wasUp: kid === undefined || hasBeenUp(kid),
    hasShutdownCode: kid?.hasShutdownCode === true,
    usedSlots: kid?.held ?? 0,
    extensionMs: hold ? hold.dueAt - hold.startedAt - kid.timeouts.connectionTimeoutMs : 0,
    label: kid === undefined ? '' : getKidLabel(parent, kid),
  }
}

/** The handler's label for the kid's oldest labeled connection, or else the kid's activity. */
function getKidLabel(parent: ParentView | undefined, { number, activeBatches }: KidView): string {
  return labelOrActivity(parent, number, activeBatches.find(({ label }) => label !== '')?.label)
}

/** Returns `label`, or the kid's activity if the label is empty. */
export function labelOrActivity(parent: ParentView | undefined, kid: number, label = ''): string {
  return label || (parent?.getKidActivity(kid).label ?? '')
}

/**
 * Fills in the kid's activity for connections that the handler has not labeled. It names all
 * requests of the kid, so only the first such connection of each kid is kept.
 */
export function withActivityLabels(
  parent: ParentView | undefined,
  held: readonly OldConnection[],
): OldConnection[] {
  const describedKids = new Set<number>()
  return held.flatMap((connection) => {
    if (connection.label !== '') return connection
    if (describedKids.has(connection.kid)) return []
    const label = labelOrActivity(parent, connection.kid)
    if (label !== '') describedKids.add(connection.kid)
    return { ...connection, label }
  })
}

/** Used for a closed listener, whose fd may already refer to another file. */
const unknownBacklog: BacklogStats = { limit: undefined, overflows: undefined }

const zeroKidsByState = { pending: 0, idle: 0, ordered: 0, late: 0, busy: 0, leaving: 0, killed: 0 }

const unstartedStatus: ServerStatus = {
  phase: 'new',
  kids: [],
  states: zeroKidsByState,
  zygotes: [],
  listeners: [],
  counters: { ...newCounters(), kills: {}, held: 0, logDropped: 0 },
  overloadedFor: 0,
  newestFirst: false,
}
