/** Runs a load against simulated servers, and measures what clients and the operator would see. */

import { queuedInKids } from '../../../core/listeners/newest-first.js'
import type { CoreSettings } from '../../../core/settings.js'
import type { HandlerPhase, Request } from '../client.js'
import { Clock } from '../clock.js'
import { type Environment, Server } from '../server.js'
import { type BalanceAlgorithm, Balancer } from './balancer.js'
import type { Arrival, Load } from './load.js'

const never = Number.POSITIVE_INFINITY

export interface Scenario {
  readonly settings: CoreSettings
  readonly load: Load
  readonly cores: number
  /** The maximum length of the backlog. */
  readonly backlog: number
  /** The CPU time in milliseconds that a kid needs to start. */
  readonly kidStarts: number
  /** The number of identical servers behind the load balancer. */
  readonly hosts?: number
  readonly balance?: BalanceAlgorithm
  /** The client timeout in milliseconds; undefined if clients never give up. */
  readonly timeout?: number | undefined
}

/** A snapshot of the kids that are up, the slots in use and the waiting connections. */
export interface Sample {
  /** Seconds since the start of the load. */
  readonly at: number
  readonly kids: number
  readonly taken: number
  readonly waiting: number
}

export interface SimulationResult {
  /** The number of requests after the warm-up. `unserved` of them got no response. */
  readonly arrived: number
  readonly unserved: number
  /** Responses per second that reached a client before its timeout; undefined without a timeout. */
  readonly goodput?: number | undefined
  /**
   * Sorted milliseconds until the handler started (`waits`) and until it finished (`latencies`).
   */
  readonly waits: Float64Array
  readonly latencies: Float64Array
  /** The utilization (0 to 1) of the slots and of the CPUs. */
  readonly slots: number
  readonly cores: number
  readonly samples: readonly Sample[]
}

/** The first tenth of the load is not measured, because the server has only just started. */
const warmUpFraction = 0.1
const sampleCount = 1_000
/**
 * The delays of the kernel's SYN retransmissions, by which a client retries if the backlog is full.
 */
const retryDelaysMs = [1_000, 2_000, 4_000, 8_000, 16_000, 32_000]
/** How long to keep simulating after the load ends, so that the last requests can finish. */
const drainLimitMs = 3_600_000

/** A request of the load, with its timestamps. */
class TrackedRequest implements Request {
  readonly after = 0
  startedAt = never
  isServed = false
  constructor(
    readonly arrivedAt: number,
    readonly parts: readonly HandlerPhase[],
    readonly isMeasured: boolean,
  ) {}
}

