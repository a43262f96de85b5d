/** The record of a unit: a kid whose app has called `cluster.fork()`, and its workers. */

import type { KidNumber } from '../id-types.js'

/** The conditions for a unit's startup, in addition to the settings. */
export interface UnitStartRules {
  /** If false, the unit can be up without any listener. */
  readonly hasClients: boolean
  /** Whether one of its processes must call `process.send('ready')`. */
  readonly awaitsReadyMessage: boolean
  /** The release is being tested, by `--check` or in an upgrade, so any crash rejects it. */
  readonly isTrialRun: boolean
  /** In an upgrade, how many listening workers the old parent has. Otherwise 0. */
  readonly oldParentWorkerCount: number
  /** Without these it is not up while old kids serve. */
  readonly requiredPorts?: readonly RequiredPort[]
}

/** A port or a socket's path, and the listeners that were there when the unit began. */
export interface RequiredPort {
  readonly port: number | string
  readonly listeners: readonly number[]
}

/** The state of a unit, stored in its primary's record. */
export interface ClusterUnit extends ReturnType<typeof newClusterUnit> {}

export function newClusterUnit(rules: UnitStartRules, now: number) {
  return {
    rules,
    forkedAt: now,
    /** When one of its processes last began to listen, and when a worker last finished loading. */
    listenedAt: now,
    loadedAt: now,
    /** The processes that have sent 'ready' during the start. */
    readyKids: [] as KidNumber[],
    /** How many workers have crashed during the start. */
    startCrashes: 0,
    /** Set when the start is complete. Until then none of its processes takes orders. */
    hasStarted: false,
    /** The time from the first fork until the unit listened on all its ports. */
    startupMs: 0,
    /** How many workers it had when it came up; Infinity if it has not come up as a unit. */
    initialWorkerCount: Number.POSITIVE_INFINITY,
    /** The crash times of the workers that the primary has not replaced yet. */
    crashedAt: [] as number[],
    /** When a worker last exited or closed a server. Another worker may take over its ports. */
    vacatedAt: Number.NEGATIVE_INFINITY,
    /** The event loop of the primary has been blocked for longer than `hangTimeout`. */
    isHung: false,
  }
}
