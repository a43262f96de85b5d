/** Checks a running simulated server's guarantees to its clients, its kids and its operator. */

import type { Counters } from '../../../src/core/counters.js'
import type { Effect, Event } from '../../../src/core/events.js'
import { isWithheldFromOrders } from '../../../src/core/kids/kid-record.js'
import type { CoreSettings } from '../../../src/core/settings.js'
import type { State } from '../../../src/core/state.js'
import { step } from '../../../src/core/state-machine.js'
import { canAccept } from '../../../src/kid/runtime/scheduler/scheduler.js'
import { MAX_LINE_BYTES } from '../../../src/protocol/limits.js'
import { formatStatus } from '../../../src/protocol/statuses.js'
import type { ConnectionOutcome, SimulatedClient } from '../../../src/tools/simulate/client.js'
import type { SimulatedKid } from '../../../src/tools/simulate/kid.js'
import type { StepFunction } from '../../../src/tools/simulate/parent.js'
import type { KidProcess } from '../../../src/tools/simulate/processes.js'
import type { SimulatedServer } from '../../../src/tools/simulate/server.js'
import type { SimulatedConnection } from '../../../src/tools/simulate/service.js'
import { cloneState } from '../../unit/core/clone.js'
import { kidViolations, stateViolations, stepViolations } from '../../unit/core/invariants.js'
import { parentViewViolations, schedulerViolations } from './consistency.js'
import type { Fault } from './faults.js'
import type { Plan } from './plan.js'

/** The number of events between two full checks, and between two checks of waiting requests. */
const fullCheckInterval = 1_000
const requestCheckInterval = 20
const maxTraceLines = 200
const never = Number.POSITIVE_INFINITY

/** How long it may take until an idle kid is ordered. A listener backs off for at most 100 ms. */
const maxOrderDelayMs = 150
/** How long a kid may reserve a free slot for an order while a request waits. */
const maxSlotReservationMs = 20
/** How long after connectionTimeout an app may keep working before its kid notices. */
const timeoutSlackMs = 600
/** How early a timer may fire. */
const timerSlackMs = 2
/** Faults that legitimately delay orders. */
const faultsDelayingOrders: ReadonlySet<Fault> = new Set<Fault>([
  'the parent is held up',
  'the machine sleeps',
  'others take the cores',
  'kids have no core',
  'accepts fail',
])

/** Faults that legitimately delay everything in a kid. */
const faultsDelayingKids: ReadonlySet<Fault> = new Set<Fault>([
  ...(['kids answer late', 'kids are stopped', 'kids block', 'pipes are small'] as const),
  ...(['the machine sleeps', 'others take the cores', 'kids have no core'] as const),
])

export const zeroFateCounts: Record<ConnectionOutcome, number> = {
  done: 0,
  cut: 0,
  skip: 0,
  lost: 0,
  shed: 0,
  abandoned: 0,
  'handed over': 0,
}

/**
 * Without faults, an order is empty only if it was late, at the end of a burst, or if a resumed
 * connection took the slot.
 */
function maxEmptyAnswers(
  { accepted, late }: Counters,
  { sendsPressureNotices }: CoreSettings,
): number {
  return late + accepted / (sendsPressureNotices ? 4 : 25) + 5
}

/**
 * The minimum time for a kid to answer once it has a CPU, and the time for the parent to write an
 * order.
 */
const oneTurnMs = 10

/**
 * How long a kid may take to answer. With several slots it gets longer, because a kill would hit
 * its other clients.
 */
function answerTimeoutMs({ slots, killsBlockedKids, acceptTimeout, hangTimeout }: CoreSettings) {
  const isPatient = slots > 1 && !killsBlockedKids
  return isPatient ? hangTimeout : acceptTimeout
}

function sum(counts: Readonly<Record<string, number>>): number {
  return Object.values(counts).reduce((total, count) => total + count, 0)
}

export interface CheckOptions {
  /** Whether to record a trace, and whether to check all invariants at each step. */
  readonly isTraced?: boolean
  readonly isThorough?: boolean
  /** A replacement for the core's step function. */
  readonly core?: StepFunction
}

export class Checks {
  readonly faults: string[] = []
  readonly trace: string[] = []
  server: SimulatedServer | undefined
  readonly #coreStep: StepFunction
  /** How many orders have reached a kid, and how many turns the parent has run. */
  #orderCount = 0
  #turnCount = 0
  readonly #isTraced: boolean
  readonly #isThorough: boolean
  readonly #plan: Plan
  readonly #misbehavingKids: ReadonlySet<number>

  constructor(
    plan: Plan,
    misbehavingKids: ReadonlySet<number>,
    { isTraced = false, isThorough = false, core = step }: CheckOptions,
  ) {
    this.#coreStep = core
    this.#plan = plan
    this.#misbehavingKids = misbehavingKids
    this.#isTraced = isTraced
    this.#isThorough = isThorough
  }

