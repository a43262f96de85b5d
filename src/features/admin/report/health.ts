/**
 * Decides the health that `status`, `list`, `top` and the status page show. `/readyz` has its own,
 * narrower rules, because a load balancer must not drop every host for one failing path. Pure.
 */

import type { ScheduleReport } from '../../../parent/reporting/feature-stats.js'
import type { HealthFinding } from './findings.js'
import type { UpgradeReport } from './upgrade-report.js'

export interface Health {
  /**
   * The report's `phase`, except that a server without a working kid is `starting` or `failing`,
   * and a job between two runs is `scheduled`.
   */
  readonly phase: string
  readonly kind: 'good' | 'warn' | 'bad'
  /** The worst problem, or else what the server is doing. */
  readonly title: string
}

/** The part of a server's report that decides its health. */
interface HealthInput {
  readonly phase: string
  readonly reloading: boolean
  readonly failing: boolean
  readonly crashing: boolean
  readonly restarting: boolean
  readonly kids: readonly { readonly state: string; readonly finished?: boolean }[]
  readonly listeners: readonly unknown[]
  readonly findings: readonly HealthFinding[]
  readonly schedule?: ScheduleReport | undefined
  readonly overloadToldSince: number
  readonly upgrade?: UpgradeReport | undefined
  readonly release?: { readonly failed?: boolean } | undefined
}

const titlesByPhase = new Map([
  ['new', 'Starting'],
  ['parked', 'Parked: no kids, connections are waiting'],
  ['draining', 'Stopping: draining connections'],
  ['leaving', 'Stopping: draining connections'],
  ['stopped', 'Stopped'],
])

/** Whether a kid has started, and is not on its way out. */
export function isKidUp({ state }: { readonly state: string }): boolean {
  return !['pending', 'leaving', 'killed'].includes(state)
}

export function assessHealth(report: HealthInput): Health {
  const { phase, kids, findings } = report
  if (phase !== 'running') return { phase, kind: 'warn', title: describePhase(report) }
  if (report.schedule !== undefined) return assessScheduledJob(report.schedule)
  const isUp = kids.some(isKidUp)
  if (report.crashing)
    return { phase: isUp ? phase : 'failing', kind: 'bad', title: 'Kids keep crashing' }
  if (report.failing) return { phase: 'failing', kind: 'bad', title: 'No kid can start' }
  if (
    !isUp &&
    (report.reloading || report.restarting || kids.some(({ state }) => state === 'pending'))
  ) {
    return { phase: 'starting', kind: 'warn', title: 'Starting: no kid is up yet' }
  }
  const problems = findings.filter(({ title }) => title !== '')
  // Failing requests come first, because clients see them. A busy machine explains an overload.
  const worst = problems.find(({ about }) => about === 'requests') ?? problems[0]
  const isOverloaded = report.overloadToldSince > 0
  if (isOverloaded && worst?.kind !== 'bad') return { phase, kind: 'bad', title: 'Overloaded' }
  if (worst !== undefined) return { phase, kind: worst.kind, title: worst.title }
  if (!isUp) return { phase, kind: 'good', title: 'Idle: no kid is needed' }
  if (kids.every(({ finished }) => finished)) return { phase, kind: 'good', title: 'Finished' }
  const title = report.listeners.length > 0 ? 'Serving' : 'Running'
  return report.release?.failed
    ? { phase, kind: 'warn', title: `${title} the code of a failed reload` }
    : { phase, kind: 'good', title }
}

/** The old parent of an upgrade parks and stops, but the server does neither. */
function describePhase({ phase, upgrade }: HealthInput): string {
  if (upgrade?.state === 'handedOver') return 'Replaced by an upgrade: draining connections'
  if (upgrade?.state === 'running' && phase === 'parked') return 'Upgrading'
  return titlesByPhase.get(phase) ?? phase
}

function assessScheduledJob({ runningSince, lastRun }: ScheduleReport): Health {
  if (runningSince !== undefined) return { phase: 'running', kind: 'good', title: 'Running' }
  const phase = 'scheduled'
  if (lastRun?.outcome === 'failed') return { phase, kind: 'bad', title: 'The last run failed' }
  return lastRun?.outcome === 'interrupted'
    ? { phase, kind: 'warn', title: 'The last run was interrupted' }
    : { phase, kind: 'good', title: 'Waiting for the next run' }
}
