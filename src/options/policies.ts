/**
 * The policies: rules that an option's value alone does not decide, because they also depend on
 * whether the user has set it. No code outside this folder asks that.
 */

import type { RequestTimeoutName } from './request-limits.js'

/** `--print-config` shows these, and docs/reference/policies.md explains them to users. */
export interface Policies {
  /** Whether only the descriptor limit bounds a kid's connections, and slots merely rank kids. */
  readonly hasNoSlotLimit: boolean
  /** Whether `maxDetached` does not apply. */
  readonly hasNoDetachedLimit: boolean
  /** Whether a lack of idle kids is not enough for the pool to grow: see core/pool/load.ts. */
  readonly growsWithLoad: boolean
  /** The same for kids with one slot: see core/pool/slot-load.ts. */
  readonly stopsAtFullCores: boolean
  /** Whether the pool stays below `maxKids` if memory is short. */
  readonly limitsPoolByMemory: boolean
  /** Whether kids take turns at new sticky sessions, before `pick` applies. */
  readonly spreadsSessions: boolean
  /** Whether `acceptTimeout` also applies to a kid that is only blocked or stopped. */
  readonly killsBlockedKids: boolean
  /** Whether `hangTimeout` also kills a kid that delays no other client. */
  readonly killsAnyHungKid: boolean
  /** Whether `readyTimeout` applies. */
  readonly limitsStartTime: boolean
  /** Whether the first start of an app without a port, such as a bot, is retried without limit. */
  readonly retriesPortlessApp: boolean
  /** Whether waiting connections are closed in an outage: see core/listeners/outage.ts. */
  readonly shedsInOutage: boolean
  /** Whether the write of a client that has gone is skipped without proof that it has waited. */
  readonly skipsWritesWithoutProof: boolean
  /** Whether an app gets abandoned requests even in an overload. */
  readonly servesAbandonedRequests: boolean
  /** Whether `drainGrace` applies as it is, even in a stop, and undefined means off. */
  readonly waitsFullDrainGrace: boolean
  /** Whether `leaveTimeout` limits the job of a recycled kid: see core/kids/last-job.ts. */
  readonly limitsLastJob: boolean
  /** The timeouts that apply as they are, whatever the app sets on its own HTTP server. */
  readonly overriddenTimeouts: readonly RequestTimeoutName[]
  /** Whether a log file that `--daemon` chooses gets a default size limit. */
  readonly rotatesDaemonLog: boolean
  readonly rotatesDaemonAccessLog: boolean
  /** Whether the log reports once that `logLevel` hides records of the app. */
  readonly reportsHiddenRecords: boolean
  /** Whether the log of an overload may advise more slots. */
  readonly suggestsSlots: boolean
  /** Whether the time scale of the tests multiplies `lateAfter`: see system/time-scale.ts. */
  readonly scalesLateAfter: boolean
}
