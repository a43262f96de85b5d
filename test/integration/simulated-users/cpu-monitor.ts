/** Records when processes were waiting for a CPU. That time is not the server's fault. */

import { readdirSync, readFileSync } from 'node:fs'
import { now } from '../../support/clients/http.js'
import { adjustedNow } from '../../support/harness/adjusted-timeout.js'
import { readProcStat } from '../../support/harness/processes.js'

/** The minimum time between two samples. */
const sampleIntervalMs = 40
/** How often this process measures its own event loop delay. */
const ownSampleIntervalMs = 10
/**
 * The maximum fraction of the time spent on sampling, because on a busy machine the clients need
 * the CPU.
 */
const maxSamplingFraction = 0.05

/** A cumulative time series in milliseconds, such as how long a process has waited in total. */
interface TimeSeries {
  readonly at: number[]
  readonly total: number[]
}

const newSeries = (time: number): TimeSeries => ({ at: [time], total: [0] })

interface WatchedProcess {
  readonly waited: TimeSeries
  readonly ran: TimeSeries
  /** The totals of each thread, kept because its time still counts after it has ended. */
  readonly threads: Map<string, SchedulerTimes>
}

type SchedulerTimes = [ran: number, waited: number]

export class CpuMonitor {
  readonly #processes = new Map<number, WatchedProcess>()
  #lastSampleAt = now()
  /**
   * This process's own delay: while it works for one client, the others wait for it and not for the
   * server.
   */
  readonly #ownDelay = newSeries(now())
  readonly #ownTimer = setInterval(() => {
    const sampledAt = now()
    appendSample(
      this.#ownDelay,
      sampledAt,
      Math.max(0, sampledAt - (this.#ownDelay.at.at(-1) ?? sampledAt) - ownSampleIntervalMs),
    )
  }, ownSampleIntervalMs)
  /**
   * The delay caused by the load of the whole machine. A process may also be waiting for one that
   * is not watched, such as one that is just starting.
   */
  readonly #machineDelay = newSeries(now())
  #lastAdjustedNow = adjustedNow()
  /**
   * Steal time, in which the hypervisor took a CPU away. The kernel does not count that as run
   * queue wait.
   */
  readonly #stealTime = newSeries(now())
  #lastStolen = readStealTimes()
  #timer = setTimeout(() => this.#sampleAndReschedule(), sampleIntervalMs)
  readonly #watchedPids = new Set<number>()

  /** Watches a process and its children until they exit. */
  watch(pid: number): void {
    this.#watchedPids.add(pid)
  }

