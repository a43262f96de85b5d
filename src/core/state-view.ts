/**
 * The read-only view of the core's state that features get. A field that is not listed here is
 * private to the core. These are only types, so reading through the view costs nothing.
 */

import type { KidNumber } from './id-types.js'
import type { Kid } from './kids/kid-record.js'
import type { ListenerState } from './listeners/listener-record.js'
import type { State } from './state.js'
import type { ClusterUnit } from './units/unit-record.js'

type DeepReadonly<Value> = Value extends number | string
  ? Value
  : Value extends ReadonlySet<infer Member>
    ? ReadonlySet<Member>
    : Value extends object
      ? { readonly [Key in keyof Value]: DeepReadonly<Value[Key]> }
      : Value

type ReadonlyPick<Record, Key extends keyof Record> = DeepReadonly<Pick<Record, Key>>

type KidIdentityKey = 'number' | 'index' | 'generation' | 'isPrimary' | 'isCanary' | 'workerOf'
type KidLifecycleKey = 'stage' | 'since' | 'upAt' | 'replaceReason' | 'deadline' | 'timeouts'
type KidCapacityKey = 'slots' | 'readySlots' | 'fullThreshold' | 'canOvercommit' | 'servedListeners'
type KidLoadKey = 'order' | 'held' | 'activeBatches' | 'parked' | 'waiting' | 'queued' | 'overload'
type KidLivenessKey = 'lastStatusAt' | 'ping' | 'inspectedAt'
type KidExitKey = 'hasShutdownCode' | 'isExitExpected' | 'announcedLeaving'

export interface KidView
  extends ReadonlyPick<
    Kid,
    KidIdentityKey | KidLifecycleKey | KidCapacityKey | KidLoadKey | KidLivenessKey | KidExitKey
  > {
  /** Set while a kid with one slot finishes its job before it is recycled. */
  readonly lastJob: object | undefined
  /** Set once the kid's app has called `cluster.fork()`. */
  readonly unit: ReadonlyPick<ClusterUnit, 'hasStarted'> | undefined
}

export type ListenerView = ReadonlyPick<
  ListenerState,
  'number' | 'open' | 'depthKnown' | 'dequeuedCount' | 'closedBy' | 'listenDelayMs'
>

export interface StateView
  extends ReadonlyPick<State, 'phase' | 'settings' | 'counters' | 'isNewestFirst' | 'rollout'> {
  readonly kids: ReadonlyMap<KidNumber, KidView>
  readonly listeners: readonly ListenerView[]
  readonly isUpgrading: boolean
  readonly predrain: DeepReadonly<State['predrain']>
  readonly numbers: ReadonlyPick<State['numbers'], 'nextKid'>
  readonly generations: ReadonlyPick<State['generations'], 'current' | 'last' | 'forking'>
  readonly overload: ReadonlyPick<
    State['overload'],
    'beganAt' | 'reportedSince' | 'lastSeenAt' | 'total'
  >
  readonly pool: ReadonlyPick<
    State['pool'],
    | 'hasEverBeenUp'
    | 'failedAttempts'
    | 'memory'
    | 'lastGrowth'
    | 'budget'
    | 'misbehaviorBudget'
    | 'crashLoop'
    | 'frozenBeforeKid'
    | 'thawsOnStart'
  >
}

/** The kids of a state or of its view, for queries that return the type that they are given. */
export interface HasKids<Record extends KidView> {
  readonly kids: ReadonlyMap<KidNumber, Record>
}
