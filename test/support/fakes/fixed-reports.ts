/** Reports of a small, healthy server at a fixed time, for tests that change one fact at a time. */

import type { StatusResponse } from '../../../src/cli/ctl/status-response.js'
import { newCounters } from '../../../src/core/counters.js'
import type { CanaryReport } from '../../../src/features/admin/report/canary.js'
import type { KidReport, ServerReport } from '../../../src/features/admin/report/report.js'

export const now = 1_800_000_000_000

export function kidReport(number: number, changes: Partial<KidReport> = {}): KidReport {
  return {
    number,
    index: number - 1,
    pid: 100 + number,
    generation: 1,
    state: 'idle',
    booked: false,
    held: 0,
    slots: 1,
    parked: 0,
    waiting: 0,
    detached: 0,
    served: 0,
    since: now - 5_000,
    blockedSince: undefined,
    requests: undefined,
    label: '',
    rss: 50_000_000,
    cpu: 0,
    load: 0,
    oldest: 0,
    bornAt: now - 9_000,
    ...changes,
  }
}

export function serverReport(changes: Partial<ServerReport> = {}): ServerReport {
  const { kids = [kidReport(1)] } = changes
  const states = { pending: 0, idle: 0, ordered: 0, late: 0, busy: 0, leaving: 0, killed: 0 }
  for (const { state } of kids) states[state]++
  const rate = { accepted: 1, done: 1, shed: 0, lost: 0 }
  return {
    name: 'shop',
    pid: 100,
    version: '1.0.0',
    node: 'v24.0.0',
    phase: 'running',
    url: 'tcp://h:1',
    now,
    startedAt: now - 60_000,
    generation: 1,
    generationSince: now - 30_000,
    reloading: false,
    predrain: undefined,
    runningReload: undefined,
    reloads: [],
    reloadsDone: 0,
    reloadsFailed: 0,
    reloadsCanceled: 0,
    overloads: 0,
    overloadedFor: 0,
    overloadedSince: 0,
    overloadMode: 'graceful',
    overloadToldSince: 0,
    newestFirst: false,
    canary: null,
    projects: [],
    failing: false,
    crashing: false,
    restarting: false,
    programForks: false,
    crashes: { count: 0, last: undefined },
    kids,
    states,
    maxKids: 16,
    oneCopyHint: undefined,
    suggestedSlots: undefined,
    zygotes: [],
    listeners: [],
    clients: { dropped: 0, refused: 0 },
    counters: { ...newCounters(), kills: {}, held: 0, logDropped: 0 },
    rates: { 1: rate, 10: rate, 60: rate },
    machine: undefined,
    findings: [],
    health: { phase: 'running', kind: 'good', title: 'Serving' },
    rss: 10_000_000,
    load: 0,
    ...changes,
  }
}

/** The same report, as a command receives it. */
export function statusResponse(changes: Partial<ServerReport> = {}): StatusResponse {
  return { options: [], ...serverReport(changes) }
}

/** A canary of one minute that began ten seconds ago. The old release has had no request. */
export function canaryReport(changes: Partial<CanaryReport> = {}): CanaryReport {
  const release = { kids: 1, crashes: 0, unanswered: 0, rssPerKid: 50_000_000 }
  return {
    durationMs: 60_000,
    since: now - 10_000,
    new: { ...release, generation: 2, requests: 8, errors: 1, errorRate: 0.125, p50: 3, p99: 40 },
    old: { ...release, generation: 1, requests: 0, errors: 0, errorRate: 0, p50: null, p99: null },
    ...changes,
  }
}
