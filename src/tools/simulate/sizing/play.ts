/** Runs a load against simulated servers, and measures what clients and the operator would see. */

import { queuedInKids } from '../../../core/listeners/newest-first.js'
import type { CoreSettings } from '../../../core/settings.js'
import type { Part, Request } from '../client.js'
import { Clock } from '../clock.js'
import { type Place, Server } from '../server.js'
import { type Balance, Balancer } from './balancer.js'
import type { Load, Visit } from './load.js'

const never = Number.POSITIVE_INFINITY

export interface Scene {
  readonly settings: CoreSettings
  readonly load: Load
  readonly cores: number
  /** The maximum length of the backlog. */
  readonly backlog: number
  /** The CPU time in milliseconds that a kid needs to start. */
  readonly kidStarts: number
  /** The number of identical servers behind the load balancer. */
  readonly hosts?: number
  readonly balance?: Balance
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

export interface Findings {
  /** The number of requests after the warm-up. `unserved` of them got no response. */
  readonly came: number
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
const settles = 0.1
const samples = 1_000
/**
 * The delays of the kernel's SYN retransmissions, by which a client retries if the backlog is full.
 */
const tries = [1_000, 2_000, 4_000, 8_000, 16_000, 32_000]
/** How long to keep simulating after the load ends, so that the last requests can finish. */
const patience = 3_600_000

/** A request of the load, with its timestamps. */
class Guest implements Request {
  readonly after = 0
  begunAt = never
  isServed = false
  constructor(
    readonly cameAt: number,
    readonly parts: readonly Part[],
    readonly counts: boolean,
  ) {}
}

export function play(scene: Scene): Findings {
  const { settings, load, cores, backlog, kidStarts, hosts = 1, balance = 'round-robin' } = scene
  const { timeout = never } = scene
  const [waits, latencies]: number[][] = [[], []]
  const clock = new Clock()
  const place: Partial<Place> = {
    ...{ cores, backlog },
    loads: () => kidStarts,
    begins(request) {
      const guest = request as Guest
      guest.begunAt = Math.min(guest.begunAt, clock.now)
    },
    serves(request) {
      const guest = request as Guest
      const { counts, cameAt, begunAt } = guest
      guest.isServed = true
      if (!counts || clock.now - cameAt > timeout) return
      waits?.push(begunAt - cameAt)
      latencies?.push(clock.now - cameAt)
    },
  }
  const servers = Array.from({ length: hosts }, () => new Server(settings, place, clock))
  const kidsUp = () =>
    servers.flatMap(({ kids }) => [...kids.values()].filter((kid) => kid.isUp && kid.isAlive))
  while (kidsUp().length < settings.startKids * hosts) clock.run(clock.now + kidStarts + 1)

  const begin = clock.now
  const uncounted = Math.floor(load.count * settles)
  const guests = new Guests(clock, new Balancer(servers, balance), load, uncounted, timeout)
  const seen: Sample[] = []
  const every = Math.max(1, load.lasts / samples)
  let [usedBefore, countsFrom, used, end] = [0, 0, 0, 0]
  for (let until = begin; until < begin + load.lasts + patience; until += every) {
    clock.run(until)
    const up = kidsUp()
    const taken = sumOf(up, ({ book }) => book.working)
    const waiting = sumOf(servers, (server) => server.waiting + queuedInKids(server.parent.state))
    const usedNow = sumOf(servers, ({ machine }) => machine.used)
    if (guests.came <= uncounted) [usedBefore, countsFrom] = [usedNow, until]
    if (!guests.isOver) {
      seen.push({ at: (until - begin) / 1_000, kids: up.length, taken, waiting })
      ;[used, end] = [usedNow, until]
    } else if (taken + waiting + guests.trying === 0) break
  }
  const counted = seen.filter(({ at }) => at * 1_000 + begin > countsFrom)
  const room = sumOf(counted, ({ kids }) => kids * settings.slots)
  return {
    came: load.count - uncounted,
    unserved: load.count - uncounted - (waits?.length ?? 0),
    goodput:
      timeout === never
        ? undefined
        : (1_000 * (waits?.length ?? 0)) / Math.max(1, end - countsFrom),
    waits: Float64Array.from(waits ?? []).sort(),
    latencies: Float64Array.from(latencies ?? []).sort(),
    slots: room === 0 ? 0 : sumOf(counted, ({ taken }) => taken) / room,
    cores: end > countsFrom ? (used - usedBefore) / (end - countsFrom) / (cores * hosts) : 0,
    samples: seen,
  }
}

function sumOf<One>(all: readonly One[], value: (one: One) => number): number {
  return all.reduce((sum, one) => sum + value(one), 0)
}

/** Connects the clients of a load at their arrival times. */
class Guests {
  came = 0
  isOver = false
  /** The number of clients that found the backlog full and will retry. */
  trying = 0
  readonly #visits: Iterator<Visit>
  readonly #begin: number

  constructor(
    readonly clock: Clock,
    readonly balancer: Balancer,
    load: Load,
    readonly uncounted: number,
    readonly timeout: number,
  ) {
    this.#begin = clock.now
    this.#visits = load.visits()
    this.#next()
  }

  #next(): void {
    const { done, value } = this.#visits.next()
    if (done) {
      this.isOver = true
      return
    }
    const { clock } = this
    const { at, parts } = value as Visit
    // Compute the delay from the start of the load, because rounding up each gap would add up.
    clock.after(Math.max(0, this.#begin + at - clock.now), () => {
      this.came++
      this.#connect(new Guest(clock.now, parts, this.came > this.uncounted), 0)
      this.#next()
    })
  }

  #connect(guest: Guest, tried: number): void {
    const left = guest.cameAt + this.timeout - this.clock.now
    if (left <= 0) return
    const hangUp = this.balancer.connect(guest)
    if (hangUp !== undefined) {
      if (left !== never) this.clock.after(left, () => void (guest.isServed || hangUp()))
      return
    }
    const pause = tries[tried]
    if (pause === undefined) return
    this.trying++
    this.clock.after(pause, () => {
      this.trying--
      this.#connect(guest, tried + 1)
    })
  }
}

/** The quantile `p` (0 to 1) of sorted values; NaN if there are none. */
export function at(sorted: Float64Array, p: number): number {
  return sorted[Math.min(sorted.length - 1, Math.floor(p * sorted.length))] ?? Number.NaN
}
