/** What a simulated server promises, checked while it runs: to its clients, its kids and its operator. */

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

/** How many events there are between two looks at the whole state. */
const every = 1_000
const often = 20
/** How many lines a trace has. */
const longestTrace = 200
const never = Number.POSITIVE_INFINITY

/** How long, in milliseconds, it may take until an idle kid is ordered. Listeners rest for 100 ms at most. */
const longestOrder = 150
/** How long, in milliseconds, a kid may keep a free slot for an order while a request waits. */
const longestKept = 20
/** How long, in milliseconds, an app may work on after connectionTimeout, and its kid may take to notice. */
const overtime = 600
/** How early, in milliseconds, a timer may come. */
const early = 2
/** With these, orders may rightly take longer. */
const holdsUp: ReadonlySet<Fault> = new Set<Fault>([
  'the parent is held up',
  'the machine sleeps',
  'others take the cores',
  'kids have no core',
  'accepts fail',
])

/** With these, a kid may rightly be late with everything. */
const holdsKidUp: ReadonlySet<Fault> = new Set<Fault>([
  ...(['kids answer late', 'kids are stopped', 'kids block', 'pipes are small'] as const),
  ...(['the machine sleeps', 'others take the cores', 'kids have no core'] as const),
])

export const noFates: Record<Fate, number> = {
  ...{ done: 0, cut: 0, skip: 0, lost: 0, shed: 0, abandoned: 0, 'handed over': 0 },
}

/** If nothing goes wrong, an order finds nothing if it was late, at the end of a rush, or if a kept connection has taken the slot. */
function mostEmpty({ accepted, late }: Counters, { pressure }: CoreSettings): number {
  return late + accepted / (pressure ? 4 : 25) + 5
}

/** What a kid has at least to answer, in milliseconds, once it has a core; and what a parent may take to write an order. */
const oneTurn = 10

/** How long, in milliseconds, a kid may take for an answer. With several slots, its other clients would lose more. */
function patienceWith({ slots, acceptGiven, lateAfter, acceptTimeout, hangTimeout }: CoreSettings) {
  const isPatient = slots > 1 && !acceptGiven && lateAfter < never
  return isPatient ? hangTimeout : acceptTimeout
}

function sum(counts: Readonly<Record<string, number>>): number {
  return Object.values(counts).reduce((total, count) => total + count, 0)
}

export interface How {
  /** Whether it is written down, and whether all is checked at each step. */
  readonly isTraced?: boolean
  readonly isThorough?: boolean
  /** In place of the core's own step. */
  readonly core?: Step
}

export class Checks {
  readonly faults: string[] = []
  readonly trace: string[] = []
  server: Server | undefined
  readonly #core: Step
  /** How many orders have reached a kid, and how often the parent was awake. */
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

  /** A step of the core. Looks at what it has touched, and at all if it is to be thorough. */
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

  /** After each event of the world. */
  lookAround(): void {
    const { happened } = (this.server as Server).clock
    if (happened % often === 0) this.#lookAtRequests()
    if (happened % every === 0) this.lookAtAll()
  }

  /** Whether a kid with nothing to do has kept something back: a request although it has a free slot, or its news. */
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

  /** Whether the kid has let a connection have its slot for too long. */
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

  /** Whether somebody waits at a listener although a kid has had nothing to do for long enough. */
  lookAtBacklog(listener: number): void {
    const { backlogs, processes, now, parent } = this.server as Server
    const { phase, settings } = parent.state
    const cameAt = backlogs[listener]?.[0]?.cameAt ?? now
    // Where the length of a backlog is unknown, there is one order at a time.
    if (now - cameAt < longestOrder || phase !== 'running' || !settings.depthKnown[listener]) return
    // With a limit of orders, and in the classic round, kids rightly rest until others have answered.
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

  /** With shedAfter, only those are shed who have waited so long. */
  shed({ cameAt }: Client): void {
    const { now, parent } = this.server as Server
    const { shedAfter } = parent.state.settings
    if (shedAfter === never || this.#plan.faults.includes('an operator meddles')) return
    const waited = now - cameAt
    if (waited < shedAfter) this.faults.push(`a client was shed after ${waited} ms`)
  }

  /** Only what takes too long is cut. */
  readonly cut = ({ since, endedAt, endedAtWork, guest }: Visit): void => {
    const { connectionTimeout } = (this.server as Server).parent.state.settings
    const took = endedAtWork ? endedAt - since : 0
    if (took >= connectionTimeout - early) return
    this.faults.push(`client ${guest.number} was cut after ${Math.round(took)} ms`)
  }

  /** A kid that has not answered for long is dead, or it may block and has had no whole turn of its event loop since. */
  #lookAtOrders(): void {
    const { now, parent, processes, kids: alive } = this.server as Server
    const { settings, kids } = parent.state
    if (this.#plan.faults.some((fault) => holdsUp.has(fault))) return
    for (const { number, order, stage, patience: own } of kids.values()) {
      // A kid without a core gets more time, again and again.
      const patience = patienceWith(settings) + 10 * settings.acceptTimeout
      if (order === undefined || stage === 'killed' || now - order.at <= patience) continue
      if (this.#guilty.has(number)) continue
      const turned = processes.get(alive.get(number) as Kid)?.turnedBefore ?? now
      if (own.mayBlock && turned <= order.at) continue
      this.faults.push(`kid ${number} lives and has not answered order ${order.seq}`)
    }
  }

  /** Everybody was served, and nothing is under way. */
  isCalm(): boolean {
    const { parent, backlogs, kids } = this.server as Server
    if (backlogs.some(({ length }) => length > 0) || parent.state.phase === 'parked') return false
    for (const { isAlive, connections, world } of kids.values()) {
      if (!isAlive || connections.size + world.statuses.text.length > 0) return false
    }
    return true
  }

  /** The counters of the core add up to what clients saw. */
  count(fates: Record<Fate, number>): void {
    const { clients, parent, service, now } = this.server as Server
    const { counters, settings } = parent.state
    const served = fates.done + fates.cut + fates.skip
    const told = counters.done + counters.cut + counters.skipped
    const unheard = served + fates.lost - counters.accepted
    const isFair = this.#plan.faults.length === 0
    // In a shortage, each kid tries again at most ten times a second.
    const tries = (now / 100) * settings.maxKids
    // A kid that has closed its pipes accepts on for a standing order, and nobody hears of it.
    // One that is killed for its lines may have served more at once than it has slots, if it blocks: the rest is not read.
    const isUnread = settings.inTurn && this.#plan.faults.includes('kids talk nonsense')
    const isHeard = !isUnread && !this.#plan.faults.includes('kids close their pipes')
    // Where the length of a backlog is unknown, one client is shed in a turn.
    const { orders, spawns, shed } = counters
    // With shedAfter, the parent looks ten times in that time whether somebody has waited for so long.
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
    // It would answer if it had a core. One that has blocked until just now, or until its time was over, has had its time.
    const isStarved =
      process.doing === 'waits' &&
      !process.isStopped &&
      process.waitsSince < Math.min(now - oneTurn, orderedAt + patienceWith(settings))
    const servesSeveral = settings.slots > 1
    const isRight = {
      // It has had no whole turn of its event loop since the order has left the parent, or has read half of it and blocks.
      'accept timeout':
        !isStarved &&
        (process.turnedBefore <= orderedAt + oneTurn || kid.world.orders.isCut) &&
        now - orderedAt >= patienceWith(settings),
      'ready timeout': !kid.isUp,
      // It may have ended, but the kid could not say so.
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
