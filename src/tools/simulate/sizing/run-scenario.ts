/** Runs a load against simulated servers, and measures what clients and the operator would see. */

import { UsageError } from '../../../common/errors.js'
import { pluralize } from '../../../common/format.js'
import { countQueuedInKids } from '../../../core/listeners/newest-first.js'
import type { CoreSettings } from '../../../core/settings.js'
import { sum } from '../../herd/statistics/statistics.js'
import type { HandlerPhase, SimulatedRequest } from '../client.js'
import { Clock } from '../clock.js'
import { SimulatedServer, type SimulationEnvironment } from '../server.js'
import { type BalanceAlgorithm, Balancer } from './balancer.js'
import type { Arrival, SimulatedLoad } from './load.js'

const never = Number.POSITIVE_INFINITY

export interface Scenario {
  readonly settings: CoreSettings
  /** Whether kids have no slot limit, like those of an app without `slots`. */
  readonly isUnbounded?: boolean
  readonly load: SimulatedLoad
  readonly cores: number
  /** The maximum length of the backlog. */
  readonly backlog: number
  /** The CPU time in milliseconds that a kid needs to start. */
  readonly kidStartupCpuMs: number
  /** The number of identical servers behind the load balancer. */
  readonly hostCount?: number
  readonly balanceAlgorithm?: BalanceAlgorithm
  /** The client timeout in milliseconds; undefined if clients never give up. */
  readonly clientTimeoutMs?: number | undefined
}

/** A snapshot of the kids that are up and the slots in use. */
export interface Sample {
  /** Seconds since the start of the load. */
  readonly atSeconds: number
  readonly kidsUp: number
  readonly usedSlots: number
}

export interface SimulationResult {
  /** The number of requests after the warm-up. `unservedCount` of them got no response. */
  readonly arrivedCount: number
  readonly unservedCount: number
  /** Responses per second that reached a client before its timeout; undefined without a timeout. */
  readonly goodput?: number | undefined
  /**
   * Sorted milliseconds until the handler started (`waitTimesMs`) and until it finished
   * (`latenciesMs`).
   */
  readonly waitTimesMs: Float64Array
  readonly latenciesMs: Float64Array
  /** The utilization (0 to 1) of the slots, unless they are no limit, and of the CPUs. */
  readonly slotUtilization: number | undefined
  readonly cpuUtilization: number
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
/** The time that a pool gets to come up, on top of starting its kids one after another. */
const startupMarginMs = 600_000

/** A request of the load, with its timestamps. */
class TrackedRequest implements SimulatedRequest {
  readonly delayMs = 0
  startedAt = never
  isServed = false
  constructor(
    readonly arrivedAt: number,
    readonly handlerPhases: readonly HandlerPhase[],
    readonly isMeasured: boolean,
  ) {}
}

/** @throws UsageError if the pool does not come up */
export function runScenario(scenario: Scenario): SimulationResult {
  const {
    settings,
    load,
    cores,
    backlog,
    kidStartupCpuMs,
    hostCount = 1,
    balanceAlgorithm = 'round-robin',
  } = scenario
  const { clientTimeoutMs = never, isUnbounded = settings.growsWithLoad } = scenario
  const waits: number[] = []
  const latencies: number[] = []
  const clock = new Clock()
  const environment: Partial<SimulationEnvironment> = {
    cores,
    backlog,
    isUnbounded,
    startupCpuMs: () => kidStartupCpuMs,
    onRequestStart(request) {
      const trackedRequest = request as TrackedRequest
      trackedRequest.startedAt = Math.min(trackedRequest.startedAt, clock.now)
    },
    onRequestServed(request) {
      const trackedRequest = request as TrackedRequest
      const { isMeasured, arrivedAt, startedAt } = trackedRequest
      trackedRequest.isServed = true
      if (!isMeasured || clock.now - arrivedAt > clientTimeoutMs) return
      waits.push(startedAt - arrivedAt)
      latencies.push(clock.now - arrivedAt)
    },
  }
  const servers = Array.from(
    { length: hostCount },
    () => new SimulatedServer(settings, environment, clock),
  )
  const kidsUp = () =>
    servers.flatMap(({ kids }) => [...kids.values()].filter((kid) => kid.isUp && kid.isAlive))
  const startupDeadline = settings.startKids * kidStartupCpuMs + startupMarginMs
  while (kidsUp().length < settings.startKids * hostCount) {
    if (clock.nextDueAt > startupDeadline) {
      throw new UsageError(
        `a pool of ${pluralize(settings.startKids, 'kid')} does not come up: lower --kid-starts, or raise --ready-timeout`,
      )
    }
    // The clock advances only by running an entry.
    clock.run(Math.max(clock.nextDueAt, clock.now + kidStartupCpuMs + 1))
  }

  const startTime = clock.now
  const warmUpCount = Math.floor(load.count * warmUpFraction)
  const generator = new LoadGenerator(
    clock,
    new Balancer(servers, balanceAlgorithm),
    load,
    warmUpCount,
    clientTimeoutMs,
  )
  const snapshots: Sample[] = []
  const sampleIntervalMs = Math.max(1, load.durationMs / sampleCount)
  let [usedBefore, measuredFrom, used, end] = [0, 0, 0, 0]
  for (let until = startTime; ; until += sampleIntervalMs) {
    clock.run(until)
    const runningKids = kidsUp()
    const takenSlots = sum(runningKids.map(({ scheduler }) => scheduler.activeConnectionCount))
    const waitingCount = sum(
      servers.map((server) => server.totalBacklogLength + countQueuedInKids(server.parent.state)),
    )
    const usedNow = sum(servers.map(({ machine }) => machine.usedCpuMs))
    if (generator.arrivedCount <= warmUpCount) [usedBefore, measuredFrom] = [usedNow, until]
    if (generator.finishedAt === never || snapshots.length === 0) {
      snapshots.push({
        atSeconds: (until - startTime) / 1_000,
        kidsUp: runningKids.length,
        usedSlots: takenSlots,
      })
      ;[used, end] = [usedNow, until]
    } else if (takenSlots + waitingCount + generator.retryingCount === 0) break
    // Random arrivals can end hours after `durationMs`, so count from the last one.
    if (until > generator.finishedAt + drainLimitMs) break
  }
  const countedSnapshots = snapshots.filter(
    ({ atSeconds }) => atSeconds * 1_000 + startTime > measuredFrom,
  )
  const totalSlots = sum(countedSnapshots.map(({ kidsUp }) => kidsUp * settings.slots))
  const totalUsedSlots = sum(countedSnapshots.map(({ usedSlots }) => usedSlots))
  return {
    arrivedCount: load.count - warmUpCount,
    unservedCount: load.count - warmUpCount - waits.length,
    goodput:
      clientTimeoutMs === never
        ? undefined
        : (1_000 * waits.length) / Math.max(1, end - measuredFrom),
    waitTimesMs: Float64Array.from(waits).sort(),
    latenciesMs: Float64Array.from(latencies).sort(),
    slotUtilization: isUnbounded ? undefined : totalUsedSlots / Math.max(1, totalSlots),
    cpuUtilization:
      end > measuredFrom ? (used - usedBefore) / (end - measuredFrom) / (cores * hostCount) : 0,
    samples: snapshots,
  }
}

/** Connects the clients of a load at their arrival times. */
class LoadGenerator {
  arrivedCount = 0
  /** When the last client arrived; Infinity until then. */
  finishedAt = never
  /** The number of clients that found the backlog full and will retry. */
  retryingCount = 0
  readonly #arrivals: Iterator<Arrival>
  readonly #startTime: number

