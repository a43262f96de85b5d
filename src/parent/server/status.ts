/** The server's status as plain data: scoreboard, listeners and counters. Made on request. */

import { performance } from 'node:perf_hooks'
import { type Counters, newCounters } from '../../core/counters.js'
import type { HeldConnection } from '../../core/events.js'
import type { Kid } from '../../core/kids/kid-record.js'
import { type KidState, stateOf } from '../../core/kids/kid-states.js'
import { timeOverloaded } from '../../core/listeners/overload.js'
import type { Phase } from '../../core/scoreboard.js'
import { formatListenAddress } from '../../options/listen-address.js'
import { type Backlog, backlogOf } from '../../system/sockets/backlog.js'
import type { Listener } from '../../system/sockets/listeners.js'
import type { Parent } from '../loop/parent.js'
import type { ReleaseStatus } from '../loop/releases.js'
import type { KidRecord } from '../news/log-lines.js'
import { type CanaryStatus, canaryStatusOf } from './canary-status.js'

/** A kid's state, as users see it: a kid that is `booked` is `busy` too. */
export type ShownState = Exclude<KidState, 'booked' | 'gone'>

/** One kid's row of the scoreboard. */
export interface KidStatus {
  /** Its number, as in the log. It is never used again. */
  readonly number: number
  /** Its index in the pool, from 0. While the successor of a kid comes up, both have the same index. */
  readonly index: number
  /** Undefined while it is being spawned. */
  readonly pid: number | undefined
  /** 1 for the kids of the first start; one more with each reload. */
  readonly generation: number
  /** What the parent may do with it now. */
  readonly state: ShownState
  /** Whether it is busy and has its next order already, a standing order. */
  readonly booked: boolean
  /** Slots in use. */
  readonly held: number
  /** Slots that it has; 0 until it is up. */
  readonly slots: number
  /** Connections that are kept alive without a slot. */
  readonly parked: number
  /** Requests that wait in the kid: for a slot, or in its queue while clients are giving up. */
  readonly waiting: number
  /** Detached connections: they live on without a slot. */
  readonly detached: number
  /** Connections that it has completed. */
  readonly served: number
  /** When it entered its state, in milliseconds since 1970. */
  readonly since: number
  /** Since when its event loop has not turned, in milliseconds since 1970. Undefined if it turns. */
  readonly blockedSince: number | undefined
  /**
   * The label of its oldest connection that has one; otherwise the requests that it is answering, by method and path. Empty if
   * there are none.
   */
  readonly label: string
}

/** One listener. */
export interface ListenerStatus {
  /** The name given in `listen`, or else the address. */
  readonly name: string
  /** `host:port`, `[v6]:port` or `unix:/path`. */
  readonly address: string
  /** Connections that wait in its backlog now. For a Unix socket their number is not known: 1 means at least one. */
  readonly waiting: number
  /** How many connections may wait there. Undefined if the system does not tell, as for Unix sockets. */
  readonly limit: number | undefined
  /** How many attempts to connect were dropped because the backlog was full; clients try again. Undefined as above. */
  readonly overflows: number | undefined
  /** Connections that kids have accepted from it. */
  readonly accepted: number
}

/** The counters of a server, as plain data. */
export interface StatusCounters extends Readonly<Omit<Counters, 'kills'>> {
  /** How many kids were killed, by reason. */
  readonly kills: Readonly<Record<string, number>>
  /** Connections accepted and not done, those without a slot included. */
  readonly held: number
  /** Log lines that were lost. */
  readonly logDropped: number
}

/** The status of a server, as plain data. */
export interface ServerStatus {
  /** What the server does now. `new` is before `start`. */
  readonly phase: Phase | 'new'
  /** The release that serves, and the one before it. Undefined before `start`. */
  readonly release?: ReleaseStatus
  /** The new release that a reload is trying on real traffic, if there is one. */
  readonly canary?: CanaryStatus | undefined
  /** Every kid that is alive. */
  readonly kids: readonly KidStatus[]
  /** How many kids are in each state. */
  readonly states: Readonly<Record<ShownState, number>>
  /** Always empty: kids are not copies of other processes any more. */
  readonly zygotes: readonly { readonly generation: number; readonly pid: number | undefined }[]
  /** Every listener, in the order of the option `listen`. */
  readonly listeners: readonly ListenerStatus[]
  /** What has happened since the start. Always `accepted = done + cut + skipped + held + lost`. */
  readonly counters: StatusCounters
  /** For how many milliseconds, in all, connections have waited while no slot was free. */
  readonly overloadedFor: number
  /** Whether clients are giving up, so that kids serve the newest request first. */
  readonly newestFirst: boolean
}

