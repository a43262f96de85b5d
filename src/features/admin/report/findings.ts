/** Finds what explains the trouble of a server: its machine, or requests that fail. In sentences for the page, `top` and `ctl`. Pure. */

import type { RequestRecord, RequestRecords } from '../../scoreboard/parent/request-records.js'
import type { MachineReport } from './machine.js'
import type { RequestsReport } from './requests.js'

/** What is wrong. */
export interface Finding {
  readonly kind: 'bad' | 'warn'
  readonly about: 'kids' | 'processors' | 'memory' | 'requests'
  /** In a few words, to stand first; empty if it explains too little. */
  readonly title: string
  readonly text: string
}

/** What is looked at. Strangers are not told of paths. */
export interface Facts {
  readonly now: number
  readonly failing?: boolean | undefined
  readonly machine: MachineReport | undefined
  readonly requests: (RequestsReport & Partial<RequestRecords>) | undefined
}

/** From these parts of the responses on, errors are to be warned of, or bad. */
const errors = { warn: 0.01, bad: 0.05 }
/** So many processors that a server misses do so too, if it misses more than it has. An idle server misses few on any machine. */
const missing = { warn: 0.2, bad: 0.5 }
/** From this part of the limit on, memory may end at any moment. */
const nearlyFull = 0.95
/** Whoever uses this part of the processors has taken them itself. */
const most = 0.7
/** Failures of the last so many milliseconds are those of now. */
const lately = 10_000

const noKidCanStart: Finding = {
  kind: 'bad',
  about: 'kids',
  title: 'No kid can start',
  text: 'No kid is up, and new ones fail to start. No requests are being served.',
}

/** The worst first. */
export function findingsOf({ now, machine, requests, failing }: Facts): Finding[] {
  const found = [
    failing ? noKidCanStart : undefined,
    ...(machine === undefined ? [] : [coresOf(machine), memoryOf(machine)]),
    ...(requests === undefined ? [] : [failuresOf(requests, now)]),
  ].filter((finding) => finding !== undefined)
  return found.sort((one, other) => Number(other.kind === 'bad') - Number(one.kind === 'bad'))
}

function coresOf({ cores, used, missed, loadAverage }: MachineReport): Finding | undefined {
  if (missed < missing.warn || missed < used) return undefined
  const processors = cores === 1 ? 'the only CPU core' : `the ${cores} CPU cores`
  const share = percent(missed / (used + missed))
  const isOwn = used >= most * cores
  const isBad = missed >= missing.bad && !isOwn
  const why = isOwn
    ? `it is saturating ${processors} by itself`
    : `other programs are using ${processors}. The load average is ${loadAverage}`
  return {
    ...{ kind: isBad ? 'bad' : 'warn', about: 'processors' },
    title: isBad ? 'The machine is too busy' : '',
    text: `The server was CPU-starved ${share} of the time: ${why}.`,
  }
}

function memoryOf({ memory }: MachineReport): Finding | undefined {
  if (memory === undefined || memory.used < nearlyFull * memory.limit) return undefined
  const free = Math.max(0, memory.limit - memory.used)
  return {
    ...{ kind: 'bad', about: 'memory', title: 'Low on memory' },
    text: `Only ${megabytes(free)} of ${megabytes(memory.limit)} memory is free. If it runs out, the kernel will kill processes.`,
  }
}

function failuresOf(
  { shareOf5xx, failed = [] }: NonNullable<Facts['requests']>,
  now: number,
): Finding | undefined {
  if (shareOf5xx < errors.warn) return undefined
  const isBad = shareOf5xx >= errors.bad
  const recent = failed.filter(({ until }) => now - until <= lately)
  const [first] = recent.sort((one, other) => other.count - one.count)
  const where = first === undefined ? '' : `: ${first.path}`
  return {
    ...{ kind: isBad ? 'bad' : 'warn', about: 'requests' },
    title: isBad ? `Requests are failing${where}` : '',
    text: `${percent(shareOf5xx)} of responses are server errors (5xx). ${failureText(first, now)}.`,
  }
}

function failureText(record: RequestRecord | undefined, now: number): string {
  if (record === undefined) return 'Run preforkd ctl requests on the server to see their paths'
  const { path, status, count, since } = record
  const times = count === 1 ? 'once' : `${count} times`
  return `${path} returned ${status}, ${times} in ${span(now - since)}`
}

/** With two digits: 0.02 % is not nothing. */
const percent = (part: number) => `${Number((100 * part).toPrecision(2))} %`
const megabytes = (bytes: number) => `${Math.round(bytes / 1e6)} MB`

function span(milliseconds: number): string {
  const seconds = Math.max(1, Math.round(milliseconds / 1_000))
  if (seconds < 100) return `${seconds} s`
  return seconds < 6_000 ? `${Math.floor(seconds / 60)} min` : `${Math.floor(seconds / 3_600)} h`
}
