/** Checks a running simulated server's guarantees to its clients, its kids and its operator. */

import type { Counters } from '../../src/core/counters.js'
import type { Effect, Event } from '../../src/core/events.js'
import { step } from '../../src/core/round.js'
import type { State } from '../../src/core/scoreboard.js'
import type { CoreSettings } from '../../src/core/settings.js'
import { isFree } from '../../src/kid/kernel/book/book.js'
import { MAX_LINE } from '../../src/protocol/limits.js'
import { formatStatus } from '../../src/protocol/statuses.js'
import type { Client, Fate } from '../../src/tools/simulate/client.js'
import type { Kid } from '../../src/tools/simulate/kid.js'
import type { Step } from '../../src/tools/simulate/parent.js'
import type { KidProcess } from '../../src/tools/simulate/processes.js'
import type { Server } from '../../src/tools/simulate/server.js'
import type { Visit } from '../../src/tools/simulate/service.js'
import { cloneState } from '../core/clone.js'
import { kidFaults, stateFaults, stepFaults } from '../core/invariants.js'
import { bookFaults, misunderstanding } from './beliefs.js'
import type { Fault } from './faults.js'
import type { Plan } from './plan.js'

/** The number of events between two full checks, and between two checks of waiting requests. */
const every = 1_000
const often = 20
const longestTrace = 200
const never = Number.POSITIVE_INFINITY

/** How long it may take until an idle kid is ordered. A listener backs off for at most 100 ms. */
const longestOrder = 150
/** How long a kid may reserve a free slot for an order while a request waits. */
const longestKept = 20
/** How long after connectionTimeout an app may keep working before its kid notices. */
const overtime = 600
/** How early a timer may fire. */
const early = 2
/** Faults that legitimately delay orders. */
const holdsUp: ReadonlySet<Fault> = new Set<Fault>([
  'the parent is held up',
  'the machine sleeps',
  'others take the cores',
  'kids have no core',
  'accepts fail',
])

/** Faults that legitimately delay everything in a kid. */
const holdsKidUp: ReadonlySet<Fault> = new Set<Fault>([
  ...(['kids answer late', 'kids are stopped', 'kids block', 'pipes are small'] as const),
  ...(['the machine sleeps', 'others take the cores', 'kids have no core'] as const),
])

export const noFates: Record<Fate, number> = {
  ...{ done: 0, cut: 0, skip: 0, lost: 0, shed: 0, abandoned: 0, 'handed over': 0 },
}

/**
 * Without faults, an order is empty only if it was late, at the end of a burst, or if a resumed
 * connection took the slot.
 */
function mostEmpty({ accepted, late }: Counters, { pressure }: CoreSettings): number {
  return late + accepted / (pressure ? 4 : 25) + 5
}

/**
 * The minimum time for a kid to answer once it has a CPU, and the time for the parent to write an
 * order.
 */
const oneTurn = 10

/**
 * How long a kid may take to answer. With several slots it gets longer, because a kill would hit
 * its other clients.
 */
function patienceWith({ slots, acceptGiven, lateAfter, acceptTimeout, hangTimeout }: CoreSettings) {
  const isPatient = slots > 1 && !acceptGiven && lateAfter < never
  return isPatient ? hangTimeout : acceptTimeout
}

function sum(counts: Readonly<Record<string, number>>): number {
  return Object.values(counts).reduce((total, count) => total + count, 0)
}

export interface How {
  /** Whether to record a trace, and whether to check all invariants at each step. */
  readonly isTraced?: boolean
  readonly isThorough?: boolean
  /** A replacement for the core's step function. */
  readonly core?: Step
}

export class Checks {
  readonly faults: string[] = []
  readonly trace: string[] = []
  server: Server | undefined
  readonly #core: Step
  /** How many orders have reached a kid, and how many turns the parent has run. */
  #orders = 0
  #turns = 0
  readonly #isTraced: boolean
  readonly #isThorough: boolean
  readonly #plan: Plan
  readonly #guilty: ReadonlySet<number>

