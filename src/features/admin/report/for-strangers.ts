/** What a client may know that is not trusted: nothing of what the server and its clients do, where it runs, and why things failed. */

import type { ListenerStatus } from '../../../parent/server/status.js'
import type { CrashReport } from './crashes.js'
import { findingsOf } from './findings.js'
import type { KidReport, ServerReport } from './report.js'
import type { RequestsInFull, RequestsReport } from './requests.js'

export function forStrangers(report: ServerReport): object {
  const { pid: _, version: __, node: ___, url: ____, projects: _____, ...rest } = report
  // Paths may hold tokens.
  const requests = report.requests && withoutPaths(report.requests)
  return {
    ...rest,
    requests,
    release: report.release && { rejected: report.release.rejected, frozen: report.release.frozen },
    findings: findingsOf({
      now: report.now,
      machine: report.machine,
      requests,
      failing: report.failing,
    }),
    crashes: report.crashes && withoutMessage(report.crashes),
    reloads: report.reloads.map(({ reason: _, ...record }) => record),
    kids: report.kids.map(kidForStrangers),
    listeners: report.listeners.map(listenerForStrangers),
  }
}

function withoutMessage({ count, last }: CrashReport): CrashReport {
  // `how` may quote the error of a failed spawn, with its path.
  return { count, last: last && { at: last.at, kid: last.kid } }
}

function withoutPaths({ failed: _, slow: __, ...figures }: RequestsInFull): RequestsReport {
  return figures
}

export function kidForStrangers({ pid: _, label: __, ...kid }: KidReport): object {
  return kid
}

export function listenerForStrangers({ address: _, name, ...listener }: ListenerStatus): object {
  // Without a name of its own, a listener is called by its address.
  return listener
}
