/** What the parent does for parked connections. Asked at the end of every turn. */

import { mayNotify } from '../notices.js'
import { succeedsInPlace } from '../pool/places.js'
import type { State } from '../scoreboard.js'
import { census, type Step, wake } from '../step.js'
import { isFull, type Kid } from './kid-record.js'
import { isIdle, stateOf } from './kid-states.js'

/**
 * How long, in milliseconds, one kid must have been full while another had a free slot, before the parent tells the full
 * one. This is well above the time for which kids collect their reports. So a kid that only seems to be idle does not
 * count.
 */
const roomAfter = 5
/** The shortest time, in milliseconds, between two such messages to one kid. */
const roomGap = 100
/**
 * How long, in milliseconds, kids keep their idle connections if their end is awaited. A balancer may send a request at that
 * moment, and the response tells it that the connection ends. If the connection was closed at once, the request would have no answer.
 */
const stopGrace = 1_000

/**
 * Tells full kids that other kids have room, and ends the grace of leaving kids if there are too many. Call this while
 * connections are parked.
 */
export function lookAfterParked(step: Step): void {
  if (step.state.phase === 'running') tellRoom(step)
  if (isGraceShort(step.state)) endAfterGrace(step)
  boundGrace(step)
}

/*
 * A request on a parked connection must wait for its own kid, because no other kid has the connection. But the kid can
 * answer with `Connection: close`, and then the client reaches an idle kid. So if a kid is full, or says that requests wait
 * or have waited, the parent tells it when another kid has had room for a while. A kid that is blocked is told when it has
 * recovered.
 */
function tellRoom(step: Step): void {
  const { state, now, effects } = step
  if (census(step).idle === 0) return
  let idleSince = Number.POSITIVE_INFINITY
  for (const kid of state.kids.values()) {
    const isFree = isIdle(kid) && kid.waiting === 0 && kid.outgoing === ''
    if (isFree) idleSince = Math.min(idleSince, kid.since)
  }
  for (const kid of state.kids.values()) {
    if (kid.parked === 0 || kid.stage !== 'up') continue
    const doing = stateOf(kid)
    // Another kid with an order has a free slot, or will say that it has none. One that is booked may be idle and quick.
    if (doing === 'ordered' || doing === 'late' || (!isFull(kid) && kid.waiting === 0)) continue
    const fullFor = kid.waiting > 0 ? Number.NEGATIVE_INFINITY : kid.since + roomAfter
    const at = Math.max(fullFor, idleSince + roomAfter, kid.toldRoomAt + roomGap)
    if (at > now) wake(step, at)
    else if (mayNotify(kid)) {
      kid.toldRoomAt = now
      wake(step, now + roomGap)
      effects.push({ type: 'room', kid: kid.number })
    }
  }
}

/*
 * A leaving kid may keep its parked connections for the grace period, and is a whole process for that long. Many reloads in
 * a row would collect many such kids. So there may be as many as the pool has kids; beyond that, the oldest must end their
 * connections.
 */
function boundGrace(step: Step): void {
  const { kids, settings } = step.state
  if (census(step).leaving <= settings.maxKids) return
  const resting = [...kids.values()].filter(onlyParked)
  const tooMany = Math.max(0, resting.length - settings.maxKids)
  for (const kid of resting.slice(0, tooMany)) endParked(step, kid, 'too many')
}

/**
 * After a stop nobody serves a next request, and a kid without a place beside it keeps its successor waiting. So idle connections
 * live no longer than necessary, unless the user has given drainGrace. After another reload or an upgrade others serve.
 */
function isGraceShort({ phase, ending, settings }: State): boolean {
  const isAwaited = (phase === 'leaving' && !ending.handedOver) || succeedsInPlace(settings)
  return isAwaited && !settings.graceGiven
}

function endAfterGrace(step: Step): void {
  for (const kid of step.state.kids.values()) {
    if (kid.stage !== 'leaving' || kid.parked === 0 || kid.toldUnpark) continue
    const at = kid.since + stopGrace
    if (at > step.now) wake(step, at)
    else endParked(step, kid, 'stop')
  }
}

/** Tells a kid to end its parked connections. One message is enough, so the kid is marked. */
export function endParked({ effects }: Step, kid: Kid, reason: 'stop' | 'too many'): void {
  kid.toldUnpark = true
  effects.push({ type: 'unpark', kid: kid.number, reason })
}

function onlyParked(kid: Kid): boolean {
  const works = kid.held + kid.detached + kid.waiting + kid.queued > 0 || kid.order !== undefined
  return kid.stage === 'leaving' && kid.parked > 0 && !works && !kid.toldUnpark
}