  stop(): void {
    clearTimeout(this.#timer)
    clearInterval(this.#ownTimer)
  }

  /** For how long these processes together were delayed between two times. */
  starvedMs(from: number, to: number, pids: readonly number[]): number {
    this.#sampleUntil(to)
    const ownWait = pids.reduce(
      (sum, pid) => sum + increaseBetween(this.#waitsOf(pid), from, to),
      0,
    )
    return (
      Math.max(ownWait, increaseBetween(this.#machineDelay, from, to)) +
      increaseBetween(this.#stealTime, from, to)
    )
  }

  /**
   * Describes a process's run and wait time between two times, to show whether it or the machine
   * was slow.
   */
  describeProcess(pid: number, from: number, to: number): string {
    this.#sampleUntil(to)
    const [ran, waited] = [this.#processes.get(pid)?.ran, this.#waitsOf(pid)].map((series) =>
      increaseBetween(series, from, to).toFixed(0),
    )
    return `process ${pid} ran for ${ran} ms and had no core for ${waited} ms`
  }

  /** Samples again if needed, because on a busy machine the last sample may be seconds old. */
  #sampleUntil(time: number): void {
    if (this.#lastSampleAt < time) this.#sample()
  }

  #waitsOf(pid: number): TimeSeries | undefined {
    return pid === process.pid ? this.#ownDelay : this.#processes.get(pid)?.waited
  }

  #sampleAndReschedule(): void {
    const startedAt = now()
    this.#sample()
    this.#timer = setTimeout(
      () => this.#sampleAndReschedule(),
      Math.max(sampleIntervalMs, (now() - startedAt) / maxSamplingFraction),
    )
  }

  #sample(): void {
    const sampledAt = now()
    const last = this.#lastSampleAt
    this.#lastSampleAt = sampledAt
    const fair = adjustedNow()
    appendSample(
      this.#machineDelay,
      sampledAt,
      Math.max(0, sampledAt - last - (fair - this.#lastAdjustedNow)),
    )
    this.#lastAdjustedNow = fair
    const before = this.#lastStolen
    this.#lastStolen = readStealTimes()
    appendSample(
      this.#stealTime,
      sampledAt,
      Math.max(0, ...this.#lastStolen.map((time, i) => time - (before[i] ?? 0))),
    )
    for (const pid of this.#watchedPids) {
      // The process may have started since the last sample.
      const watchedProcess = this.#processes.get(pid) ?? {
        waited: newSeries(last),
        ran: newSeries(last),
        threads: new Map(),
      }
      this.#processes.set(pid, watchedProcess)
      const timeDeltas = readTimeDeltas(pid, watchedProcess.threads)
      if (timeDeltas === undefined) {
        // The process has exited, so its wait since the last sample is unknown. Count the whole
        // interval.
        appendSample(watchedProcess.waited, sampledAt, sampledAt - last)
        this.#watchedPids.delete(pid)
        continue
      }
      for (const child of childrenOf(pid)) this.#watchedPids.add(child)
      appendSample(watchedProcess.ran, sampledAt, timeDeltas[0])
      appendSample(watchedProcess.waited, sampledAt, timeDeltas[1])
    }
  }
}

/** Appends a sample. A run of equal totals keeps only its first and last point. */
function appendSample({ at, total }: TimeSeries, time: number, more: number): void {
  const count = at.length
  const sum = (total[count - 1] ?? 0) + more
  if (count > 1 && total[count - 1] === sum && total[count - 2] === sum) at[count - 1] = time
  else {
    at.push(time)
    total.push(sum)
  }
}

function increaseBetween(series: TimeSeries | undefined, from: number, to: number): number {
  if (series === undefined) return 0
  const { at, total } = series
  const before = Math.max(0, lowerBound(at, from) - 1)
  const after = Math.min(at.length - 1, lowerBound(at, to))
  return Math.max(0, (total[after] ?? 0) - (total[before] ?? 0))
}

/** Binary search: the index of the first time that is not before `time`. */
function lowerBound(times: readonly number[], time: number): number {
  let low = 0
  let high = times.length
  while (low < high) {
    const middle = (low + high) >> 1
    if ((times[middle] as number) >= time) high = middle
    else low = middle + 1
  }
  return low
}

/**
 * The run time and run queue wait of a process's threads since the last call, in milliseconds;
 * undefined once it has exited. All threads count, because the main thread waits for others, as
 * when it reads a file.
 */
function readTimeDeltas(
  pid: number,
  threads: Map<string, SchedulerTimes>,
): SchedulerTimes | undefined {
  const timeDeltas: SchedulerTimes = [0, 0]
  try {
    for (const thread of readdirSync(`/proc/${pid}/task`)) {
      const text = readFileSync(`/proc/${pid}/task/${thread}/schedstat`, 'latin1')
      const times = text
        .split(' ')
        .map((nanoseconds) => Number(nanoseconds) / 1e6) as SchedulerTimes
      for (const i of [0, 1] as const) timeDeltas[i] += times[i] - (threads.get(thread)?.[i] ?? 0)
      threads.set(thread, times)
    }
  } catch {
    // A thread has just ended, or the whole process has.
    if (readProcStat(pid) === undefined) return undefined
  }
  return timeDeltas
}

/** The steal time of each CPU since boot, in milliseconds: see proc(5). */
function readStealTimes(): number[] {
  const lines = readFileSync('/proc/stat', 'latin1').matchAll(/^cpu\d+(?: \d+){7} (\d+)/gm)
  return [...lines].map(([, ticks]) => Number(ticks) * 10)
}

function childrenOf(pid: number): number[] {
  try {
    const words = readFileSync(`/proc/${pid}/task/${pid}/children`, 'latin1').trim()
    return words === '' ? [] : words.split(' ').map(Number)
  } catch {
    return []
  }
}
