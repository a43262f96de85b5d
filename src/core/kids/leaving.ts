/** How kids go: killed, told to leave, or dead. Called wherever there is a reason. */

import type { KillReason } from '../events.js'
import { endOrder, unansweredBy } from '../orders/orders.js'
import { succeedsInPlace } from '../pool/places.js'
import { listenerOf, type State } from '../scoreboard.js'
import type { Step } from '../step.js'
import { isWorker, workersOf } from '../units/members.js'
import type { Kid } from './kid-record.js'
import { isGoing } from './kid-states.js'
import { firstRest, noteEarlyDeath, noteFault } from './restart-budget.js'
import { enter } from './stages.js'

/** Kids that are killed for these reasons would do the same again. A kid that is merely slow would not. */
const faults: ReadonlySet<KillReason> = new Set([
  'protocol',
  'bad message',
  'reads nothing',
  'accepts nothing',
  'bad listener',
])

/** How long, in milliseconds, a kid that is not up may take to leave if its end is awaited. While its handler loads, it hears nothing. */
const startingTimeout = 1_000

/** How long a program may clean up after it has failed to start. */
const cleanupTimeoutMs = 5_000

/** How long, in milliseconds, a kid may take if it is to drop its connections, before it is killed. */
export const quickTimeout = 1_000

/**
 * Kills a kid. Its connections are counted as lost when it has been reaped: only then is it certain that it accepts no
 * more.
 */
export function killKid(step: Step, kid: Kid, reason: KillReason, detail: string): void {
  if (kid.stage === 'killed') return
  const { kills } = step.state.counters
  enter(step, kid, 'killed')
  kid.deadline = Number.POSITIVE_INFINITY
  kid.atFault = faults.has(reason)
  if (reason === 'asked') kid.isDismissed = true
  kills[reason] = (kills[reason] ?? 0) + 1
  step.effects.push({ type: 'kill', kid: kid.number, reason, detail })
}

/**
 * Marks a kid as leaving, with its workers. It gets no more orders, and is killed if it stays longer
 * than `timeout` milliseconds.
 */
export function partWith(step: Step, kid: Kid, timeout: number, overdue: KillReason): void {
  if (kid.stage !== 'leaving') {
    enter(step, kid, 'leaving')
    kid.deadline = Number.POSITIVE_INFINITY
  }
  for (const worker of workersOf(step.state, kid)) {
    tellToLeave(step, worker)
    if (worker.stage === 'leaving') partWith(step, worker, timeout, overdue)
  }
  const deadline = Math.min(step.now + timeout, step.state.ending.stopBy)
  if (deadline >= kid.deadline) return
  kid.deadline = deadline
  kid.overdue = overdue
}

/** Tells a kid to leave, unless it is already leaving or killed. The `reason`, if there is one, is news. */
export function tellToLeave(step: Step, kid: Kid, reason?: string): void {
  if (reason !== undefined) step.effects.push({ type: 'leaving', kid: kid.number, reason })
  if (isGoing(kid)) return
  kid.atFault = false
  kid.isDismissed = true
  finishSoon(step, kid)
  step.effects.push({ type: 'leave', kid: kid.number })
}

/** Asks a program to end that has failed to start. It stays pending, so its end counts as a failure. */
export function askToEnd(step: Step, kid: Kid): void {
  kid.wasAsked = true
  kid.deadline = step.now + cleanupTimeoutMs
  step.effects.push({ type: 'leave', kid: kid.number })
  for (const worker of workersOf(step.state, kid)) {
    tellToLeave(step, worker)
    if (worker.stage === 'leaving') partWith(step, worker, cleanupTimeoutMs, 'stop timeout')
  }
}

/** Marks a kid as leaving that finishes what it has. A stop has its own end. */
export function finishSoon(step: Step, kid: Kid): void {
  const { phase, settings } = step.state
  const timeout = phase === 'draining' ? Number.POSITIVE_INFINITY : settings.leaveTimeout
  partWith(step, kid, timeout, 'stop timeout')
}

/** Tells a kid to drop its connections and end, unless it was killed. */
export function tellToQuit(step: Step, kid: Kid): void {
  if (kid.stage === 'killed') return
  partWith(step, kid, quickTimeout, 'quick stop')
  // The signals of a worker belong to the program. Its primary interrupts it, as Control-C would.
  if (!isWorker(kid)) step.effects.push({ type: 'quit', kid: kid.number })
}

/** The kid that has been leaving longest, if it has had as much time as in a stop. */
export function oldestLeaving({ kids, settings }: State, now: number): Kid | undefined {
  return [...kids.values()]
    .filter((kid) => !isWorker(kid))
    .filter(({ stage, since }) => stage === 'leaving' && since + settings.stopTimeout <= now)
    .sort((a, b) => a.since - b.since)[0]
}

/** Memory is short. Ends the oldest leaving kid: one at a time. */
export function endOldest(step: Step): void {
  const oldest = oldestLeaving(step.state, step.now)
  if (oldest === undefined || oldest.overdue === 'quick stop') return
  step.effects.push({ type: 'leaving', kid: oldest.number, reason: 'memory is short' })
  tellToQuit(step, oldest)
}

/**
 * Tells a kid to leave whose end others wait for. One that is not up has no clients, so nobody waits until its handler has
 * loaded.
 */
export function tellToEnd(step: Step, kid: Kid): void {
  // Kids that accept by themselves may have clients before they count as up.
  const hasNothing = kid.stage === 'pending' && step.state.settings.commanded
  tellToLeave(step, kid)
  if (hasNothing) partWith(step, kid, startingTimeout, 'stop timeout')
}

/** Tells all kids to leave, because the server needs none any more. */
export function tellAllToLeave(step: Step): void {
  for (const kid of step.state.kids.values()) tellToEnd(step, kid)
}

/** A kid is dead, and its last lines were read. Counts what it has lost. */
export function buryKid(step: Step, kid: Kid): void {
  const { state, now, effects } = step
  const { counters, pool } = state
  const early = kid.slots === 0
  const unanswered = unansweredBy(kid)
  if (kid.order !== undefined) {
    listenerOf(state, kid.order.listener).taken += unanswered
    endOrder(state, kid, kid.order)
  }
  counters.deaths++
  counters.unanswered += unanswered
  const lost = kid.held + kid.parked + kid.detached
  counters.lost += lost
  // A request that waits in the queue is on a parked connection, but its client is not idle.
  const idle = Math.max(0, kid.parked - kid.queued)
  counters.lostIdle += idle
  if (lost + unanswered > 0) {
    const label = kid.holds.map((hold) => hold.label).find((text) => text !== '') ?? ''
    effects.push({ type: 'lost', kid: kid.number, lost, idle, unanswered, label })
  }
  state.kids.delete(kid.number)
  for (const worker of workersOf(state, kid)) tellToLeave(step, worker)
  effects.push({ type: 'gone', kid: kid.number, early })
  // If the generation was given up, the death says nothing about the present one.
  if (state.phase !== 'running' || kid.generation !== state.generations.current) return
  if (isWorker(kid) || (!early && !kid.atFault)) return
  // A reload in its place has left nobody who serves, so each next second may be the one in which the app starts again.
  const longest = succeedsInPlace(state.settings) && state.kids.size === 0 ? firstRest : undefined
  const rest = early
    ? noteEarlyDeath(pool.budget, now, longest)
    : noteFault(pool.faults, state.numbers.nextKid, now)
  if (rest > 0 && pool.everUp) effects.push({ type: 'spawnsRest', rest, early })
}
