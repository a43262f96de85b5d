/** Computes per-second rates from two samples of a server, and formats them as text. Pure. */

import { costBetween, type SchedulingCost } from '../../../system/processes/scheduling-counters.js'
import { formatNumber } from '../show/plots/scales.js'
import type { Sample } from './sample.js'

/**
 * The rates of one process, or of several combined. null if the kernel does not report the value.
 */
export interface Rates {
  /** Context switches per second. */
  readonly voluntary: number
  readonly involuntary: number
  /** Percent of one CPU. */
  readonly cpuPercent: number | null
  /** Run queue delay: milliseconds per second spent runnable but waiting for a CPU. */
  readonly delayMs: number | null
}

/** The rates of a process between two samples; undefined if it is not in both. */
export function computeRates(pid: number, before: Sample, after: Sample): Rates | undefined {
  const [previous, current] = [before.costs.get(pid), after.costs.get(pid)]
  const seconds = (after.at - before.at) / 1000
  if (previous === undefined || current === undefined || !(seconds > 0)) return undefined
  const cost = costBetween(previous, current)
  // The counters of a thread vanish when it exits, so the difference can be negative.
  const perSecond = (value: number) => Math.max(0, value) / seconds
  return {
    voluntary: perSecond(cost.voluntary),
    involuntary: perSecond(cost.involuntary),
    cpuPercent: cost.cpuNs === null ? null : perSecond(cost.cpuNs) / 1e7,
    delayMs: cost.delayNs === null ? null : perSecond(cost.delayNs) / 1e6,
  }
}

export function sumRates(allRates: readonly Rates[]): Rates {
  const sum = (values: readonly (number | null)[]) =>
    values.some((value) => value === null) ? null : values.reduce<number>((a, b) => a + (b ?? 0), 0)
  return {
    voluntary: sum(allRates.map(({ voluntary }) => voluntary)) ?? 0,
    involuntary: sum(allRates.map(({ involuntary }) => involuntary)) ?? 0,
    cpuPercent: sum(allRates.map(({ cpuPercent }) => cpuPercent)),
    delayMs: sum(allRates.map(({ delayMs }) => delayMs)),
  }
}

/** The header row. */
export const heading = formatRow('', 'pid', 'vol/s', 'invol/s', 'CPU %', 'delay ms/s')

/**
 * Formats one interval: parent, kids, total and backlogs. Shows only the `maxKids` kids that woke
 * most often.
 */
export function formatInterval(
  before: Sample,
  after: Sample,
  maxKids = Number.POSITIVE_INFINITY,
): string[] {
  const kids = after.kids.map((pid) => ({ pid, rates: computeRates(pid, before, after) }))
  const knownRates = kids.flatMap(({ rates }) => (rates === undefined ? [] : [rates]))
  const sortKey = ({ rates }: (typeof kids)[number]) => -(rates?.voluntary ?? 0)
  const shownKids =
    kids.length <= maxKids
      ? kids
      : [...kids].sort((a, b) => sortKey(a) - sortKey(b)).slice(0, maxKids)
  const omittedCount = kids.length - shownKids.length
  return [
    formatRates('parent', `${after.parent}`, computeRates(after.parent, before, after)),
    ...shownKids.map(({ pid, rates }) => formatRates('kid', `${pid}`, rates)),
    ...(omittedCount === 0 ? [] : [`... and ${omittedCount} more kids`]),
    formatRates('kids', `${kids.length}`, sumRates(knownRates)),
    ...after.listeners.map(({ address, depth }) => `queue ${address}: ${depth} waiting`),
    ...describeChanges(before, after),
  ]
}

function formatRates(role: string, pid: string, rates: Rates | undefined): string {
  if (rates === undefined) return formatRow(role, pid, '-', '-', '-', '-')
  const { voluntary, involuntary, cpuPercent, delayMs } = rates
  const text = (value: number | null) => (value === null ? '-' : formatNumber(value))
  return formatRow(role, pid, text(voluntary), text(involuntary), text(cpuPercent), text(delayMs))
}

function formatRow(role: string, ...values: string[]): string {
  return role.padEnd(7) + values.map((value) => value.padStart(11)).join('')
}

/** Describes rare events: kids that started or exited, and listen queue overflows. */
function describeChanges(before: Sample, after: Sample): string[] {
  const [started, exited] = [
    after.kids.filter((pid) => !before.kids.includes(pid)).length,
    before.kids.filter((pid) => !after.kids.includes(pid)).length,
  ]
  const overflows = after.overflows - before.overflows
  const drops = after.drops - before.drops
  return [
    ...(started + exited > 0 ? [`kids: ${started} started, ${exited} exited`] : []),
    ...(overflows + drops > 0
      ? [`listeners of this machine overflowed ${overflows} times, dropped ${drops}`]
      : []),
  ]
}

/** Explains which information about a server is unavailable. */
export function describeLimitations({ parent, kids, listeners, hidden, costs }: Sample): string[] {
  const noSchedstat = [...costs.values()].some(({ cpuNs }: SchedulingCost) => cpuNs === null)
  return [
    ...(kids.length === 0 ? [`process ${parent} has no kids`] : []),
    ...(noSchedstat ? ['this kernel has no schedstat: CPU and delay are unknown'] : []),
    ...(hidden.length > 0
      ? [
          `cannot read the descriptors of ${hidden.length} processes (such as ${hidden[0]}): run as their user or as root to see all queues`,
        ]
      : []),
    ...(hidden.length === 0 && listeners.length === 0
      ? ['it has no TCP listener: /proc does not show the queue of a Unix socket']
      : []),
  ]
}
