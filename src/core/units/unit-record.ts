/** The record of a unit: a kid whose program has called `cluster.fork()`, and its workers. */

import type { KidNumber } from '../numbers.js'

/** What the start of a unit depends on, besides the settings. */
export interface StartRules {
  /** If not, the unit is up without listening anywhere. */
  readonly hasClients: boolean
  /** Whether one of its processes must call `process.send('ready')`. */
  readonly awaitsReady: boolean
  /** The release is on trial, in `--check` or in an upgrade, so any crash rejects it. */
  readonly isTrial: boolean
}

/** It belongs to the record of the primary. */
export interface Unit extends ReturnType<typeof newUnit> {}

export function newUnit(rules: StartRules, now: number) {
  return {
    rules,
    forkedAt: now,
    /** When one of its processes last began to listen, and when a worker last finished loading. */
    listenedAt: now,
    loadedAt: now,
    /** The processes that have sent 'ready' during the start. */
    saidReady: [] as KidNumber[],
    /** How many workers have crashed during the start. */
    startCrashes: 0,
    /** Set when the start is complete. Until then none of its processes takes orders. */
    hasStarted: false,
    /** How long it took from the first fork until it listened everywhere. */
    startupMs: 0,
    /** When the workers crashed for which the primary has not forked a replacement. */
    crashedAt: [] as number[],
    /** When a worker last ended or closed a server. Another one may take over its ports. */
    vacatedAt: Number.NEGATIVE_INFINITY,
    /** The event loop of the primary has been blocked for longer than `hangTimeout`. */
    isHung: false,
  }
}
