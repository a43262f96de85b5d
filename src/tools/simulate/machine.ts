/** Simulates the CPUs of a machine and the scheduler that shares them among processes. */

import { type Clock, tickMs } from './clock.js'

/** How long a process may keep a CPU while others are waiting. */
const timeSliceMs = 4
/** The cost of a context switch. */
const contextSwitchMs = 10 * tickMs
/**
 * The extra latency of a Node.js process that wakes with cold caches, by how long it slept.
 * These values were measured. Values in between are interpolated linearly.
 */
const coldStartPenalties = [
  { slept: 3, delayMs: 0.1 },
  { slept: 300, delayMs: 0.5 },
] as const

/** Returned by `runStep` when the process has nothing to do. */
export const nothingToRun = -1

export abstract class SimulatedProcess {
  state: 'sleeps' | 'waits' | 'runs' | 'stands' | 'gone' = 'sleeps'
  /** The CPU time that its current work still needs. */
  remainingCpuMs = 0
  /** How long it blocks without a CPU after its current work, as in synchronous I/O. */
  blockForMs = 0
  /** Stopped as by SIGSTOP: it gets no CPU until it is continued. */
  isStopped = false
  /** Resumes the process. Bound once, because this is a hot path. */
  readonly resume: () => void
  hasCpu = false
  /** It is scheduled before other waiting processes, because kids yield to their parent. */
  readonly hasPriority: boolean = false
  /** When it last went to sleep. */
  sleptAt = 0
  wakeDelayMs = 0
  /** Total milliseconds asleep, excluding the current sleep. */
  totalSleepMs = 0
  /** How long it has held its CPU while others were waiting. */
  sliceUsedMs = 0
  /** When it joined the run queue. */
  queuedAt = 0
  runQueueMs = 0
  usedCpuMs = 0

  constructor(readonly machine: SimulatedMachine) {
    this.resume = () => machine.resume(this)
  }

  /** Performs the next piece of work at once, and returns its CPU time or `nothingToRun`. */
  abstract runStep(): number
}

export class SimulatedMachine {
  readonly #clock: Clock
  readonly #runQueue: SimulatedProcess[] = []
  #freeCpus: number
  /** The total CPU time of all processes. */
  usedCpuMs = 0

  constructor(clock: Clock, cores: number) {
    this.#clock = clock
    this.#freeCpus = cores
  }

  /** Makes a sleeping process runnable. */
  wake(process: SimulatedProcess): void {
    if (process.state !== 'sleeps') return
    process.totalSleepMs += this.#clock.now - process.sleptAt
    process.wakeDelayMs = coldStartDelayMs(this.#clock.now - process.sleptAt)
    this.#enqueue(process)
  }

  /** Continues a stopped process, like SIGCONT. */
  continueProcess(process: SimulatedProcess): void {
    process.isStopped = false
    process.queuedAt = this.#clock.now
    if (process.state === 'waits') this.#scheduleProcesses()
  }

  #enqueue(process: SimulatedProcess): void {
    this.#addToRunQueue(process)
    this.#scheduleProcesses()
  }

  #addToRunQueue(process: SimulatedProcess): void {
    process.state = 'waits'
    process.queuedAt = this.#clock.now
    if (process.hasPriority) this.#runQueue.unshift(process)
    else this.#runQueue.push(process)
  }

  #scheduleProcesses(): void {
    for (let queueIndex = 0; this.#freeCpus > 0 && queueIndex < this.#runQueue.length; ) {
      const process = this.#runQueue[queueIndex] as SimulatedProcess
      if (process.isStopped) {
        queueIndex++
        continue
      }
      this.#runQueue.splice(queueIndex, 1)
      if (process.state === 'gone') continue
      this.#freeCpus--
      process.hasCpu = true
      process.state = 'runs'
      process.runQueueMs += this.#clock.now - process.queuedAt
      process.sliceUsedMs = 0
      this.#clock.schedule(contextSwitchMs + process.wakeDelayMs, process.resume)
      process.wakeDelayMs = 0
    }
  }

  /** Called when a process gets a CPU, finishes a stretch of CPU time, or stops blocking. */
  resume(process: SimulatedProcess): void {
    if (!process.hasCpu) {
      if (process.state === 'stands') this.#enqueue(process)
      return
    }
    if (process.state === 'gone' || process.isStopped || process.sliceUsedMs >= timeSliceMs) {
      if (process.state === 'runs') this.#addToRunQueue(process)
      this.#releaseCpu(process)
      return
    }
    if (process.remainingCpuMs === 0) {
      if (process.blockForMs > 0) {
        this.#blockProcess(process)
        return
      }
      const cpuMs = process.runStep()
      if (cpuMs < 0) {
        if (process.state === 'runs') process.state = 'sleeps'
        process.sleptAt = this.#clock.now
        this.#releaseCpu(process)
        return
      }
      process.remainingCpuMs = cpuMs
    }
    const sliceMs = Math.min(process.remainingCpuMs, timeSliceMs)
    process.remainingCpuMs -= sliceMs
    this.usedCpuMs += sliceMs
    process.usedCpuMs += sliceMs
    process.sliceUsedMs = this.#runQueue.length === 0 ? 0 : process.sliceUsedMs + sliceMs
    this.#clock.schedule(sliceMs, process.resume)
  }

  /** Takes the CPU away from a process and gives it to the next. */
  #releaseCpu(process: SimulatedProcess): void {
    process.hasCpu = false
    this.#freeCpus++
    this.#scheduleProcesses()
  }

  #blockProcess(process: SimulatedProcess): void {
    this.#clock.schedule(process.blockForMs, process.resume)
    process.blockForMs = 0
    process.state = 'stands'
    this.#releaseCpu(process)
  }
}

function coldStartDelayMs(slept: number): number {
  const [low, high] = coldStartPenalties
  if (slept < low.slept) return 0
  const fraction = Math.min(1, (slept - low.slept) / (high.slept - low.slept))
  return low.delayMs + fraction * (high.delayMs - low.delayMs)
}
