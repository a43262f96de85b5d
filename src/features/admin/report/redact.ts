/**
 * Redacts reports for untrusted clients: they must not learn what the server and its clients do,
 * where it runs, or why things failed.
 */

import type { ReleaseStatus } from '../../../parent/loop/releases.js'
import type {
  DetailedRequestsReport,
  RequestsReport,
} from '../../../parent/reporting/feature-stats.js'
import type { ListenerStatus } from '../../../parent/server/status.js'
import { readTimeScale } from '../../../system/time-scale.js'
import type { CrashReport } from './crashes.js'
import { diagnoseProblems } from './findings.js'
import { assessHealth } from './health.js'
import type { KidReport, ServerReport } from './report.js'

type Redacted<Report, Field extends keyof Report> = Omit<Report, Field> &
  Partial<Pick<Report, Field>>

/** A kid's report, whether it is redacted or not. */
export type ShownKid = Redacted<KidReport, 'pid' | 'label'>

/** A server's report, whether it is redacted or not. */
export interface ShownReport
  extends Redacted<
    Omit<ServerReport, 'kids' | 'release' | 'reloads'>,
    'pid' | 'version' | 'node' | 'url' | 'projects'
  > {
  readonly kids: readonly ShownKid[]
  readonly release?: Partial<ReleaseStatus>
  readonly reloads: readonly Redacted<ServerReport['reloads'][number], 'reason'>[]
}

export function redactReport(report: ServerReport): object {
  const { pid: _, version: __, node: ___, url: ____, projects: _____, ...rest } = report
  // Request paths may contain tokens.
  const requests = report.requests && withoutPaths(report.requests)
  const leak = report.leak && { at: report.leak.at, kid: report.leak.kid }
  const findings = diagnoseProblems({ ...report, requests, leak, timeScale: readTimeScale() })
  return {
    ...rest,
    slowStart: undefined,
    upgrade: report.upgrade && { ...report.upgrade, reason: undefined },
    predrain: report.predrain && { ...report.predrain, awaits: undefined },
    leak,
    requests,
    release: report.release && withoutDirectories(report.release),
    findings,
    health: assessHealth({ ...report, findings }),
    crashes: withoutMessage(report.crashes),
    reloads: report.reloads.map(({ reason: _, ...record }) => record),
    kids: report.kids.map(redactKid),
    listeners: report.listeners.map(redactListener),
  }
}

function withoutDirectories({ current: _, previous: __, next, ...flags }: ReleaseStatus): object {
  return { ...flags, next: next && 'another release' }
}

function withoutMessage({ count, last }: CrashReport): CrashReport {
  // Omit `last.how`: it may quote a spawn error, which includes a path.
  return { count, last: last && { at: last.at, kid: last.kid } }
}

function withoutPaths({ failed: _, slow: __, ...figures }: DetailedRequestsReport): RequestsReport {
  return figures
}

export function redactKid({ pid: _, label: __, ...kid }: KidReport): object {
  return kid
}

export function redactListener({ address: _, name, ...listener }: ListenerStatus): object {
  // The name is dropped too, because an unnamed listener is named after its address.
  return listener
}