  constructor(
    readonly clock: Clock,
    readonly balancer: Balancer,
    load: SimulatedLoad,
    readonly warmUpCount: number,
    readonly clientTimeoutMs: number,
  ) {
    this.#startTime = clock.now
    this.#arrivals = load.arrivals()
    this.#scheduleNextArrival()
  }

  #scheduleNextArrival(): void {
    const { done, value } = this.#arrivals.next()
    if (done) {
      this.finishedAt = this.clock.now
      return
    }
    const { clock } = this
    const { offsetMs, handlerPhases } = value as Arrival
    // Compute the delay from the start of the load, because rounding up each gap would add up.
    clock.schedule(Math.max(0, this.#startTime + offsetMs - clock.now), () => {
      this.arrivedCount++
      this.#connect(
        new TrackedRequest(clock.now, handlerPhases, this.arrivedCount > this.warmUpCount),
        0,
      )
      this.#scheduleNextArrival()
    })
  }

  #connect(trackedRequest: TrackedRequest, attempts: number): void {
    const remainingMs = trackedRequest.arrivedAt + this.clientTimeoutMs - this.clock.now
    if (remainingMs <= 0) return
    const hangUp = this.balancer.connect(trackedRequest)
    if (hangUp !== undefined) {
      if (remainingMs !== never)
        this.clock.schedule(remainingMs, () => void (trackedRequest.isServed || hangUp()))
      return
    }
    const retryDelayMs = retryDelaysMs[attempts]
    if (retryDelayMs === undefined) return
    this.retryingCount++
    this.clock.schedule(retryDelayMs, () => {
      this.retryingCount--
      this.#connect(trackedRequest, attempts + 1)
    })
  }
}
