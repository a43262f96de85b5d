/**
 * The accept round: `step(state, event, now)` returns the effects of an event. Start reading here.
 */

import type { Status } from '../protocol/statuses.js'
import { abortCanary, noteKidGone, onReload, onResponses, reviewCanary } from './canary/canary.js'
import type { OpenOrders } from './census.js'
import { expire, hurry } from './deadlines.js'
import type { Effect, Event } from './events.js'
import { noteSleep, starve } from './kids/clock.js'
import { endReload, failReload } from './kids/generations.js'
import { askForReport, hearPinged, lookAtLoops, setInspected } from './kids/hanging.js'
import { lookAfterParked } from './kids/keeping.js'
import type { Kid } from './kids/kid-record.js'
import { isGoing, stateOf } from './kids/kid-states.js'
import { buryKid, endOldest, killKid, partWith } from './kids/leaving.js'
import { replaceSoon } from './kids/recycling.js'
import { onStopped } from './kids/stopped.js'
import { switchOver } from './kids/switching.js'
import type { ListenerState } from './listeners/listener-record.js'
import { onMeddled } from './listeners/meddling.js'
import {
  hasFoundNothing,
  isQueuedInKids,
  shareToQueues,
  switchQueueOrder,
} from './listeners/newest-first.js'
import { hasAnyAt, onListens, onOpened, shutUnserved } from './listeners/program-places.js'
import { newAttempt, rest, retryLater, unwatch } from './listeners/resting.js'
import { shareOut } from './orders/choose.js'
import { giveOrder, takeBackOrder, unansweredOf } from './orders/orders.js'
import { aheadFor, orderAhead } from './orders/standing-orders.js'
import { freeze, isFrozen } from './pool/freeze.js'
import { resize, sizeAndShed } from './pool/sizing.js'
import { kidOf, listenerOf, mayAsk, type State, wantsDepth } from './scoreboard.js'
import { onStatus } from './statuses.js'
import { census, newStep, type Step, wake } from './step.js'
import { beginStop, drainOn, endStop, handOver, park } from './stopping.js'
import { isWorker } from './units/members.js'
import { onFork, onProgramReady, onWorkerExit, superviseUnits } from './units/units.js'

/*
 * The parent passes in events as they occur, plus one `turn` event in the check phase of each event
 * loop turn. Events only record facts; orders go out in the turn. So the round has seen every
 * received status before it chooses kids.
 *
 * The rules of the round:
 *   1. A listener is watched only while its backlog is empty and it has no open order. When it
 *      becomes readable, the watch ends, and the backlog length is read once per turn until it is 0
 *      again.
 *   2. Orders never reserve more connections than are in the backlog, so no two kids are ordered
 *      for one connection. orders.ts keeps the orders, and census.ts counts the reservations.
 *   3. A kid has one order at a time, and none once it is leaving: `assignConnections` in choose.ts
 *      picks only idle kids. If there are none and connections wait, busy kids get standing orders
 *      for their next free slots, which reserve nothing. So do quick kids: see standing-orders.ts.
 *   4. A late order does not hold up its listener. Other kids are ordered for the remaining
 *      connections, twice as many each time. The late kid gets no order until it has answered. If
 *      its event loop is turning, it is killed after acceptTimeout; otherwise see blocked-kids.ts.
 *      `enforceDeadlines` in deadlines.ts finds late orders, and `onStatus` in statuses.ts handles
 *      the answers.
 *   5. If there is nothing to accept, the listener is watched again or backs off, so it never
 *      causes a busy loop: see `backOff` and `retryLater` in backoff.ts.
 *
 * The state belongs to the caller and is mutated in place. There is no other I/O: no clock and no
 * file descriptor. The same state, event and time always produce the same effects.
 */

/**
 * Handles one event at `now` (monotonic milliseconds). Returns the effects to perform, in order.
 */
export function step(state: State, event: Event, now: number): Effect[] {
  const begun = newStep(state, now)
  noteSleep(state, now)
  state.lastStep = now
  const react: (step: Step, event: never) => void = reactions[event.type]
  react(begun, event as never)
  return begun.effects
}

