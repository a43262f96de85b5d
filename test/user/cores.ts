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

/** Totals over time: how long a process had waited when it was looked at. In milliseconds. */
interface Course {
  readonly at: number[]
  readonly waited: number[]
  /** How long each of its threads had waited. They may end, and what they have waited still counts. */
  readonly threads: Map<string, number>
}

export class Cores {
  readonly #courses = new Map<number, Course>()
  #lastLook = now()
  /** While this process computes for one user, others wait for it, and not for a server. */
  readonly #own: Course = { at: [now()], waited: [0], threads: new Map() }
  readonly #ownTimer = setInterval(() => {
    const at = now()
    add(this.#own, at, Math.max(0, at - (this.#own.at.at(-1) ?? at) - ownBeat))
  }, ownBeat)
  /**
   * For how long everybody has waited for others. A process may also wait for one that is not known here, such as one that is
   * just being started.
   */
  readonly #machine: Course = { at: [now()], waited: [0], threads: new Map() }
  #lastFair = fairNow()
  #timer = setTimeout(() => this.#lookOn(), beat)
  readonly #watched = new Set<number>()

  /** Watches a process and its children from now on, until they have ended. */
  watch(pid: number): void {
    this.#watched.add(pid)
  }

  stop(): void {
    this.#look()
    clearTimeout(this.#timer)
    clearInterval(this.#ownTimer)
  }

  /** For how long between two times the processes were held up, all together. */
  lacked(from: number, to: number, pids: readonly number[]): number {
    const courses = pids.map((pid) => (pid === process.pid ? this.#own : this.#courses.get(pid)))
    const own = courses.reduce((sum, course) => sum + (course ? between(course, from, to) : 0), 0)
    return Math.max(own, between(this.#machine, from, to))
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
    for (const pid of this.#watched) {
      let course = this.#courses.get(pid)
      if (course === undefined) {
        // It has begun since the last look.
        course = { at: [last], waited: [0], threads: new Map() }
        this.#courses.set(pid, course)
      }
      const more = waitedMore(pid, course.threads)
      if (more === undefined) {
        // Nobody knows any more how long it had waited since the last look, which on a busy machine is a while ago.
        add(course, at, at - last)
        this.#watched.delete(pid)
        continue
      }
      for (const child of childrenOf(pid)) this.#watched.add(child)
      add(course, at, more)
    }
  }
}

/** Only where something changes; the last look counts too. */
function add({ at, waited }: Course, time: number, more: number): void {
  const count = at.length
  const total = (waited[count - 1] ?? 0) + more
  if (count > 1 && waited[count - 1] === total && waited[count - 2] === total) at[count - 1] = time
  else {
    at.push(time)
    waited.push(total)
  }
}

function between({ at, waited }: Course, from: number, to: number): number {
  const before = Math.max(0, firstFrom(at, from) - 1)
  const after = Math.min(at.length - 1, firstFrom(at, to))
  return Math.max(0, (waited[after] ?? 0) - (waited[before] ?? 0))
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
 * For how many milliseconds more the threads of a process were ready to run, but did not; undefined once it has ended. The main
 * thread waits for others, for example when it reads a file.
 */
function waitedMore(pid: number, threads: Map<string, number>): number | undefined {
  let more = 0
  try {
    for (const thread of readdirSync(`/proc/${pid}/task`)) {
      const [, text] = readFileSync(`/proc/${pid}/task/${thread}/schedstat`, 'latin1').split(' ')
      const waited = Number(text) / 1e6
      more += waited - (threads.get(thread) ?? 0)
      threads.set(thread, waited)
    }
  } catch {
    // A thread has just ended, or all have.
    if (lookAt(pid) === undefined) return undefined
  }
  return more
}

function childrenOf(pid: number): number[] {
  try {
    const words = readFileSync(`/proc/${pid}/task/${pid}/children`, 'latin1').trim()
    return words === '' ? [] : words.split(' ').map(Number)
  } catch {
    return []
  }
}
