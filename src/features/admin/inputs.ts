/** What the admin interface needs from other features. src/features/create-preforker.ts supplies it. */

import type { MemoryReading } from '../../core/pool/memory.js'
import type {
  KidLeaks,
  RequestsReport,
  StatusSource,
} from '../../parent/reporting/feature-stats.js'
import type { InspectorClient } from '../../system/processes/inspector-client.js'

export interface AdminInputs {
  /** The features that add status fields and metrics. */
  readonly statusSources: readonly StatusSource[]
  readonly requestStatistics: RequestStatistics
  /** The current overload, if it has lasted long enough to be logged. */
  currentOverload(): LoggedOverload | undefined
  /** The value to advise for `slots`, if its default causes the current overload. */
  suggestedSlots(): number | undefined
  /** The memory limit that is closest to being reached; undefined if unknown. */
  readMemoryLimit(): MemoryUsage | undefined
  /** Samples the heap of one kid or of all. Omits the kids that cannot be sampled. */
  sampleLeaks(kid: number | undefined, durationMs: number): Promise<KidLeaks[]>
  /** The handlers' own metrics, in the Prometheus text format. */
  appMetrics(): Promise<string>
  /** What the serving generation's reload could not apply, for the caller of that reload. */
  reloadWarnings(): readonly string[]
  /**
   * Starts a run of a scheduled job.
   * @throws UsageError if that is not possible now
   */
  runScheduledJobNow(): void
  /** By kid number. Missing for a kid that cannot be inspected. */
  readonly inspections: ReadonlyMap<number, KidInspection>
}

/** Implemented in features/monitoring/scoreboard/parent/scoreboard-stats.ts. */
export interface RequestStatistics {
  /** Takes one second's sample. `cpuTimeOf` gives the milliseconds of a kid's main thread. */
  takeSample(cpuTimeOf: (kid: number) => number | undefined): void
  /** Takes the sample for a second without requests, and reads no kid. */
  repeatLastSample(): void
  requestStatsOver(seconds: number): RequestsReport | undefined
  /** A percentile in milliseconds since the canary began; undefined if unknown. */
  canaryResponseTime(release: 'new' | 'old', fraction: number): number | undefined
}

/** When the overload began and was last seen, on the `performance.now` clock. */
export interface LoggedOverload {
  readonly beganAt: number
  readonly lastSeenAt: number
}

export type MemoryUsage = Pick<MemoryReading, 'limit' | 'used'>

/** Implemented and documented in features/monitoring/stacks. */
export interface KidInspection {
  readonly stack: {
    capture(): Promise<{ stack: readonly string[]; call: string; whyUnavailable: string }>
  }
  readonly inspector: InspectorAccess
}

/** Opens a kid's inspector for a client. */
export interface InspectorAccess {
  readonly isBusy: boolean
  readonly whyClosed: string
  readonly inspectorNotices: { expectClient(): void }
  withInspector(
    session: (client: InspectorClient) => Promise<void>,
    timeoutMs: number,
  ): Promise<unknown>
}
