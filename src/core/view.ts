/**
 * The read-only view of the core's state that features get. A field that is not listed here is
 * private to the core. These are only types, so reading through the view costs nothing.
 */

import type { Kid } from './kids/kid-record.js'
import type { ListenerState } from './listeners/listener-record.js'
import type { KidNumber } from './numbers.js'
import type { State } from './state.js'
import type { Unit } from './units/unit-record.js'

type DeepReadonly<Value> = Value extends number | string
  ? Value
  : Value extends ReadonlySet<infer Member>
    ? ReadonlySet<Member>
    : Value extends object
      ? { readonly [Key in keyof Value]: DeepReadonly<Value[Key]> }
      : Value

type ViewOf<Record, Key extends keyof Record> = DeepReadonly<Pick<Record, Key>>

type KidIdentity = 'number' | 'index' | 'generation' | 'isPrimary' | 'isCanary' | 'workerOf'
type KidProgress = 'stage' | 'since' | 'upAt' | 'replaceReason' | 'deadline' | 'timeouts'
type KidCapacity = 'slots' | 'readySlots' | 'fullAt' | 'canOvercommit' | 'listensAt'
type KidWork = 'order' | 'held' | 'holds' | 'parked' | 'waiting' | 'queued' | 'overload'
type KidLiveness = 'lastStatusAt' | 'ping' | 'inspectedAt'
type KidExit = 'isExitExpected' | 'announcedLeaving'

export interface KidView
  extends ViewOf<Kid, KidIdentity | KidProgress | KidCapacity | KidWork | KidLiveness | KidExit> {
  /** Set once the kid's program has called `cluster.fork()`. */
  readonly unit: ViewOf<Unit, 'hasStarted'> | undefined
}

export type ListenerView = ViewOf<
  ListenerState,
  'number' | 'open' | 'depthKnown' | 'taken' | 'closedBy' | 'listenDelayMs'
>

export interface StateView
  extends ViewOf<State, 'phase' | 'settings' | 'counters' | 'isNewestFirst' | 'rollout'> {
  readonly kids: ReadonlyMap<KidNumber, KidView>
  readonly listeners: readonly ListenerView[]
  readonly numbers: ViewOf<State['numbers'], 'nextKid'>
  readonly generations: ViewOf<State['generations'], 'current' | 'last' | 'forking'>
  readonly overload: ViewOf<State['overload'], 'began' | 'announced' | 'lastSeen'>
  readonly pool: ViewOf<
    State['pool'],
    'everUp' | 'failedAttempts' | 'memory' | 'budget' | 'faults' | 'frozenBefore' | 'thawsOnStart'
  >
}

/** The kids of a state or of its view, for queries that return the type that they are given. */
export interface KidsOf<Record extends KidView> {
  readonly kids: ReadonlyMap<KidNumber, Record>
}
