/** Emits the event `health`, once when the health turns bad and once when it has recovered. */

import { performance } from 'node:perf_hooks'
import type { ParentFeature } from '../../parent/loop/features.js'
import type { ServerView } from '../../parent/server/server-view.js'
import type { AdminInputs } from './inputs.js'
import { StatusCollector } from './report/collector.js'
import type { Health } from './report/health.js'
import { buildServerReport } from './report/report.js'

/** A recovery is reported only after this long, so that a flapping server sends no more events. */
const minRecoveryMs = 30_000
/** An older crash does not explain why the health has just turned bad. */
const maxCrashAgeMs = 60_000

/** The health that was last reported and, while that is bad, since when it has been good again. */
export interface AlertState {
  readonly kind: 'good' | 'bad'
  readonly goodSince?: number
}

/** The state after one reading. A warning, such as "Starting", is evidence for neither. Pure. */
export function nextAlertState(state: AlertState, kind: Health['kind'], now: number): AlertState {
  if (kind === 'bad') return { kind }
  if (kind === 'warn' || state.kind === 'good') return state
  const { goodSince = now } = state
  return now - goodSince >= minRecoveryMs ? { kind } : { kind: 'bad', goodSince }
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
  let alert: AlertState = { kind: 'good' }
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
      const { health, crashes, schedule, now } = buildServerReport(collector)
      // Only the result of a run shows whether a job has recovered.
      if (schedule?.runningSince !== undefined) return
      const previousKind = alert.kind
      alert = nextAlertState(alert, health.kind, performance.now())
      if (alert.kind === previousKind) return
      const { at = 0, message = '' } = crashes.last ?? {}
      const error = alert.kind === 'bad' && now - at < maxCrashAgeMs ? message : ''
      server.reporter.emit('health', { ...health, kind: alert.kind, error })
    },
    close: () => ownCollector?.eventFeed.close(),
  }
}
