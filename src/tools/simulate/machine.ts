/** The cores of a simulated machine. All processes share them. */

import { type Clock, tick } from './clock.js'

/** How long, in milliseconds, a process may have a core while others wait for one. */
const slice = 4
/** How long it takes a core to begin with a process. */
const switching = 10 * tick
/**
 * How much later a process of Node.js goes on after it has slept, because its caches are cold. In milliseconds, as measured: see
 * docs/performance.md. Between the two, it grows evenly.
 */
const cold = [
  { slept: 3, later: 0.1 },
  { slept: 300, later: 0.5 },
] as const

/** Returned by a process that has nothing to do. */
export const asleep = -1

export abstract class Process {
  doing: 'sleeps' | 'waits' | 'runs' | 'stands' | 'gone' = 'sleeps'
  /** How much CPU time its present work still needs. */
  rest = 0
  /** For how long it is to stand still after its present work, without a core: it waits for something and blocks. */
  standsFor = 0
  /** It gets no core until it is continued. */
  isStopped = false
  /** Goes on where it was. Made once, because this happens all the time. */
  readonly goOn: () => void
  hasCore = false
  /** It goes before others that wait: kids yield to their parent. */
  readonly isFirst: boolean = false
  /** When it last had nothing to do, and how much later it goes on because of that. */
  sleptAt = 0
  wakesLater = 0
  /** For how many milliseconds it has slept in all, without the present sleep. */
  slept = 0
  /** How long it has had its core while others waited. */
  ran = 0
  /** Since when it waits for a core, and how long it has waited before, in milliseconds. */
  waitsSince = 0
  waited = 0

  constructor(readonly machine: Machine) {
    this.goOn = () => machine.goOn(this)
  }

  /** Does the next thing at once, and returns how much CPU time that takes, or `asleep`. */
  abstract act(): number
}

export class Machine {
  readonly #clock: Clock
  readonly #waiting: Process[] = []
  #free: number
  /** CPU time, in milliseconds, that all processes together have used. */
  used = 0

  constructor(clock: Clock, cores: number) {
    this.#clock = clock
    this.#free = cores
  }

  /** A process has something to do. */
  stir(process: Process): void {
    if (process.doing !== 'sleeps') return
    process.slept += this.#clock.now - process.sleptAt
    process.wakesLater = coldAfter(this.#clock.now - process.sleptAt)
    this.#wait(process)
  }

  /** A process that was stopped may go on. */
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

  /** A process has its core, or has had it for a while. */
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

  /** Takes the core from a process. */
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