  constructor(
    plan: Plan,
    guilty: ReadonlySet<number>,
    { isTraced = false, isThorough = false, core = step }: How,
  ) {
    this.#core = core
    this.#plan = plan
    this.#guilty = guilty
    this.#isTraced = isTraced
    this.#isThorough = isThorough
  }

  /** Runs a step of the core, and checks the affected kid or, in thorough mode, everything. */
  readonly step = (state: State, event: Event, now: number): Effect[] => {
    const before = this.#isThorough ? cloneState(state) : undefined
    const effects = this.#core(state, event, now)
    if (before !== undefined) {
      this.faults.push(...stateFaults(state), ...stepFaults(before, event, now, effects, state))
    } else if ('kid' in event) {
      const kid = state.kids.get(event.kid)
      if (kid !== undefined)
        this.faults.push(...kidFaults(kid).map((what) => `kid ${event.kid} ${what}`))
    }
    if (event.type === 'turn') this.#turns++
    if (event.type === 'unsent' && event.seq !== undefined) this.#orders--
    for (const effect of effects) {
      if (effect.type === 'kill') this.#killed(effect, state)
      if (effect.type === 'order') this.#orders++
    }
    if (this.#isTraced) this.#note(event, effects, now)
    return effects
  }

  /** Runs the periodic checks. Call this after each simulated event. */
  lookAround(): void {
    const { happened } = (this.server as Server).clock
    if (happened % often === 0) this.#lookAtRequests()
    if (happened % every === 0) this.lookAtAll()
  }

  /** Checks that no sleeping kid holds back a status, or a request for which it has a free slot. */
  #lookAtRequests(): void {
    const { processes, now } = this.server as Server
    for (const [kid, { doing, isStopped, sleptAt }] of processes) {
      const { number, book, world } = kid
      const { working, further, rules, waiting, toldWorking } = book
      const rests = doing === 'sleeps' && !isStopped && !world.isHeldUp ? now - sleptAt : 0
      if (rests < longestKept) continue
      if (toldWorking !== working) this.faults.push(`kid ${number} has kept its news for itself`)
      if (waiting === 0 || working + further >= rules.slots) continue
      this.faults.push(
        `a request has waited for ${Math.round(rests)} ms while kid ${number} was idle`,
      )
    }
  }

  /** Checks that a kid has enforced connectionTimeout. */
  #lookAtLimits(kid: Kid): void {
    const { now, parent, processes } = this.server as Server
    const { kidEndsConnections, connectionTimeout } = parent.state.settings
    if (!kidEndsConnections || processes.get(kid)?.doing !== 'sleeps') return
    if (this.#plan.faults.some((fault) => holdsKidUp.has(fault))) return
    for (const { works, held } of kid.connections) {
      const lasts = works > 0 ? now - (held as Visit).since : 0
      if (lasts < connectionTimeout + overtime) continue
      this.faults.push(`kid ${kid.number} has let a client stay for ${Math.round(lasts)} ms`)
    }
  }

