/** The state of the core: kids, listeners and counters. Only the step function changes it. */

import { InternalError } from '../common/errors.js'
import { newCounters } from './counters.js'
import type { KidNumber, ListenerNumber } from './id-types.js'
import type { Kid, Predrain } from './kids/kid-record.js'
import { newMisbehaviorBudget, newRestartBudget } from './kids/restart-budget.js'
import { newListenerState } from './listeners/listener-record.js'
import { newCrashLoop } from './pool/crash-loop.js'
import type { KidTimes, PoolLoad } from './pool/load.js'
import type { MemoryReading } from './pool/memory.js'
import { newIdleLowWaterMark, newSpawnRate } from './pool/pool.js'
import type { SlotHistory } from './pool/slot-load.js'
import type { Rollout } from './rollout/rollout-record.js'
import type { CoreSettings } from './settings.js'

/** The lifecycle phase of a server. */
export type Phase =
  | 'running' // kids are starting or serving
  | 'parked' // no kids, but the listeners stay open
  | 'draining' // a graceful stop is serving the backlog
  | 'leaving' // the listeners are closed, and kids are finishing their connections
  | 'stopped' // every kid has exited

/** The whole state. Each nested group is owned by one file; shared fields are at the top level. */
export interface State extends ReturnType<typeof newState> {}

const never = Number.POSITIVE_INFINITY

/** Creates the initial state of a server. */
export function newState(settings: CoreSettings, firstKid: KidNumber = 1) {
  return {
    settings,
    phase: 'running' as Phase,
    kids: new Map<KidNumber, Kid>(),
    listeners: settings.isBacklogLengthKnown.map((known, number) =>
      newListenerState(number, known),
    ),
    /** The listener that comes first in the next round. */
    nextListener: 0 as ListenerNumber,
    counters: newCounters(),
    /**
     * The next numbers for kids and orders, the highest `lastUsedAt` of a kid, and how often a
     * failing kid has yielded to the others.
     */
    numbers: { nextKid: firstKid, nextSeq: 1, lastUseAt: 0, lastYield: 0 },
    /** When the next turn must run even without an event. Computed at the end of each turn. */
    nextTurnAt: never,
    /**
     * When the last step ran, and when the parent last resumed from a suspension. See
     * deadline-clock.ts.
     */
    lastStepAt: 0,
    wokeAt: Number.NEGATIVE_INFINITY,
    /** When to check for blocked kids next. Owned by blocked-kids.ts. */
    nextBlockedCheckAt: never,
    /** The state of the pool. Owned by sizing.ts. */
    pool: {
      /** How many initial kids of a start or reload have yet to be spawned. */
      initialKidsLeft: settings.startKids,
      /** Whether any kid has ever been up. True from the start for a pool that starts empty. */
      hasEverBeenUp: settings.startKids === 0,
      /** The failed attempts of the first start, and their spawns. Owned by first-start.ts. */
      failedAttempts: 0,
      spawnsBeforeAttempt: 0,
      /** Whether an attempt has run for long without listening. Owned by portless-apps.ts. */
      hasRunWithoutPort: false,
      finished: newFinishedKids(),
      /** When a kid was last spawned. */
      lastSpawnAt: Number.NEGATIVE_INFINITY,
      budget: newRestartBudget(),
      misbehaviorBudget: newMisbehaviorBudget(),
      crashLoop: newCrashLoop(),
      /** Owned by delayed-restarts.ts. */
      delayedRestarts: [] as readonly DelayedRestart[],
      spawnRate: newSpawnRate(),
      /** Connections that kids have accepted beyond their slots since the last turn. */
      excess: 0,
      idleLowWater: newIdleLowWaterMark(),
      /** Whether `poolFull` has been reported. */
      poolFullReported: false,
      /** The latest memory reading; undefined if memory does not limit the pool. */
      memory: undefined as MemoryReading | undefined,
      /** Whether `memoryShort` has been reported. */
      memoryShortReported: false,
      /** How many kids `ulimit -u` and `pids.max` allow, and whether `tasksShort` was reported. */
      kidsThatFitTasks: never,
      tasksShortReported: false,
      /** Whether `waitingRequests` has been reported. */
      waitingRequestsReported: false,
      /** The largest size since a kid last retired, and the last growth. Owned by growth.ts. */
      reachedSize: 0,
      lastGrowth: undefined as { size: number; load: PoolLoad | undefined } | undefined,
      /** The size that the pool returns to after exits. A spawn beyond it enlarges the pool. */
      establishedSize: 0,
      /** The samples of the load. Owned by load-sampling.ts. */
      load: {
        sampledAt: Number.NEGATIVE_INFINITY,
        timesByKid: new Map() as ReadonlyMap<KidNumber, KidTimes>,
        /** Undefined if the kids cannot be measured. */
        latest: undefined as PoolLoad | undefined,
        usefulSizes: [] as { at: number; size: number }[],
        slotHistory: { computingMs: 0, waitingMs: 0 } as SlotHistory,
        cores: 0,
      },
      /** The pool is frozen while a kid with a lower number is up. Owned by freeze.ts. */
      frozenBeforeKid: 0 as KidNumber,
      /** Whether the freeze ends when a later kid starts, and not only with a reload. */
      thawsOnStart: false,
    },
    /** Overload: connections are waiting, and no kid can accept them. Owned by overload.ts. */
    overload: {
      /** When the current overload began; undefined if there is none. */
      beganAt: undefined as number | undefined,
      /**
       * Since when clients have been waiting with no kid idle or starting. Late kids may still have
       * room.
       */
      unattendedSince: undefined as number | undefined,
      /** When an overload was last observed. */
      lastSeenAt: 0,
      /** Whether a slot has been free since then. */
      hadFreeSlot: true,
      /** When the reported overload began; undefined if none is reported. */
      reportedSince: undefined as number | undefined,
      /** Total milliseconds of overload, excluding the current period. */
      total: 0,
      /** When `pressure` was last sent, and whether that was in the current period. */
      pressureSentAt: Number.NEGATIVE_INFINITY,
      pressureSent: false,
    },
    /** Set while a server that has been up has no kid to serve clients. Owned by outage.ts. */
    outage: undefined as { readonly since: number; hasFailedStart: boolean } | undefined,
    /** Whether a new parent is starting, whose kids may serve the waiting connections. */
    isUpgrading: false,
    /**
     * LIFO mode: clients are giving up, so requests are queued in kids. Owned by newest-first.ts.
     */
    isNewestFirst: false,
    /** Whether a kid has ever reported an overload. Otherwise a turn need not search for one. */
    hasOverloadReports: false,
    /** Whether an app has ever forked. Otherwise a turn need not search for units. */
    hasUnits: false,
    /** Whether a kid may be on its last job or on standby. Owned by last-job.ts. */
    hasJobsToSupervise: false,
    /** Whether any kid was draining at the end of the last turn. */
    hasDrainingKids: false,
    /** Set while one copy keeps serving before its drain. Owned by predrain.ts. */
    predrain: undefined as Predrain | undefined,
    /** Whether an upgrade parks the server when that wait has ended. Owned by stopping.ts. */
    isParkPending: false,
    /** Whether a kid may be in rotation after a failure. Owned by failing-kids.ts. */
    mayHaveRotation: false,
    /** The generations of kids. Owned by rollout.ts. */
    generations: {
      /** The generation that new kids belong to, and the highest generation number so far. */
      current: 1,
      last: 1,
      /** The latest generation that has had a kid up; 0 if there is none. */
      proven: 0,
      /** The generations whose app forks. Only the current and the previous one are kept. */
      forking: [] as readonly number[],
    },
    /** The reload in progress. Owned by rollout.ts. */
    rollout: undefined as Rollout | undefined,
    /**
     * The time of the last request, and the number of responses that kids have counted. For
     * canary.ts and failing-kids.ts.
     */
    traffic: { lastAt: Number.NEGATIVE_INFINITY, responses: 0 },
    /** The state of a stop or handover. Owned by stopping.ts. */
    shutdown: {
      /** When the stop began. */
      since: never,
      /** While stopping: the deadline by which every kid must have exited. */
      stopBy: never,
      /** The size to which a graceful stop refills the pool, and when: stop-replacements.ts. */
      poolSize: 0,
      nextSpawnAt: Number.NEGATIVE_INFINITY,
      /** The number of the first kid that is spawned for that. */
      firstReplacement: 0 as KidNumber,
      /** SIGINT has begun the stop, which may still be delayed. */
      isInterrupted: false,
      /** A quick stop: open connections are dropped. */
      isQuick: false,
      /** None of the initial kids came up, so the server stopped itself. */
      gaveUp: false,
      /** Another parent serves the listeners now. */
      handedOver: false,
      /** The kids drain for a handover, and no stop has followed it. */
      isOnlyHandover: false,
    },
  }
}