/** The handler for each event type. */
const reactions: {
  readonly [Type in Event['type']]: (step: Step, event: Extract<Event, { type: Type }>) => void
} = {
  readable: (step, { listener }) => unwatch(step, listenerOf(step.state, listener)),
  status: (step, { kid, status }) => hear(step, kidOf(step.state, kid), status),
  broke: (step, { kid, reason, detail }) =>
    killKid(step, kidOf(step.state, kid), reason ?? 'protocol', detail),
  hangup: (step, { kid }) => hangUp(step, kidOf(step.state, kid)),
  unsent(step, { kid: number, seq, why }) {
    const kid = kidOf(step.state, number)
    if (kid.order !== undefined && kid.order.seq === seq) takeBackOrder(step.state, kid, kid.order)
    if (why === 'gone') hangUp(step, kid)
    else killKid(step, kid, 'reads nothing', 'its command pipe is full')
  },
  awake: (step) => lookAtLoops(step),
  rollCall: (step) => lookAtLoops(step, true),
  starved: ({ state, now }, { kid, time }) => starve(state, kidOf(state, kid), time, now),
  stopped: (step, { kid, bySignal }) => onStopped(step, kidOf(step.state, kid), !bySignal),
  inspected(step, { kid: number, on }) {
    const kid = step.state.kids.get(number)
    if (kid !== undefined) setInspected(step, kid, on)
  },
  reaped(step, { kid: number }) {
    const kid = kidOf(step.state, number)
    buryKid(step, kid)
    noteKidGone(step, kid)
    if (kid.slots === 0 && !isWorker(kid)) failReload(step, kid)
    endReload(step)
    endStop(step)
  },
  meddled: onMeddled,
  opened: onOpened,
  listens: onListens,
  fork: onFork,
  programReady: onProgramReady,
  workerExit: onWorkerExit,
  memory({ state }, { memory }) {
    state.pool.memory = memory
  },
  crowded: endOldest,
  recycle({ state }, { kid: number, reason = 'asked' }) {
    const kid = state.kids.get(number)
    if (kid === undefined || isGoing(kid) || isFrozen(state)) return
    // Do not recycle for a limit during an overload, where a cold kid would make it worse. The
    // limit is checked again in a second.
    if (reason === 'asked' || !state.isNewestFirst) replaceSoon(kid, reason)
  },
  kill(step, { kid: number }) {
    const kid = step.state.kids.get(number)
    if (kid !== undefined) killKid(step, kid, 'asked', 'requested by an operator')
  },
  turnAway({ state, effects }, { listener, count }) {
    if (listenerOf(state, listener).open) effects.push({ type: 'turnAway', listener, count })
  },
  reload: onReload,
  traffic({ state: { traffic } }, { lastAt, responses }) {
    traffic.lastAt = Math.max(traffic.lastAt, lastAt)
    traffic.responses = responses
  },
  responses: onResponses,
  promote({ state: { generations } }) {
    if (generations.canary !== undefined) generations.canary.isPromoted = true
  },
  abortCanary: (step, { why }) => abortCanary(step, why),
  ask({ state, effects }, { kid: number }) {
    const kid = state.kids.get(number)
    if (kid !== undefined && mayAsk(kid)) askForReport(effects, kid)
  },
  hurry,
  freeze,
  resize: (step, { by }) => resize(step, by),
  park,
  handOver,
  shed: onShed,
  stop: (step, { graceful, depths }) => beginStop(step, graceful, depths),
  turn: (step, { depths }) => turn(step, depths),
}

function onShed(step: Step, { listener: number, count, code }: Extract<Event, { type: 'shed' }>) {
  const { state, effects } = step
  const listener = listenerOf(state, number)
  listener.taken += count
  state.counters.shed += count
  if (count > 0) effects.push({ type: 'shed', listener: number, count })
  if (code !== undefined) rest(step, listener, code)
  else if (count === 0) {
    // The backlog seemed non-empty, but accept() found nothing. Back off instead of retrying next
    // turn.
    retryLater(step, listener)
    listener.restUntil = listener.retryAt
  }
}

function hear(step: Step, kid: Kid, status: Status): void {
  const did = stateOf(kid)
  const wrong = onStatus(step, kid, status)
  if (wrong !== undefined) killKid(step, kid, 'protocol', wrong)
  else if (kid.stage !== 'killed') {
    // The kid is responsive, so it has read its notices.
    kid.unheard = 0
    kid.heardAt = step.now
    if (kid.ping !== undefined) hearPinged(kid, kid.ping, status, step.now)
  }
  if (stateOf(kid) !== did) kid.since = step.now
}

/*
 * A kid has closed a pipe, so treat it as leaving and give it no more orders. Usually it is already
 * dead and about to be reaped. If it keeps running, it is unreachable and gets killed.
 */
function hangUp(step: Step, kid: Kid): void {
  const { acceptTimeout } = step.state.settings
  // Do this even if the hangup was seen before the kid came up, or it would be ordered repeatedly.
  if (kid.stage === 'up') partWith(step, kid, acceptTimeout, 'closed its pipe')
  if (kid.stage === 'killed' || kid.hungUp) return
  kid.hungUp = true
  if (kid.stage !== 'pending') return
  // A pending kid stays pending. Otherwise it would be replaced before its death counts against the
  // restart budget.
  kid.deadline = Math.min(kid.deadline, step.now + acceptTimeout)
  kid.overdue = 'closed its pipe'
}

function turn(step: Step, depths: readonly number[]): void {
  const { state } = step
  switchQueueOrder(step)
  if (step.now >= state.due) expire(step)
  if (state.hasUnits) superviseUnits(step)
  if (state.settings.programsListen && state.phase === 'running') shutUnserved(step)
  if (state.phase === 'running') {
    switchOver(step)
    reviewCanary(step)
  }
  if (state.phase === 'running' || state.phase === 'draining') {
    const unserved = dispatchAll(step, depths)
    if (state.phase === 'draining') drainOn(step, depths)
    else sizeAndShed(step, depths, unserved)
  }
  if (census(step).parked > 0) lookAfterParked(step)
  state.due = Math.min(step.wakeAt, census(step).due)
}