  /** Runs a step of the core, and checks the affected kid or, in thorough mode, everything. */
  readonly step = (state: State, event: Event, now: number): Effect[] => {
    const before = this.#isThorough ? cloneState(state) : undefined
    // A kill clears the ping.
    const pingedAt = event.type === 'stopped' ? state.kids.get(event.kid)?.ping?.sentAt : undefined
    const effects = this.#coreStep(state, event, now)
    if (before !== undefined) {
      this.faults.push(
        ...stateViolations(state),
        ...stepViolations(before, event, now, effects, state),
      )
    } else if ('kid' in event) {
      const kid = state.kids.get(event.kid)
      if (kid !== undefined)
        this.faults.push(...kidViolations(kid).map((what) => `kid ${event.kid} ${what}`))
    }
    if (event.type === 'turn') this.#turnCount++
    if (event.type === 'unsent' && event.seq !== undefined) this.#orderCount--
    for (const effect of effects) {
      if (effect.type === 'kill') this.#checkKill(effect, state, pingedAt ?? now)
      if (effect.type === 'order') this.#orderCount++
    }
    if (this.#isTraced) this.#addToTrace(event, effects, now)
    return effects
  }

  /** Runs the periodic checks. Call this after each simulated event. */
  afterEvent(): void {
    const { executedCount } = (this.server as SimulatedServer).clock
    if (executedCount % requestCheckInterval === 0) this.#checkRequests()
    if (executedCount % fullCheckInterval === 0) this.checkAll()
  }

  /** Checks that no sleeping kid holds back a status, or a request for which it has a free slot. */
  #checkRequests(): void {
    const { processes, now } = this.server as SimulatedServer
    for (const [kid, { state, isStopped, sleptAt }] of processes) {
      const { number, scheduler, io } = kid
      const { activeConnectionCount, extraSlots, rules, waitingCount, reportedActiveCount } =
        scheduler
      const idleMs = state === 'sleeps' && !isStopped && !io.isBlockedOnWrite ? now - sleptAt : 0
      if (idleMs < maxSlotReservationMs) continue
      if (reportedActiveCount !== activeConnectionCount)
        this.faults.push(`kid ${number} has kept its news for itself`)
      if (waitingCount === 0 || activeConnectionCount + extraSlots >= rules.slots) continue
      this.faults.push(
        `a request has waited for ${Math.round(idleMs)} ms while kid ${number} was idle`,
      )
    }
  }

  /** Checks that a kid has enforced connectionTimeout. */
  #checkConnectionTimeout(kid: SimulatedKid): void {
    const { now, parent, processes } = this.server as SimulatedServer
    const { kidEnforcesConnectionTimeout, connectionTimeout } = parent.state.settings
    if (!kidEnforcesConnectionTimeout || processes.get(kid)?.state !== 'sleeps') return
    if (this.#plan.faults.some((fault) => faultsDelayingKids.has(fault))) return
    for (const { runningWork, servedConnection } of kid.connections) {
      const workDurationMs =
        runningWork > 0 ? now - (servedConnection as SimulatedConnection).stateChangedAt : 0
      if (workDurationMs < connectionTimeout + timeoutSlackMs) continue
      this.faults.push(
        `kid ${kid.number} has let a client stay for ${Math.round(workDurationMs)} ms`,
      )
    }
  }

