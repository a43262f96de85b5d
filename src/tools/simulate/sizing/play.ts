/** Plays a load on simulated servers, and measures what its clients and its operator would see. */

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
  /** How many connections the backlog holds. */
  readonly backlog: number
  /** CPU time, in milliseconds, that a kid needs until it is up. */
  readonly kidStarts: number
  /** How many such servers there are, each with as many cores, and how clients are shared among them. */
  readonly hosts?: number
  readonly balance?: Balance
  /** After how many milliseconds clients hang up; undefined if they wait for ever. */
  readonly timeout?: number | undefined
}

/** At one moment: the kids that are up, the slots that are taken, and the connections that wait. */
export interface Sample {
  /** Seconds from the begin of the load. */
  readonly at: number
  readonly kids: number
  readonly taken: number
  readonly waiting: number
}

export interface Findings {
  /** Those that count, and how many of them were never served. */
  readonly came: number
  readonly unserved: number
  /** Responses per second that reached a client who still waited; undefined if all clients wait. */
  readonly goodput?: number | undefined
  /** In milliseconds, ascending: until a handler began, and until it had ended. */
  readonly waits: Float64Array
  readonly latencies: Float64Array
  /** Which part of the slots was taken, and of the cores busy. */
  readonly slots: number
  readonly cores: number
  readonly samples: readonly Sample[]
}

/** The first tenth does not count: it meets a server that has just started. */
const settles = 0.1
const samples = 1_000
/** When a client tries again if the backlog is full, in milliseconds. The kernel does that for it. */
const tries = [1_000, 2_000, 4_000, 8_000, 16_000, 32_000]
/** How long, in milliseconds, the last ones may take. */
const patience = 3_600_000

/** A request of the load. */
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

/** Lets the visitors of a load come. */
class Guests {
  came = 0
  isOver = false
  /** How many found the backlog full, and will try again. */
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
    // From the begin, because each pause by itself would be rounded up.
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

/** The part `p` of all times is shorter; NaN without any. */
export function at(sorted: Float64Array, p: number): number {
  return sorted[Math.min(sorted.length - 1, Math.floor(p * sorted.length))] ?? Number.NaN
}