  lookAtAll(): void {
    const { parent, kids, backlogs } = this.server as Server
    for (const listener of backlogs.keys()) this.lookAtBacklog(listener)
    this.#lookAtOrders()
    this.faults.push(...stateFaults(parent.state))
    for (const kid of kids.values()) {
      if (kid.isAlive && !this.#guilty.has(kid.number))
        this.faults.push(...bookFaults(kid), ...misunderstanding(kid, parent.state))
      this.#lookAtLimits(kid)
    }
  }

  /** Checks that no client waits at a listener while a kid has been idle for long enough. */
  lookAtBacklog(listener: number): void {
    const { backlogs, processes, now, parent } = this.server as Server
    const { phase, settings } = parent.state
    const cameAt = backlogs[listener]?.[0]?.cameAt ?? now
    // With a backlog of unknown length, only one order is open at a time.
    if (now - cameAt < longestOrder || phase !== 'running' || !settings.depthKnown[listener]) return
    // With maxOrders, and in the classic round, kids legitimately stay idle until others have
    // answered.
    if (settings.lateAfter === never || settings.maxOrders < never) return
    if (this.#plan.faults.some((fault) => holdsUp.has(fault))) return
    for (const [kid, { doing, isStopped, sleptAt }] of processes) {
      const isIdle = doing === 'sleeps' && !isStopped && now - sleptAt >= longestOrder
      if (!isIdle || !kid.isUp || !isFree(kid.book) || kid.isLeaving) continue
      if (this.#guilty.has(kid.number)) continue
      const waited = Math.round(now - cameAt)
      this.faults.push(`a client has waited for ${waited} ms while kid ${kid.number} was idle`)
    }
  }

  /** Checks that shedAfter sheds only clients that have waited that long. */
  shed({ cameAt }: Client): void {
    const { now, parent } = this.server as Server
    const { shedAfter } = parent.state.settings
    if (shedAfter === never || this.#plan.faults.includes('an operator meddles')) return
    const waited = now - cameAt
    if (waited < shedAfter) this.faults.push(`a client was shed after ${waited} ms`)
  }

  /** Checks that only connections that exceeded connectionTimeout are cut. */
  readonly cut = ({ since, endedAt, endedAtWork, guest }: Visit): void => {
    const { connectionTimeout } = (this.server as Server).parent.state.settings
    const took = endedAtWork ? endedAt - since : 0
    if (took >= connectionTimeout - early) return
    this.faults.push(`client ${guest.number} was cut after ${Math.round(took)} ms`)
  }

  /**
   * Checks that a kid with a long-overdue order is either killed, or is allowed to block and still
   * blocked.
   */
  #lookAtOrders(): void {
    const { now, parent, processes, kids: alive } = this.server as Server
    const { settings, kids } = parent.state
    if (this.#plan.faults.some((fault) => holdsUp.has(fault))) return
    for (const { number, order, stage, patience: own } of kids.values()) {
      // A CPU-starved kid gets up to ten times as long.
      const patience = patienceWith(settings) + 10 * settings.acceptTimeout
      if (order === undefined || stage === 'killed' || now - order.at <= patience) continue
      if (this.#guilty.has(number)) continue
      const turned = processes.get(alive.get(number) as Kid)?.turnedBefore ?? now
      if (own.mayBlock && turned <= order.at) continue
      this.faults.push(`kid ${number} lives and has not answered order ${order.seq}`)
    }
  }

  /** Whether all clients were served and nothing is in progress. */
  isCalm(): boolean {
    const { parent, backlogs, kids } = this.server as Server
    if (backlogs.some(({ length }) => length > 0) || parent.state.phase === 'parked') return false
    for (const { isAlive, connections, world } of kids.values()) {
      if (!isAlive || connections.size + world.statuses.text.length > 0) return false
    }
    return true
  }

  /** Checks that the core's counters match what the clients saw. */
  count(fates: Record<Fate, number>): void {
    const { clients, parent, service, now } = this.server as Server
    const { counters, settings } = parent.state
    const served = fates.done + fates.cut + fates.skip
    const told = counters.done + counters.cut + counters.skipped
    const unheard = served + fates.lost - counters.accepted
    const isFair = this.#plan.faults.length === 0
    // During a shortage, each kid retries at most ten times per second.
    const tries = (now / 100) * settings.maxKids
    // A kid that has closed its pipes keeps accepting for a standing order without reporting it. A
    // sequential kid that is killed for its lines may have served more than its slots, because the
    // rest of its pipe is not read.
    const isUnread = settings.inTurn && this.#plan.faults.includes('kids talk nonsense')
    const isHeard = !isUnread && !this.#plan.faults.includes('kids close their pipes')
    // With a backlog of unknown length, one client is shed per turn.
    const { orders, spawns, shed } = counters
    // With shedAfter, the parent wakes up ten times per period to check the backlog.
    const looks = now / Math.min(100, settings.shedAfter / 10)
    const causes = service.answered + orders + spawns + shed + looks
    const rules: Record<string, boolean> = {
      'what was refused is not served': service.mistakes === 0,
      'orders are counted': counters.orders === this.#orders,
      'orders are few': counters.orders <= 3 * (clients + tries) + 100,
      'the parent sleeps when there is nothing to do': this.#turns <= 3 * (causes + 50),
      'few orders find nothing': !isFair || counters.empty <= mostEmpty(counters, settings),
      'every client has one fate': sum(fates) === clients,
      'who was accepted is counted, or unanswered':
        !isHeard || (unheard >= 0 && unheard <= counters.unanswered),
      'who was served is counted, or lost':
        !isHeard || (told <= served && served - told <= counters.lost + counters.unanswered),
      'who was lost is counted': !isHeard || fates.lost <= counters.lost + counters.unanswered,
      'who was shed is counted': fates.shed === counters.shed,
      'who was left is counted':
        settings.depthKnown.includes(false) || fates.abandoned === counters.abandoned,
    }
    this.faults.push(
      ...Object.keys(rules)
        .filter((rule) => !rules[rule])
        .map((rule) => `not true: ${rule}`),
    )
  }

  #killed(effect: Extract<Effect, { type: 'kill' }>, state: State): void {
    const { kids, processes, now } = this.server as Server
    const kid = kids.get(effect.kid)
    if (kid === undefined || !kid.isAlive || this.#guilty.has(kid.number)) return
    const process = processes.get(kid) as KidProcess
    const { settings } = state
    const orderedAt = state.kids.get(effect.kid)?.order?.at ?? now
    const oldest = Math.min(...[...kid.connections].map(({ held }) => (held as Visit).since))
    const isHeldUp = process.doing !== 'sleeps' || process.isStopped
    // It would answer if it had a CPU. A kid that was blocked until just now, or until its timeout,
    // does not count as starved.
    const isStarved =
      process.doing === 'waits' &&
      !process.isStopped &&
      process.waitsSince < Math.min(now - oneTurn, orderedAt + patienceWith(settings))
    const servesSeveral = settings.slots > 1
    const isRight = {
      // The kid has had no full event loop turn since the order was written, or it read half of the
      // order and then blocked.
      'accept timeout':
        !isStarved &&
        (process.turnedBefore <= orderedAt + oneTurn || kid.world.orders.isCut) &&
        now - orderedAt >= patienceWith(settings),
      'ready timeout': !kid.isUp,
      // The connection may have ended without the kid being able to report it.
      'connection timeout':
        now - oldest >= settings.connectionTimeout || (isHeldUp && now - process.turnedBefore > 10),
      hangs:
        (servesSeveral || settings.hangGiven) &&
        now - process.turnedBefore >= settings.hangTimeout / 2,
      'stop timeout': kid.connections.size > 0 || isHeldUp,
      'quick stop': true,
      'reads nothing': kid.world.orders.text.length >= kid.world.orders.size - MAX_LINE,
      'failed reload': true,
      asked: true,
      ...{ protocol: false, 'bad message': false, 'closed its pipe': false },
      ...{ 'accepts nothing': false, 'bad listener': false },
    }[effect.reason]
    if (!isRight) this.faults.push(`an honest kid was killed: ${effect.reason}, ${effect.detail}`)
  }

  #note(event: Event, effects: readonly Effect[], now: number): void {
    if (this.trace.length >= longestTrace) this.trace.shift()
    const done = effects.map(wordsOf).join('; ')
    this.trace.push(`${now.toFixed(3).padStart(12)}  ${wordsOf(event)}${done && ` -> ${done}`}`)
  }
}

function wordsOf(what: Event | Effect): string {
  if (what.type === 'status') return `kid ${what.kid}: ${formatStatus(what.status).trim()}`
  const { type, ...rest } = what
  const words = Object.entries(rest).map(([name, value]) => {
    return name === 'settings'
      ? ''
      : `${name} ${typeof value === 'object' ? JSON.stringify(value) : value}`
  })
  return [type, ...words].join(' ').trim()
}
