/**
 * Diagnoses why a server is in trouble (its machine, its slots, or failing requests), as sentences
 * for the status page, `top` and `ctl`. Pure.
 */

import { formatBytes, formatDuration, formatPercent } from '../../../common/format.js'
import type {
  FailedConnectionsReport,
  LeakReport,
  RequestRecord,
  RequestRecords,
  RequestsReport,
} from '../../../parent/reporting/feature-stats.js'
import type { MachineReport } from './machine.js'

/** One diagnosed problem. */
export interface HealthFinding {
  readonly kind: 'bad' | 'warn'
  readonly about: 'kids' | 'processors' | 'memory' | 'requests' | 'slots'
  /** A short headline; empty if the finding is too minor to be the headline. */
  readonly title: string
  readonly text: string
}

/** The inputs of the diagnosis. For untrusted clients, `requests` has no paths. */
export interface DiagnosisInput {
  readonly now: number
  readonly timeScale?: number
  readonly failing?: boolean | undefined
  readonly crashing?: boolean | undefined
  readonly suggestedSlots?: number | undefined
  readonly leak?: LeakReport | undefined
  readonly failedConnections?: FailedConnectionsReport | undefined
  readonly machine: MachineReport | undefined
  readonly requests?: (RequestsReport & Partial<RequestRecords>) | undefined
}

/** The fractions of 5xx responses or failed connections that are a warning, or bad. */
const errorRateThresholds = { warn: 0.01, bad: 0.05 }
/**
 * The same thresholds for CPUs that the server waited for. They apply only if it waited more than
 * it ran, which an idle server rarely does.
 */
const cpuWaitThresholds = { warn: 0.2, bad: 0.5 }
/** Above this fraction of the limit, memory may run out at any moment. */
const memoryFullFraction = 0.95
/** A server that uses this fraction of the CPUs has caused the shortage itself. */
const ownCpuShareThreshold = 0.7
/** Failures within this window count as current. */
const recentWindowMs = 10_000

export const noKidCanStartFinding: HealthFinding = {
  kind: 'bad',
  about: 'kids',
  title: 'No kid can start',
  text: 'No kid is up, and new ones fail to start. No requests are being served.',
}

const crashLoopFinding: HealthFinding = {
  kind: 'bad',
  about: 'kids',
  title: 'Kids keep crashing',
  text: 'Several kids in a row have crashed soon after their start.',
}

/** Returns the findings, worst first. */
export function diagnoseProblems(input: DiagnosisInput): HealthFinding[] {
  const { now, machine, requests, failing, crashing, leak, timeScale = 1 } = input
  const slotShortage = diagnoseSlots(input)
  const findings = [
    crashing ? crashLoopFinding : undefined,
    failing && !crashing ? noKidCanStartFinding : undefined,
    ...(requests === undefined ? [] : [diagnoseFailures(requests, now)]),
    input.failedConnections && diagnoseFailedConnections(input.failedConnections),
    leak && diagnoseLeak(leak, now),
    // Clients that wait for the slot of an idle kid would wait on a quiet machine too.
    slotShortage === undefined ? machine && diagnoseCpu(machine, timeScale) : undefined,
    machine && diagnoseMemory(machine),
    slotShortage,
  ].filter((finding) => finding !== undefined)
  return findings.sort((one, other) => Number(other.kind === 'bad') - Number(one.kind === 'bad'))
}

function diagnoseSlots({ suggestedSlots, machine }: DiagnosisInput): HealthFinding | undefined {
  // An event loop is also idle while threads compute, and then more slots do not help.
  if (suggestedSlots === undefined || (machine && saturatesCpus(machine))) return undefined
  return {
    kind: 'bad',
    about: 'slots',
    title: `Overloaded: every slot is taken; try --slots ${suggestedSlots}`,
    text: `The event loops are mostly idle, but by default a kid serves one client at a time. If the handler can serve several at once, and its work does not run in threads or child processes, use --slots ${suggestedSlots} (slots: ${suggestedSlots}).`,
  }
}

