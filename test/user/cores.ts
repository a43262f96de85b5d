/** Records when processes were waiting for a CPU. That time is not the server's fault. */

import { readdirSync, readFileSync } from 'node:fs'
import { now } from '../clients/http.js'
import { fairNow } from '../harness/fair-time.js'
import { lookAt } from '../harness/processes.js'

/** The minimum time between two samples. */
const beat = 40
/** How often this process measures its own event loop delay. */
const ownBeat = 10
/**
 * The maximum fraction of the time spent on sampling, because on a busy machine the clients need
 * the CPU.
 */
const share = 0.05

/** A cumulative time series in milliseconds, such as how long a process has waited in total. */
interface Course {
  readonly at: number[]
  readonly total: number[]
}

const courseFrom = (time: number): Course => ({ at: [time], total: [0] })

interface Watched {
  readonly waited: Course
  readonly ran: Course
  /** The totals of each thread, kept because its time still counts after it has ended. */
  readonly threads: Map<string, Times>
}

type Times = [ran: number, waited: number]

export class Cores {
  readonly #processes = new Map<number, Watched>()
  #lastLook = now()
  /**
   * This process's own delay: while it works for one client, the others wait for it and not for the
   * server.
   */
  readonly #own = courseFrom(now())
  readonly #ownTimer = setInterval(() => {
    const at = now()
    add(this.#own, at, Math.max(0, at - (this.#own.at.at(-1) ?? at) - ownBeat))
  }, ownBeat)
  /**
   * The delay caused by the load of the whole machine. A process may also be waiting for one that
   * is not watched, such as one that is just starting.
   */
  readonly #machine = courseFrom(now())
  #lastFair = fairNow()
  /**
   * Steal time, in which the hypervisor took a CPU away. The kernel does not count that as run
   * queue wait.
   */
  readonly #host = courseFrom(now())
  #lastStolen = stolen()
  #timer = setTimeout(() => this.#lookOn(), beat)
  readonly #watched = new Set<number>()

  /** Watches a process and its children until they exit. */
  watch(pid: number): void {
    this.#watched.add(pid)
  }

  stop(): void {
    clearTimeout(this.#timer)
    clearInterval(this.#ownTimer)
  }

  /** For how long these processes together were delayed between two times. */
  lacked(from: number, to: number, pids: readonly number[]): number {
    this.#knowUntil(to)
    const own = pids.reduce((sum, pid) => sum + between(this.#waitsOf(pid), from, to), 0)
    return Math.max(own, between(this.#machine, from, to)) + between(this.#host, from, to)
  }

  /**
   * Describes a process's run and wait time between two times, to show whether it or the machine
   * was slow.
   */
  didOf(pid: number, from: number, to: number): string {
    this.#knowUntil(to)
    const [ran, waited] = [this.#processes.get(pid)?.ran, this.#waitsOf(pid)].map((course) =>
      between(course, from, to).toFixed(0),
    )
    return `process ${pid} ran for ${ran} ms and had no core for ${waited} ms`
  }

  /** Samples again if needed, because on a busy machine the last sample may be seconds old. */
  #knowUntil(time: number): void {
    if (this.#lastLook < time) this.#look()
  }

  #waitsOf(pid: number): Course | undefined {
    return pid === process.pid ? this.#own : this.#processes.get(pid)?.waited
  }

  #lookOn(): void {
    const begun = now()
    this.#look()
    this.#timer = setTimeout(() => this.#lookOn(), Math.max(beat, (now() - begun) / share))
  }

  #look(): void {
    const at = now()
    const last = this.#lastLook
    this.#lastLook = at
    const fair = fairNow()
    add(this.#machine, at, Math.max(0, at - last - (fair - this.#lastFair)))
    this.#lastFair = fair
    const before = this.#lastStolen
    this.#lastStolen = stolen()
    add(this.#host, at, Math.max(0, ...this.#lastStolen.map((time, i) => time - (before[i] ?? 0))))
    for (const pid of this.#watched) {
      // The process may have started since the last sample.
      const watched = this.#processes.get(pid) ?? {
        waited: courseFrom(last),
        ran: courseFrom(last),
        threads: new Map(),
      }
      this.#processes.set(pid, watched)
      const more = timesMore(pid, watched.threads)
      if (more === undefined) {
        // The process has exited, so its wait since the last sample is unknown. Count the whole
        // interval.
        add(watched.waited, at, at - last)
        this.#watched.delete(pid)
        continue
      }
      for (const child of childrenOf(pid)) this.#watched.add(child)
      add(watched.ran, at, more[0])
      add(watched.waited, at, more[1])
    }
  }
}

/** Appends a sample. A run of equal totals keeps only its first and last point. */
function add({ at, total }: Course, time: number, more: number): void {
  const count = at.length
  const sum = (total[count - 1] ?? 0) + more
  if (count > 1 && total[count - 1] === sum && total[count - 2] === sum) at[count - 1] = time
  else {
    at.push(time)
    total.push(sum)
  }
}

function between(course: Course | undefined, from: number, to: number): number {
  if (course === undefined) return 0
  const { at, total } = course
  const before = Math.max(0, firstFrom(at, from) - 1)
  const after = Math.min(at.length - 1, firstFrom(at, to))
  return Math.max(0, (total[after] ?? 0) - (total[before] ?? 0))
}

/** Binary search: the index of the first time that is not before `time`. */
function firstFrom(times: readonly number[], time: number): number {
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
function timesMore(pid: number, threads: Map<string, Times>): Times | undefined {
  const more: Times = [0, 0]
  try {
    for (const thread of readdirSync(`/proc/${pid}/task`)) {
      const text = readFileSync(`/proc/${pid}/task/${thread}/schedstat`, 'latin1')
      const times = text.split(' ').map((nanoseconds) => Number(nanoseconds) / 1e6) as Times
      for (const i of [0, 1] as const) more[i] += times[i] - (threads.get(thread)?.[i] ?? 0)
      threads.set(thread, times)
    }
  } catch {
    // A thread has just ended, or the whole process has.
    if (lookAt(pid) === undefined) return undefined
  }
  return more
}

/** The steal time of each CPU since boot, in milliseconds: see proc(5). */
function stolen(): number[] {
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