/** Reads the status of a server, or that of one that has not started. @internal */
export function readStatus(
  parent: Parent | undefined,
  listeners: readonly Listener[],
  logDropped: number,
): ServerStatus {
  if (parent === undefined) return unstarted
  const { state } = parent
  const now = performance.now()
  const epoch = Date.now() - now
  const depths = parent.depths()
  const kids = [...state.kids.values()].map((kid) => ({
    number: kid.number,
    index: kid.index,
    pid: parent.pidOf(kid.number),
    generation: kid.generation,
    state: shownState(kid),
    booked: stateOf(kid) === 'booked',
    held: kid.held,
    slots: kid.slots,
    parked: kid.parked,
    waiting: kid.waiting + kid.queued,
    detached: kid.detached,
    served: kid.served,
    since: Math.round(epoch + kid.since),
    blockedSince: kid.ping?.isLate ? Math.round(epoch + kid.ping.since) : undefined,
    label: labelOf(parent, kid),
  }))
  return {
    phase: state.phase,
    release: parent.releases.status(state),
    canary: canaryStatusOf(state, epoch),
    kids,
    states: shownStates(state.kids.values()),
    zygotes: [],
    listeners: listeners.map((listener, number) => ({
      name: listener.name,
      address: formatListenAddress(listener.address),
      waiting: Math.max(0, depths[number] ?? 0),
      ...(state.listeners[number]?.open === true ? backlogOf(listener) : unknownBacklog),
      accepted: state.listeners[number]?.accepted ?? 0,
    })),
    counters: {
      ...state.counters,
      kills: { ...state.counters.kills },
      held: kids.reduce((sum, kid) => sum + kid.held + kid.parked + kid.detached, 0),
      logDropped,
    },
    overloadedFor: Math.round(timeOverloaded(state, now)),
    newestFirst: state.isNewestFirst,
  }
}

/** How many kids are in each state, as users see it. @internal */
export function shownStates(kids: Iterable<Kid>): ServerStatus['states'] {
  const states = { ...noStates }
  for (const kid of kids) states[shownState(kid)]++
  return states
}

function shownState(kid: Kid): ShownState {
  const state = stateOf(kid)
  // A kid with a queue may have free slots, but no time for them.
  return state === 'booked' || (state === 'idle' && kid.queued > 0) ? 'busy' : state
}

/** The record of one kid for the log: its pid, its age in milliseconds, its connections, its label and what it was doing. @internal */
export function recordOf(parent: Parent | undefined, number: number): KidRecord {
  const kid = parent?.state.kids.get(number)
  const { pid, bornAt = performance.now() } = parent?.actions.processOf(number) ?? {}
  return {
    was: '',
    ...parent?.doing(number),
    pid,
    age: Math.round(performance.now() - bornAt),
    wasUp: kid?.slots !== 0,
    held: kid?.held ?? 0,
    label: kid === undefined ? '' : labelOf(parent, kid),
  }
}

/** What the handler says of its oldest connection; otherwise what the kid is doing. */
function labelOf(parent: Parent | undefined, { number, holds }: Kid): string {
  return orDoing(parent, number, holds.find(({ label }) => label !== '')?.label)
}

/** The label, or if there is none, what the kid is doing. */
export function orDoing(parent: Parent | undefined, kid: number, label = ''): string {
  return label || (parent?.doing(kid).label ?? '')
}

/** The same connections. Those for which the handler has no label have what their kid is doing. */
export function withDoing(
  parent: Parent | undefined,
  held: readonly HeldConnection[],
): HeldConnection[] {
  return held.map((each) => ({ ...each, label: orDoing(parent, each.kid, each.label) }))
}

/** The descriptor of a closed listener may be another file by now. */
const unknownBacklog: Backlog = { limit: undefined, overflows: undefined }

const noStates = { pending: 0, idle: 0, ordered: 0, late: 0, busy: 0, leaving: 0, killed: 0 }

const unstarted: ServerStatus = {
  phase: 'new',
  kids: [],
  states: noStates,
  zygotes: [],
  listeners: [],
  counters: { ...newCounters(), kills: {}, held: 0, logDropped: 0 },
  overloadedFor: 0,
  newestFirst: false,
}