/** A kid that has exited, and may be replaced at `dueAt`. */
export interface DelayedRestart extends Readonly<Pick<Kid, 'index' | 'isPrimary'>> {
  readonly dueAt: number
  /** The pool's size before the exit, including the kids that waited. */
  readonly poolSize: number
}

/** The kids of the current generation that have exited and are not replaced: auto-restart.ts. */
export function newFinishedKids() {
  return { indexes: [] as number[], failures: 0, isReported: false }
}

/** Returns a kid's record. An unknown number is a bug in the parent, and throws InternalError. */
export function getKid(state: State, number: KidNumber): Kid {
  const kid = state.kids.get(number)
  if (kid === undefined) throw new InternalError(`no kid ${number} in the scoreboard`)
  return kid
}

/** Returns a listener's record. Throws InternalError for an unknown number. */
export function getListener<Record>(
  state: { readonly listeners: readonly Record[] },
  number: ListenerNumber,
): Record {
  const listener = state.listeners[number]
  if (listener === undefined) throw new InternalError(`no listener ${number}`)
  return listener
}

/** Whether the server has closed its listeners for good. A status says `new` before the start. */
export function hasClosedListeners({ phase }: { readonly phase: Phase | 'new' }): boolean {
  return phase === 'leaving' || phase === 'stopped'
}

/** Whether a kid has clients or detached connections to report, and can still be reached. */
export function canRequestReport(kid: Kid): boolean {
  const hasReportable = kid.detached > 0 || (kid.reportsClients && kid.held > 0)
  return hasReportable && kid.stage !== 'killed' && !kid.hasClosedPipe
}

/** Whether connections may be waiting. A listener is watched only while its backlog is empty. */
export function mayHaveBacklog({ listeners }: State): boolean {
  return listeners.some(({ open, watched }) => open && !watched)
}

/** Whether a turn needs the length of this listener's backlog. */
export function needsBacklogLength(state: State, number: ListenerNumber, now: number): boolean {
  const listener = getListener(state, number)
  if (!listener.open || listener.watched || !state.settings.takesOrders) return false
  // During a stop, the connections in the backlog must be served even if the listener is backing
  // off.
  return now >= listener.backoffUntil || state.phase === 'draining'
}