  checkAll(): void {
    const { parent, kids, backlogs } = this.server as SimulatedServer
    for (const listener of backlogs.keys()) this.checkBacklog(listener)
    this.#checkOrders()
    this.faults.push(...stateViolations(parent.state))
    for (const kid of kids.values()) {
      if (kid.isAlive && !this.#misbehavingKids.has(kid.number))
        this.faults.push(...schedulerViolations(kid), ...parentViewViolations(kid, parent))
      this.#checkConnectionTimeout(kid)
    }
  }

  /** Checks that no client waits at a listener while a kid has been idle for long enough. */
  checkBacklog(listener: number): void {
    const { backlogs, processes, now, parent, environment } = this.server as SimulatedServer
    const { phase, settings } = parent.state
    const cameAt = backlogs[listener]?.[0]?.arrivedAt ?? now
    // With a backlog of unknown length, only one order is open at a time.
    if (
      now - cameAt < maxOrderDelayMs ||
      phase !== 'running' ||
      !settings.isBacklogLengthKnown[listener]
    )
      return
    // With maxOrders, and in the classic round, kids legitimately stay idle until others have
    // answered.
    if (settings.lateAfter === never || settings.maxOrders < never) return
    if (this.#plan.faults.some((fault) => faultsDelayingOrders.has(fault))) return
    // A known issue: an app's kid with EMFILE is not drained, and makes its listener back off.
    if (environment.isUnbounded && this.#plan.faults.includes('kids cannot accept')) return
    for (const [kid, { state, isStopped, sleptAt }] of processes) {
      const isIdle = state === 'sleeps' && !isStopped && now - sleptAt >= maxOrderDelayMs
      if (!isIdle || !kid.isUp || !canAccept(kid.scheduler) || kid.isLeaving) continue
      if (this.#misbehavingKids.has(kid.number)) continue
      const record = parent.state.kids.get(kid.number)
      if (record !== undefined && isWithheldFromOrders(record)) continue
      const waitedMs = Math.round(now - cameAt)
      this.faults.push(`a client has waited for ${waitedMs} ms while kid ${kid.number} was idle`)
    }
  }

  /** Checks that shedAfter sheds only clients that have waited that long. */
  checkShed({ arrivedAt }: SimulatedClient): void {
    const { now, parent } = this.server as SimulatedServer
    const { shedAfter } = parent.state.settings
    if (shedAfter === never || this.#plan.faults.includes('an operator meddles')) return
    const waitedMs = now - arrivedAt
    if (waitedMs < shedAfter) this.faults.push(`a client was shed after ${waitedMs} ms`)
  }

  /** Checks that only connections that exceeded connectionTimeout are cut. */
  readonly cut = ({
    stateChangedAt,
    endedAt,
    closedWhileBusy,
    peer,
  }: SimulatedConnection): void => {
    const { connectionTimeout } = (this.server as SimulatedServer).parent.state.settings
    const busyDurationMs = closedWhileBusy ? endedAt - stateChangedAt : 0
    if (busyDurationMs >= connectionTimeout - timerSlackMs) return
    this.faults.push(`client ${peer.number} was cut after ${Math.round(busyDurationMs)} ms`)
  }

  /**
   * Checks that a kid with a long-overdue order is either killed, or is allowed to block and still
   * blocked.
   */
  #checkOrders(): void {
    const { now, parent, processes, kids: alive } = this.server as SimulatedServer
    const { settings, kids } = parent.state
    if (this.#plan.faults.some((fault) => faultsDelayingOrders.has(fault))) return
    for (const { number, order, stage, timeouts: own } of kids.values()) {
      // A CPU-starved kid gets up to ten times as long.
      const limitMs = answerTimeoutMs(settings) + 10 * settings.acceptTimeout
      if (order === undefined || stage === 'killed' || now - order.timeoutStartedAt <= limitMs)
        continue
      if (this.#misbehavingKids.has(number)) continue
      const kid = alive.get(number)
      const previousTurnAt = processes.get(kid as SimulatedKid)?.previousTurnAt ?? now
      const isUnread = previousTurnAt <= order.timeoutStartedAt || kid?.io.commandPipe.wasReadShort
      if (own.mayMissOrderTimeout && isUnread) continue
      this.faults.push(`kid ${number} lives and has not answered order ${order.seq}`)
    }
  }

  /** Whether all clients were served and nothing is in progress. */
  isCalm(): boolean {
    const { parent, backlogs, kids } = this.server as SimulatedServer
    if (backlogs.some(({ length }) => length > 0) || parent.state.phase === 'parked') return false
    for (const { isAlive, connections, io } of kids.values()) {
      if (!isAlive || connections.size + io.statusPipe.bufferedText.length > 0) return false
    }
    return true
  }

  /** Checks that the core's counters match what the clients saw. */
  checkCounters(fates: Record<ConnectionOutcome, number>): void {
    const { connectedClientCount, parent, service, now } = this.server as SimulatedServer
    const { counters, settings } = parent.state
    const servedCount = fates.done + fates.cut + fates.skip
    const reportedCount = counters.done + counters.cut + counters.skipped
    const unreportedCount = servedCount + fates.lost - counters.accepted
    const isFair = this.#plan.faults.length === 0
    // During a shortage, each kid retries at most ten times per second.
    const tries = (now / 100) * settings.maxKids
    // A kid that has closed its pipes keeps accepting for a standing order without reporting it. A
    // sequential kid that is killed for its lines may have served more than its slots, because the
    // rest of its pipe is not read.
    const isUnread = settings.isSequential && this.#plan.faults.includes('kids talk nonsense')
    const isFullyReported = !isUnread && !this.#plan.faults.includes('kids close their pipes')
    // With a backlog of unknown length, one client is shed per turn.
    const { orders, spawns, shed } = counters
    // With shedAfter, the parent wakes up ten times per period to check the backlog.
    const wakeups = now / Math.min(100, settings.shedAfter / 10)
    const causes = service.answeredCount + orders + spawns + shed + wakeups
    const rules: Record<string, boolean> = {
      'what was refused is not served': service.servedAfterRefusal === 0,
      'orders are counted': counters.orders === this.#orderCount,
      'orders are few': counters.orders <= 3 * (connectedClientCount + tries) + 100,
      'the parent sleeps when there is nothing to do': this.#turnCount <= 3 * (causes + 50),
      'few orders find nothing': !isFair || counters.empty <= maxEmptyAnswers(counters, settings),
      'every client has one fate': sum(fates) === connectedClientCount,
      'who was accepted is counted, or unanswered':
        !isFullyReported || (unreportedCount >= 0 && unreportedCount <= counters.unanswered),
      'who was served is counted, or lost':
        !isFullyReported ||
        (reportedCount <= servedCount &&
          servedCount - reportedCount <= counters.lost + counters.unanswered),
      'who was lost is counted':
        !isFullyReported || fates.lost <= counters.lost + counters.unanswered,
      'who was shed is counted': fates.shed === counters.shed,
      'who was left is counted':
        settings.isBacklogLengthKnown.includes(false) || fates.abandoned === counters.abandoned,
    }
    this.faults.push(
      ...Object.keys(rules)
        .filter((rule) => !rules[rule])
        .map((rule) => `not true: ${rule}`),
    )
  }

  #checkKill(effect: Extract<Effect, { type: 'kill' }>, state: State, pingedAt: number): void {
    const { kids, processes, now } = this.server as SimulatedServer
    const kid = kids.get(effect.kid)
    if (kid === undefined || !kid.isAlive || this.#misbehavingKids.has(kid.number)) return
    const process = processes.get(kid) as KidProcess
    const { settings } = state
    const orderedAt = state.kids.get(effect.kid)?.order?.timeoutStartedAt ?? now
    const oldestSince = Math.min(
      ...[...kid.connections].map(
        ({ servedConnection }) => (servedConnection as SimulatedConnection).stateChangedAt,
      ),
    )
    const isHeldUp = process.state !== 'sleeps' || process.isStopped
    // It would answer if it had a CPU. A kid that was blocked until just now, or until its timeout,
    // does not count as starved.
    const isStarved =
      process.state === 'waits' &&
      !process.isStopped &&
      process.queuedAt < Math.min(now - oneTurnMs, orderedAt + answerTimeoutMs(settings))
    const servesSeveral = settings.slots > 1
    // A stopped kid gets only acceptTimeout, also for a ping, if no other kid can take the clients.
    const isStoppedTooLong =
      process.isStopped &&
      now - Math.min(orderedAt, pingedAt) >= settings.acceptTimeout &&
      now - (state.overload.unattendedSince ?? now) >= settings.acceptTimeout / 2
    const isJustified = {
      // The kid has had no full event loop turn since the order was written, or it blocked after a
      // read that left all or part of the order in the pipe.
      'accept timeout':
        isStoppedTooLong ||
        (!isStarved &&
          (process.previousTurnAt <= orderedAt + oneTurnMs || kid.io.commandPipe.wasReadShort) &&
          now - orderedAt >= answerTimeoutMs(settings)),
      'ready timeout': !kid.isUp,
      // The connection may have ended without the kid being able to report it.
      'connection timeout':
        now - oldestSince >= settings.connectionTimeout ||
        (isHeldUp && now - process.previousTurnAt > 10),
      hangs:
        (servesSeveral || settings.killsAnyHungKid) &&
        now - process.previousTurnAt >= settings.hangTimeout / 2,
      'stop timeout': kid.connections.size > 0 || isHeldUp,
      'quick stop': true,
      'reads nothing':
        kid.io.commandPipe.bufferedText.length >= kid.io.commandPipe.capacityBytes - MAX_LINE_BYTES,
      'failed reload': true,
      asked: true,
      'memory limit': false,
      protocol: false,
      'bad message': false,
      'public port': false,
      'closed its pipe': false,
      'accepts nothing': false,
      'bad listener': false,
    }[effect.reason]
    if (!isJustified)
      this.faults.push(`an honest kid was killed: ${effect.reason}, ${effect.detail}`)
  }

  #addToTrace(event: Event, effects: readonly Effect[], now: number): void {
    if (this.trace.length >= maxTraceLines) this.trace.shift()
    const effectsText = effects.map(formatForTrace).join('; ')
    this.trace.push(
      `${now.toFixed(3).padStart(12)}  ${formatForTrace(event)}${effectsText && ` -> ${effectsText}`}`,
    )
  }
}

function formatForTrace(eventOrEffect: Event | Effect): string {
  if (eventOrEffect.type === 'status')
    return `kid ${eventOrEffect.kid}: ${formatStatus(eventOrEffect.status).trim()}`
  const { type, ...rest } = eventOrEffect
  const words = Object.entries(rest).map(([name, value]) => {
    return name === 'settings'
      ? ''
      : `${name} ${typeof value === 'object' ? JSON.stringify(value) : value}`
  })
  return [type, ...words].join(' ').trim()
}