function saturatesCpus({ used, cores }: MachineReport): boolean {
  return used >= ownCpuShareThreshold * cores
}

function diagnoseCpu(machine: MachineReport, timeScale: number): HealthFinding | undefined {
  const { cores, used, missed, loadAverage } = machine
  if (missed < cpuWaitThresholds.warn * timeScale || missed < used) return undefined
  const coresText = cores === 1 ? 'the only CPU core' : `the ${cores} CPU cores`
  const share = formatPercent(missed / (used + missed), 2)
  const isSelfInflicted = saturatesCpus(machine)
  const isBad = missed >= cpuWaitThresholds.bad * timeScale && !isSelfInflicted
  const cause = isSelfInflicted
    ? `it is saturating ${coresText} by itself`
    : `other programs are using ${coresText}. The load average is ${loadAverage}`
  return {
    kind: isBad ? 'bad' : 'warn',
    about: 'processors',
    title: isBad ? 'The machine is too busy' : '',
    text: `The server was CPU-starved ${share} of the time: ${cause}.`,
  }
}

function diagnoseMemory({ memory }: MachineReport): HealthFinding | undefined {
  if (memory === undefined || memory.used < memoryFullFraction * memory.limit) return undefined
  const freeBytes = Math.max(0, memory.limit - memory.used)
  return {
    kind: 'bad',
    about: 'memory',
    title: 'Low on memory',
    text: `Only ${formatBytes(freeBytes)} of ${formatBytes(memory.limit)} memory is free. If it runs out, the kernel will kill processes.`,
  }
}

function diagnoseLeak({ at, kid, growth }: LeakReport, now: number): HealthFinding {
  const details = growth === undefined ? ': the log says why' : `; ${growth}`
  return {
    kind: 'warn',
    about: 'memory',
    title: '',
    text: `Kid ${kid} grew to its memory limit ${describeTimeSince(at, now)} ago${details}.`,
  }
}

function diagnoseFailures(
  { shareOf5xx, failed = [] }: NonNullable<DiagnosisInput['requests']>,
  now: number,
): HealthFinding | undefined {
  if (shareOf5xx < errorRateThresholds.warn) return undefined
  const isBad = shareOf5xx >= errorRateThresholds.bad
  const recentFailures = failed.filter(({ until }) => now - until <= recentWindowMs)
  const [first] = recentFailures.sort((one, other) => other.count - one.count)
  const pathSuffix = first === undefined ? '' : `: ${first.path}`
  return {
    kind: isBad ? 'bad' : 'warn',
    about: 'requests',
    title: isBad ? `Requests are failing${pathSuffix}` : '',
    text: `${formatPercent(shareOf5xx, 2)} of responses are server errors (5xx). ${failureText(first, now)}.`,
  }
}

function diagnoseFailedConnections({ share }: FailedConnectionsReport): HealthFinding | undefined {
  if (share < errorRateThresholds.warn) return undefined
  const isBad = share >= errorRateThresholds.bad
  return {
    kind: isBad ? 'bad' : 'warn',
    about: 'requests',
    title: isBad ? 'Connections are failing' : '',
    text: `${formatPercent(share, 2)} of recent connections have failed. The log has their errors.`,
  }
}

function failureText(record: RequestRecord | undefined, now: number): string {
  if (record === undefined) return 'Run preforkd ctl requests on the server to see their paths'
  const { path, status, count, since } = record
  const timesText = count === 1 ? 'once' : `${count} times`
  return `${path} returned ${status}, ${timesText} in ${describeTimeSince(since, now)}`
}

/** In whole seconds and at least one, because findings are polled about once a second. */
function describeTimeSince(time: number, now: number): string {
  return formatDuration(1_000 * Math.max(1, Math.round((now - time) / 1_000)))
}
