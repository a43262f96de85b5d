/** Computes per-second rates from two samples of a server, and formats them as text. Pure. */

import {
  type SchedulingCost,
  schedulingCostBetween,
} from '../../../system/processes/scheduling-counters.js'
import { formatNumber } from '../show/plots/scales.js'
import type { Sample } from './sample.js'

/**
 * The rates of one process, or of several combined. null if the kernel does not report the value.
 */
interface SchedulingRates {
  /** Context switches per second. */
  readonly voluntarySwitchRate: number
  readonly involuntarySwitchRate: number
  /** Percent of one CPU. */
  readonly cpuPercent: number | null
  /** Run queue delay: milliseconds per second spent runnable but waiting for a CPU. */
  readonly runQueueDelayMs: number | null
}

/** The rates of a process between two samples; undefined if it is not in both. */
export function computeRates(
  pid: number,
  before: Sample,
  after: Sample,
): SchedulingRates | undefined {
  const [previous, current] = [before.costsByPid.get(pid), after.costsByPid.get(pid)]
  const seconds = (after.takenAt - before.takenAt) / 1000
  if (previous === undefined || current === undefined || !(seconds > 0)) return undefined
  const cost = schedulingCostBetween(previous, current)
  // The counters of a thread vanish when it exits, so the difference can be negative.
  const perSecond = (value: number) => Math.max(0, value) / seconds
  return {
    voluntarySwitchRate: perSecond(cost.voluntarySwitches),
    involuntarySwitchRate: perSecond(cost.involuntarySwitches),
    cpuPercent: cost.cpuNs === null ? null : perSecond(cost.cpuNs) / 1e7,
    runQueueDelayMs: cost.runQueueDelayNs === null ? null : perSecond(cost.runQueueDelayNs) / 1e6,
  }
}

function sumRates(allRates: readonly SchedulingRates[]): SchedulingRates {
  const sum = (name: keyof SchedulingRates) =>
    allRates.reduce((total, rates) => total + (rates[name] ?? 0), 0)
  const sumIfKnown = (name: keyof SchedulingRates) =>
    allRates.some((rates) => rates[name] === null) ? null : sum(name)
  return {
    voluntarySwitchRate: sum('voluntarySwitchRate'),
    involuntarySwitchRate: sum('involuntarySwitchRate'),
    cpuPercent: sumIfKnown('cpuPercent'),
    runQueueDelayMs: sumIfKnown('runQueueDelayMs'),
  }
}

/** The header row. */
export const headerRow = formatRow('', 'pid', 'vol/s', 'invol/s', 'CPU %', 'delay ms/s')

/**
 * Formats one interval: parent, kids, total and backlogs. Shows only the `maxKids` kids that woke
 * most often.
 */
export function formatInterval(
  before: Sample,
  after: Sample,
  maxKids = Number.POSITIVE_INFINITY,
): string[] {
  const kids = after.kidPids.map((pid) => ({ pid, rates: computeRates(pid, before, after) }))
  const knownRates = kids.flatMap(({ rates }) => (rates === undefined ? [] : [rates]))
  const sortKey = ({ rates }: (typeof kids)[number]) => -(rates?.voluntarySwitchRate ?? 0)
  const shownKids =
    kids.length <= maxKids
      ? kids
      : [...kids].sort((a, b) => sortKey(a) - sortKey(b)).slice(0, maxKids)
  const omittedCount = kids.length - shownKids.length
  return [
    formatRates('parent', `${after.parentPid}`, computeRates(after.parentPid, before, after)),
    ...shownKids.map(({ pid, rates }) => formatRates('kid', `${pid}`, rates)),
    ...(omittedCount === 0 ? [] : [`... and ${omittedCount} more kids`]),
    formatRates('kids', `${kids.length}`, sumRates(knownRates)),
    ...after.listeners.map(
      ({ address, backlogLength }) => `queue ${address}: ${backlogLength} waiting`,
    ),
    ...describeChanges(before, after),
  ]
}

function formatRates(role: string, pid: string, rates: SchedulingRates | undefined): string {
  if (rates === undefined) return formatRow(role, pid, '-', '-', '-', '-')
  const { voluntarySwitchRate, involuntarySwitchRate, cpuPercent, runQueueDelayMs } = rates
  const values = [voluntarySwitchRate, involuntarySwitchRate, cpuPercent, runQueueDelayMs]
  return formatRow(
    role,
    pid,
    ...values.map((value) => (value === null ? '-' : formatNumber(value))),
  )
}

function formatRow(role: string, ...values: string[]): string {
  return role.padEnd(7) + values.map((value) => value.padStart(11)).join('')
}

/** Describes rare events: kids that started or exited, and listen queue overflows. */
function describeChanges(before: Sample, after: Sample): string[] {
  const [started, exited] = [
    after.kidPids.filter((pid) => !before.kidPids.includes(pid)).length,
    before.kidPids.filter((pid) => !after.kidPids.includes(pid)).length,
  ]
  const overflows = after.listenOverflows - before.listenOverflows
  const drops = after.listenDrops - before.listenDrops
  return [
    ...(started + exited > 0 ? [`kids: ${started} started, ${exited} exited`] : []),
    ...(overflows + drops > 0
      ? [`listeners of this machine overflowed ${overflows} times, dropped ${drops}`]
      : []),
  ]
}

/** Explains which information about a server is unavailable. */
export function describeLimitations({
  parentPid,
  kidPids,
  listeners,
  unreadablePids,
  costsByPid,
}: Sample): string[] {
  const noSchedstat = [...costsByPid.values()].some(({ cpuNs }: SchedulingCost) => cpuNs === null)
  return [
    ...(kidPids.length === 0 ? [`process ${parentPid} has no kids`] : []),
    ...(noSchedstat ? ['this kernel has no schedstat: CPU and delay are unknown'] : []),
    ...(unreadablePids.length > 0
      ? [
          `cannot read the descriptors of ${unreadablePids.length} processes (such as ${unreadablePids[0]}): run as their user or as root to see all queues`,
        ]
      : []),
    ...(unreadablePids.length === 0 && listeners.length === 0
      ? ['it has no TCP listener: /proc does not show the queue of a Unix socket']
      : []),
  ]
}