export function runScenario(scenario: Scenario): SimulationResult {
  const { settings, load, cores, backlog, kidStarts, hosts = 1, balance = 'round-robin' } = scenario
  const { timeout = never } = scenario
  const [waits, latencies]: number[][] = [[], []]
  const clock = new Clock()
  const environment: Partial<Environment> = {
    cores,
    backlog,
    startupCpuMs: () => kidStarts,
    onRequestStart(request) {
      const trackedRequest = request as TrackedRequest
      trackedRequest.startedAt = Math.min(trackedRequest.startedAt, clock.now)
    },
    onRequestServed(request) {
      const trackedRequest = request as TrackedRequest
      const { isMeasured, arrivedAt, startedAt } = trackedRequest
      trackedRequest.isServed = true
      if (!isMeasured || clock.now - arrivedAt > timeout) return
      waits?.push(startedAt - arrivedAt)
      latencies?.push(clock.now - arrivedAt)
    },
  }
  const servers = Array.from({ length: hosts }, () => new Server(settings, environment, clock))
  const kidsUp = () =>
    servers.flatMap(({ kids }) => [...kids.values()].filter((kid) => kid.isUp && kid.isAlive))
  while (kidsUp().length < settings.startKids * hosts) clock.run(clock.now + kidStarts + 1)

  const startTime = clock.now
  const warmUpCount = Math.floor(load.count * warmUpFraction)
  const generator = new LoadGenerator(
    clock,
    new Balancer(servers, balance),
    load,
    warmUpCount,
    timeout,
  )
  const snapshots: Sample[] = []
  const sampleIntervalMs = Math.max(1, load.durationMs / sampleCount)
  let [usedBefore, measuredFrom, used, end] = [0, 0, 0, 0]
  for (
    let until = startTime;
    until < startTime + load.durationMs + drainLimitMs;
    until += sampleIntervalMs
  ) {
    clock.run(until)
    const runningKids = kidsUp()
    const takenSlots = sumOf(runningKids, ({ book }) => book.working)
    const waitingCount = sumOf(
      servers,
      (server) => server.waiting + queuedInKids(server.parent.state),
    )
    const usedNow = sumOf(servers, ({ machine }) => machine.usedCpuMs)
    if (generator.arrived <= warmUpCount) [usedBefore, measuredFrom] = [usedNow, until]
    if (!generator.isOver) {
      snapshots.push({
        at: (until - startTime) / 1_000,
        kids: runningKids.length,
        taken: takenSlots,
        waiting: waitingCount,
      })
      ;[used, end] = [usedNow, until]
    } else if (takenSlots + waitingCount + generator.retrying === 0) break
  }
  const countedSnapshots = snapshots.filter(({ at }) => at * 1_000 + startTime > measuredFrom)
  const totalSlots = sumOf(countedSnapshots, ({ kids }) => kids * settings.slots)
  return {
    arrived: load.count - warmUpCount,
    unserved: load.count - warmUpCount - (waits?.length ?? 0),
    goodput:
      timeout === never
        ? undefined
        : (1_000 * (waits?.length ?? 0)) / Math.max(1, end - measuredFrom),
    waits: Float64Array.from(waits ?? []).sort(),
    latencies: Float64Array.from(latencies ?? []).sort(),
    slots: totalSlots === 0 ? 0 : sumOf(countedSnapshots, ({ taken }) => taken) / totalSlots,
    cores: end > measuredFrom ? (used - usedBefore) / (end - measuredFrom) / (cores * hosts) : 0,
    samples: snapshots,
  }
}

function sumOf<Item>(items: readonly Item[], value: (item: Item) => number): number {
  return items.reduce((sum, item) => sum + value(item), 0)
}

/** Connects the clients of a load at their arrival times. */
class LoadGenerator {
  arrived = 0
  isOver = false
  /** The number of clients that found the backlog full and will retry. */
  retrying = 0
  readonly #arrivals: Iterator<Arrival>
  readonly #startTime: number

  constructor(
    readonly clock: Clock,
    readonly balancer: Balancer,
    load: Load,
    readonly warmUpCount: number,
    readonly timeout: number,
  ) {
    this.#startTime = clock.now
    this.#arrivals = load.arrivals()
    this.#scheduleNextArrival()
  }

  #scheduleNextArrival(): void {
    const { done, value } = this.#arrivals.next()
    if (done) {
      this.isOver = true
      return
    }
    const { clock } = this
    const { at, parts } = value as Arrival
    // Compute the delay from the start of the load, because rounding up each gap would add up.
    clock.after(Math.max(0, this.#startTime + at - clock.now), () => {
      this.arrived++
      this.#connect(new TrackedRequest(clock.now, parts, this.arrived > this.warmUpCount), 0)
      this.#scheduleNextArrival()
    })
  }

  #connect(trackedRequest: TrackedRequest, attempts: number): void {
    const remainingMs = trackedRequest.arrivedAt + this.timeout - this.clock.now
    if (remainingMs <= 0) return
    const hangUp = this.balancer.connect(trackedRequest)
    if (hangUp !== undefined) {
      if (remainingMs !== never)
        this.clock.after(remainingMs, () => void (trackedRequest.isServed || hangUp()))
      return
    }
    const retryDelayMs = retryDelaysMs[attempts]
    if (retryDelayMs === undefined) return
    this.retrying++
    this.clock.after(retryDelayMs, () => {
      this.retrying--
      this.#connect(trackedRequest, attempts + 1)
    })
  }
}

/** The quantile `p` (0 to 1) of sorted values; NaN if there are none. */
export function quantile(sortedValues: Float64Array, p: number): number {
  return (
    sortedValues[Math.min(sortedValues.length - 1, Math.floor(p * sortedValues.length))] ??
    Number.NaN
  )
}
