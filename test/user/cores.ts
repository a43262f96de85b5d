/** Knows when the machine had no core for a process that wanted one. This time is nobody's fault. */

import { readdirSync, readFileSync } from 'node:fs'
import { now } from '../clients/http.js'
import { fairNow } from '../harness/fair-time.js'
import { lookAt } from '../harness/processes.js'

/** How often, in milliseconds, to look at most. */
const beat = 40
/** How often, in milliseconds, this process sees whether it comes too late itself. */
const ownBeat = 10
/** Looks take this part of the time at most: on a busy machine the users need the core more. */
const share = 0.05

/** Totals over time, such as how long a process had waited when it was looked at. In milliseconds. */
interface Course {
  readonly at: number[]
  readonly total: number[]
}

const courseFrom = (time: number): Course => ({ at: [time], total: [0] })

interface Watched {
  readonly waited: Course
  readonly ran: Course
  /** The same of each thread. They may end, and their time still counts. */
  readonly threads: Map<string, Times>
}

type Times = [ran: number, waited: number]

export class Cores {
  readonly #processes = new Map<number, Watched>()
  #lastLook = now()
  /** While this process computes for one user, others wait for it, and not for a server. */
  readonly #own = courseFrom(now())
  readonly #ownTimer = setInterval(() => {
    const at = now()
    add(this.#own, at, Math.max(0, at - (this.#own.at.at(-1) ?? at) - ownBeat))
  }, ownBeat)
  /**
   * For how long everybody has waited for others. A process may also wait for one that is not known here, such as one that is
   * just being started.
   */
  readonly #machine = courseFrom(now())
  #lastFair = fairNow()
  /** For how long the host of this virtual machine has had one of its cores. Whoever ran on it has not waited, says the kernel. */
  readonly #host = courseFrom(now())
  #lastStolen = stolen()
  #timer = setTimeout(() => this.#lookOn(), beat)
  readonly #watched = new Set<number>()

  /** Watches a process and its children from now on, until they have ended. */
  watch(pid: number): void {
    this.#watched.add(pid)
  }

  stop(): void {
    clearTimeout(this.#timer)
    clearInterval(this.#ownTimer)
  }

  /** For how long between two times the processes were held up, all together. */
  lacked(from: number, to: number, pids: readonly number[]): number {
    this.#knowUntil(to)
    const own = pids.reduce((sum, pid) => sum + between(this.#waitsOf(pid), from, to), 0)
    return Math.max(own, between(this.#machine, from, to)) + between(this.#host, from, to)
  }

  /** What a process did between two times, in words: was it late itself, or was the machine? */
  didOf(pid: number, from: number, to: number): string {
    this.#knowUntil(to)
    const [ran, waited] = [this.#processes.get(pid)?.ran, this.#waitsOf(pid)].map((course) =>
      between(course, from, to).toFixed(0),
    )
    return `process ${pid} ran for ${ran} ms and had no core for ${waited} ms`
  }

  /** On a busy machine the last look may be seconds ago. */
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
      // It may have begun since the last look.
      const watched = this.#processes.get(pid) ?? {
        waited: courseFrom(last),
        ran: courseFrom(last),
        threads: new Map(),
      }
      this.#processes.set(pid, watched)
      const more = timesMore(pid, watched.threads)
      if (more === undefined) {
        // Nobody knows any more how long it had waited since the last look, which on a busy machine is a while ago.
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

/** Only where something changes; the last look counts too. */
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

/** The first of the times, which are in order, that is not before this one. */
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
 * For how many milliseconds more the threads of a process ran, and were ready to run but did not; undefined once it has ended. The
 * main thread waits for others, for example when it reads a file.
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
    // A thread has just ended, or all have.
    if (lookAt(pid) === undefined) return undefined
  }
  return more
}

/** For each core, in milliseconds since the machine started: `steal` of proc(5). */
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
