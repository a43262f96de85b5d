/** Emits the event `health` when the health turns bad or worse, and when it has recovered. */

import { performance } from 'node:perf_hooks'
import type { ParentFeature } from '../../parent/loop/features.js'
import type { ServerView } from '../../parent/server/server-view.js'
import type { AdminInputs } from './inputs.js'
import { StatusCollector } from './report/collector.js'
import { type HealthFinding, noKidCanStartFinding } from './report/findings.js'
import type { Health } from './report/health.js'
import { buildServerReport } from './report/report.js'

/** A recovery is reported only after this long, so that a flapping server sends no more events. */
const minRecoveryMs = 30_000
/** An older crash does not explain why the health has just turned bad. */
const maxCrashAgeMs = 60_000

/**
 * The kind of a health. `machine` is bad only because of the machine's CPU or memory, `kids`
 * because kids keep crashing, and `outage` because none can start.
 */
export type HealthReading = Health['kind'] | 'machine' | 'kids' | 'outage'

/** An alert never hides a more severe one. */
const severities = { good: 0, machine: 1, bad: 2, kids: 3, outage: 4 } as const

/** What has been reported, and since when that has been over. */
export interface AlertState {
  readonly reported: Exclude<HealthReading, 'warn'>
  /** Since when all readings have been less severe than `reported`, and since when good. */
  readonly betterSince?: number
  readonly goodSince?: number
}

/** The state after one reading. A warning, such as "Starting", is evidence for neither side. Pure. */
export function nextAlertState(state: AlertState, reading: HealthReading, now: number): AlertState {
  const { reported, betterSince = now, goodSince = now } = state
  if (reading === 'warn') return state
  if (severities[reading] >= severities[reported]) return { reported: reading }
  // Kids that start and then crash have not ended the outage.
  if (reading === 'kids') return { reported }
  if (reading === 'good' && now - goodSince >= minRecoveryMs) return { reported: 'good' }
  // Stray errors may prevent a full recovery for hours, and must not hide the next outage.
  const haveKidsRecovered =
    severities[reported] >= severities.kids && now - betterSince >= minRecoveryMs
  const next: AlertState = { reported: haveKidsRecovered ? 'bad' : reported, betterSince }
  return reading === 'good' ? { ...next, goodSince } : next
}

/** Whether a change of the state is worth an event: it is for the worse, or a full recovery. Pure. */
export function needsHealthEvent(previous: AlertState, { reported }: AlertState): boolean {
  if (reported === 'good') return previous.reported !== 'good'
  return severities[reported] > severities[previous.reported]
}

function toReading({ kind, title }: Health, findings: readonly HealthFinding[]): HealthReading {
  if (kind !== 'bad') return kind
  if (title === noKidCanStartFinding.title) return 'outage'
  const about = findings.find((finding) => finding.title === title)?.about
  if (about === 'kids') return 'kids'
  return about === 'processors' || about === 'memory' ? 'machine' : 'bad'
}

/**
 * Reads the health once a second while the event has a listener. Without an admin interface there
 * is no `adminCollector`, so the first listener creates a collector of its own.
 */
export function emitHealthEvents(
  server: ServerView,
  inputs: AdminInputs,
  adminCollector: StatusCollector | undefined,
): ParentFeature {
  let alert: AlertState = { reported: 'good' }
  let ownCollector: StatusCollector | undefined
  const hasListener = (): boolean => server.listenerCount('health') > 0
  const getCollector = (): StatusCollector => {
    if (adminCollector !== undefined) return adminCollector
    ownCollector ??= new StatusCollector(server, inputs)
    return ownCollector
  }
  return {
    onKidExit(kid, exit, ending) {
      if (adminCollector === undefined && hasListener())
        getCollector().recordExit(kid, exit, ending)
    },
    onTick() {
      if (!hasListener()) return
      // A first start that is not retried ends this parent, which could never report a recovery.
      if (server.state === 'starting' && !server.parent?.state.settings.retriesStart) return
      const collector = getCollector()
      ownCollector?.takeSample()
      const { health, findings, schedule, now } = buildServerReport(collector)
      // Only the result of a run shows whether a job has recovered.
      if (schedule?.runningSince !== undefined) return
      const previous = alert
      alert = nextAlertState(alert, toReading(health, findings), performance.now())
      if (!needsHealthEvent(previous, alert)) return
      const kind = alert.reported === 'good' ? 'good' : 'bad'
      const { readLastCrash } = collector.crashTracker
      void server.parent?.outputFlushed.then(() => {
        const { at = 0, message = '' } = readLastCrash?.() ?? {}
        const error = kind === 'bad' && now - at < maxCrashAgeMs ? message : ''
        server.reporter.emit('health', { ...health, kind, error })
      })
    },
    close: () => ownCollector?.eventFeed.close(),
  }
}