/**
 * Orders kids for all listeners, rotating which one goes first. Returns the unserved connections
 * per listener.
 */
function dispatchAll(step: Step, depths: readonly number[]): number[] {
  const { state, now } = step
  const listeners = state.listeners.length
  const unserved = new Array<number>(listeners).fill(0)
  const before = state.counters.orders
  for (let i = 0; i < listeners; i++) {
    const number = (state.nextListener + i) % listeners
    const listener = listenerOf(state, number)
    if (now >= listener.restUntil && wantsDepth(state, number, now)) {
      unserved[number] = dispatch(step, listener, depths[number] ?? 0)
    }
    for (const at of [listener.restUntil, listener.retryAt]) if (at > now) wake(step, at)
  }
  orderAhead(step, unserved)
  if (state.counters.orders > before) {
    state.counters.rounds++
    state.nextListener = (state.nextListener + 1) % listeners
  }
  return unserved
}

/** Orders kids for one listener. Returns how many waiting connections no order covers. */
function dispatch(step: Step, listener: ListenerState, depth: number): number {
  const { state, now } = step
  const { number, findings } = listener
  for (const accused of findings.accused) {
    // If the listener itself was shut down, these kids are not to blame.
    const kid = depth < 0 ? undefined : state.kids.get(accused)
    if (kid !== undefined) killKid(step, kid, 'bad listener', 'its accept failed with EINVAL')
  }
  findings.accused.length = 0
  if (depth < 0) {
    // The once-per-second listener check repairs and reports this.
    rest(step, listener)
    return 0
  }
  if (findings.emptied.length > 0) countEmptyAnswers(step, listener, depth)
  const { staying, orders } = census(step)
  const { out, promised, standing } = orders[number] as OpenOrders
  const waiting = Math.min(depth, listener.toServe) - promised
  if (waiting <= 0) {
    if (depth === 0 && out === 0) watch(step, listener)
    return 0
  }
  if (listener.retryAt <= now) newAttempt(listener)
  const leastKids = findings.lapsed ? listener.ordersAtOnce : 0
  const isQueued = isQueuedInKids(state, number)
  const share = isQueued ? shareToQueues : shareOut
  const shares = share(step, listener, waiting, leastKids, state.settings.maxOrders - out)
  findings.lapsed = false
  const part = Math.floor(waiting / staying)
  let unserved = waiting
  // Connections that neither an existing order nor one of these assignments covers.
  let spare = waiting - standing
  for (const { count } of shares) spare -= count
  for (const { kid, count: share, isForQueue } of shares) {
    const ahead = part > share ? aheadFor(state, kid, part, share + spare) : 0
    if (ahead > share) {
      spare -= ahead - share
      giveOrder(step, kid, number, ahead, 'standing')
    } else {
      unserved -= share
      giveOrder(step, kid, number, share, isForQueue ? 'queue' : 'plain')
    }
  }
  if (out === 0 && unserved === waiting && (isQueued ? hasFoundNothing : hasAnyAt)(step, number)) {
    // Every available kid has answered 0 in this attempt.
    retryLater(step, listener)
  }
  return Math.max(0, unserved)
}

function watch({ state, effects }: Step, listener: ListenerState): void {
  newAttempt(listener)
  // The backlog is empty, so the arrival samples are obsolete.
  listener.tail.length = 0
  // While stopping, the backlog is read after each answer and new connections are not served, so no
  // polling is needed.
  if (state.phase !== 'running') return
  listener.watched = true
  effects.push({ type: 'watch', listener: listener.number })
}

/*
 * Counts answers of 0 that came while connections were waiting. One may be bad luck. After three in
 * a row, with other kids accepting from the same backlog in between, the kid is at fault. If no kid
 * accepts, none is blamed.
 */
function countEmptyAnswers(step: Step, listener: ListenerState, depth: number): void {
  const { number, findings, accepted } = listener
  const { promised } = census(step).orders[number] as OpenOrders
  for (const emptied of findings.emptied) {
    const kid = step.state.kids.get(emptied)
    if (kid === undefined || depth === 0) continue
    const before = kid.emptyAnswers[number] ?? 0
    if (before > 0 && accepted === kid.acceptedThen[number]) continue
    const times = before + 1
    kid.emptyAnswers[number] = times
    kid.acceptedThen[number] = accepted
    listener.hasSuspects = true
    if (times < 3) continue
    // Kids with late or standing orders may have taken these connections without reporting it yet.
    if (times < 3 + unansweredOf(step.state, number) - promised) continue
    const detail = `accepted nothing ${times} times in a row while other kids accepted connections`
    killKid(step, kid, 'accepts nothing', detail)
  }
  findings.emptied.length = 0
}
