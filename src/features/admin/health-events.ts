/** Emits the event `health`, once when the health turns bad and once when it has recovered. */

import { performance } from 'node:perf_hooks'
import type { ParentFeature } from '../../parent/loop/features.js'
import type { ServerView } from '../../parent/server/server-view.js'
import type { AdminInputs } from './inputs.js'
import { StatusCollector } from './report/collector.js'
import type { HealthFinding } from './report/findings.js'
import type { Health } from './report/health.js'
import { buildServerReport } from './report/report.js'

/** A recovery is reported only after this long, so that a flapping server sends no more events. */
const minRecoveryMs = 30_000
/** An older crash does not explain why the health has just turned bad. */
const maxCrashAgeMs = 60_000

/** The kind of a health. `machine` is bad only because of the machine's CPU or memory. */
export type HealthReading = Health['kind'] | 'machine'

/** The reading that was last reported and, while that is bad, since when it has been good again. */
export interface AlertState {
  readonly reported: Exclude<HealthReading, 'warn'>
  readonly goodSince?: number
}

/**
 * The state after one reading. A warning, such as "Starting", is evidence for neither side. An alert
 * about a busy machine must not hide a later outage of the app. Pure.
 */
export function nextAlertState(state: AlertState, reading: HealthReading, now: number): AlertState {
  const { reported, goodSince = now } = state
  if (reading === 'warn') return state
  if (reading !== 'good') return { reported: reported === 'bad' ? reported : reading }
  const hasRecovered = reported === 'good' || now - goodSince >= minRecoveryMs
  return hasRecovered ? { reported: 'good' } : { reported, goodSince }
}

function toReading({ kind, title }: Health, findings: readonly HealthFinding[]): HealthReading {
  const about = findings.find((finding) => finding.title === title)?.about
  return kind === 'bad' && (about === 'processors' || about === 'memory') ? 'machine' : kind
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
      const { reported } = alert
      alert = nextAlertState(alert, toReading(health, findings), performance.now())
      if (alert.reported === reported) return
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
