/** Simulates the CPUs of a machine and the scheduler that shares them among processes. */

import { type Clock, tick } from './clock.js'

/** How long a process may keep a CPU while others are waiting. */
const slice = 4
/** The cost of a context switch. */
const switching = 10 * tick
/**
 * The extra latency of a Node.js process that wakes with cold caches, by how long it slept.
 * Measured values, see docs/performance.md. Values in between are interpolated linearly.
 */
const cold = [
  { slept: 3, later: 0.1 },
  { slept: 300, later: 0.5 },
] as const

/** Returned by `runStep` when the process has nothing to do. */
export const asleep = -1

export abstract class Process {
  doing: 'sleeps' | 'waits' | 'runs' | 'stands' | 'gone' = 'sleeps'
  /** The CPU time that its current work still needs. */
  rest = 0
  /** How long it blocks without a CPU after its current work, as in synchronous I/O. */
  standsFor = 0
  /** Stopped as by SIGSTOP: it gets no CPU until it is continued. */
  isStopped = false
  /** Resumes the process. Bound once, because this is a hot path. */
  readonly goOn: () => void
  hasCore = false
  /** It is scheduled before other waiting processes, because kids yield to their parent. */
  readonly isFirst: boolean = false
  /** When it last went to sleep. */
  sleptAt = 0
  wakesLater = 0
  /** Total milliseconds asleep, excluding the current sleep. */
  slept = 0
  /** How long it has held its CPU while others were waiting. */
  ran = 0
  /** When it joined the run queue. */
  waitsSince = 0
  waited = 0

  constructor(readonly machine: Machine) {
    this.goOn = () => machine.goOn(this)
  }

  /** Performs the next piece of work at once, and returns its CPU time or `asleep`. */
  abstract act(): number
}

export class Machine {
  readonly #clock: Clock
  readonly #waiting: Process[] = []
  #free: number
  /** The total CPU time of all processes. */
  used = 0

  constructor(clock: Clock, cores: number) {
    this.#clock = clock
    this.#free = cores
  }

  /** Makes a sleeping process runnable. */
  stir(process: Process): void {
    if (process.doing !== 'sleeps') return
    process.slept += this.#clock.now - process.sleptAt
    process.wakesLater = coldAfter(this.#clock.now - process.sleptAt)
    this.#wait(process)
  }

  /** Continues a stopped process, like SIGCONT. */
  continue(process: Process): void {
    process.isStopped = false
    process.waitsSince = this.#clock.now
    if (process.doing === 'waits') this.#share()
  }

  #wait(process: Process): void {
    process.doing = 'waits'
    process.waitsSince = this.#clock.now
    if (process.isFirst) this.#waiting.unshift(process)
    else this.#waiting.push(process)
    this.#share()
  }

  #share(): void {
    for (let at = 0; this.#free > 0 && at < this.#waiting.length; ) {
      const process = this.#waiting[at] as Process
      if (process.isStopped) {
        at++
        continue
      }
      this.#waiting.splice(at, 1)
      if (process.doing === 'gone') continue
      this.#free--
      process.hasCore = true
      process.doing = 'runs'
      process.waited += this.#clock.now - process.waitsSince
      process.ran = 0
      this.#clock.after(switching + process.wakesLater, process.goOn)
      process.wakesLater = 0
    }
  }

  /** Called when a process gets a CPU, finishes a stretch of CPU time, or stops blocking. */
  goOn(process: Process): void {
    if (!process.hasCore) {
      if (process.doing === 'stands') this.#wait(process)
      return
    }
    if (process.doing === 'gone' || process.isStopped || process.ran >= slice) {
      if (process.doing === 'runs') {
        process.doing = 'waits'
        process.waitsSince = this.#clock.now
        if (process.isFirst) this.#waiting.unshift(process)
        else this.#waiting.push(process)
      }
      this.#release(process)
      return
    }
    if (process.rest === 0) {
      if (process.standsFor > 0) {
        this.#stand(process)
        return
      }
      const needs = process.act()
      if (needs < 0) {
        if (process.doing === 'runs') process.doing = 'sleeps'
        process.sleptAt = this.#clock.now
        this.#release(process)
        return
      }
      process.rest = needs
    }
    const part = Math.min(process.rest, slice)
    process.rest -= part
    this.used += part
    process.ran = this.#waiting.length === 0 ? 0 : process.ran + part
    this.#clock.after(part, process.goOn)
  }

  /** Takes the CPU away from a process and gives it to the next. */
  #release(process: Process): void {
    process.hasCore = false
    this.#free++
    this.#share()
  }

  #stand(process: Process): void {
    this.#clock.after(process.standsFor, process.goOn)
    process.standsFor = 0
    process.doing = 'stands'
    this.#release(process)
  }
}

function coldAfter(slept: number): number {
  const [some, most] = cold
  if (slept < some.slept) return 0
  const part = Math.min(1, (slept - some.slept) / (most.slept - some.slept))
  return some.later + part * (most.later - some.later)
}
