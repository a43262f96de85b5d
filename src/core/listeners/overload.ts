/**
 * Tracks and reports overload, and finds the connections to shed. Runs at the end of every turn.
 */

import type { HeldConnection } from '../events.js'
import { mayNotify } from '../notices.js'
import { unansweredOf } from '../orders/orders.js'
import type { State } from '../scoreboard.js'
import { type Step, wake } from '../step.js'
import type { ListenerState } from './listener-record.js'

/** How long connections must wait with no capacity before a graceful overload is reported. */
const announceAfter = 100
/** How long an overload must be over before its end is reported. */
const quietAfter = 1_000
/** The minimum time between two rounds of `pressure` notices. */
const pressureGap = 10
/** How many of the oldest connections the log lists. */
const named = 3
/**
 * The maximum number of connections shed per listener and turn, to keep the event loop responsive.
 */
export const shedBurst = 64

/**
 * Updates the overload state, and reports its start and end. `full`: no kid has a free slot, none
 * is starting, and none may be spawned. `overloaded`: connections are waiting as well.
 */
export function noteOverload(
  step: Step,
  { full, hopeless }: { readonly full: boolean; readonly hopeless: boolean },
): void {
  const { state, now, effects } = step
  const { overload, settings } = state
  if (hopeless) {
    overload.began ??= now
    overload.lastSeen = now
    overload.hadRoom = false
    press(step)
    const due = overload.began + (settings.overload === 'abrupt' ? 0 : announceAfter)
    if (overload.announced !== undefined) return
    if (now < due) {
      wake(step, due)
      return
    }
    overload.announced = overload.began
    effects.push({ type: 'overloadBegan', held: oldestHeld(state, now) })
    return
  }
  overload.pressed = false
  if (overload.began !== undefined) {
    overload.total += now - overload.began
    overload.began = undefined
    overload.lastSeen = now
  }
  if (!full) overload.hadRoom = true
  // The backlog may be empty only because it was shed. The overload lasts until a slot has been
  // free.
  if (overload.announced === undefined || !overload.hadRoom) return
  const over = overload.lastSeen + quietAfter
  if (now < over) {
    wake(step, over)
    return
  }
  effects.push({ type: 'overloadEnded', lasted: overload.lastSeen - overload.announced })
  overload.announced = undefined
}

/*
 * Sends `pressure` once per overload period, immediately, so that idle connections do not keep
 * others waiting. A kid that gets a connection later in the period checks the backlog itself. The
 * minimum interval keeps a parent at the edge of its capacity from doing little else.
 */
function press(step: Step): void {
  const { state, now, effects } = step
  const { overload, settings } = state
  if (!settings.pressure || overload.pressed) return
  const due = overload.pressedAt + pressureGap
  if (now < due) {
    wake(step, due)
    return
  }
  overload.pressed = true
  overload.pressedAt = now
  for (const kid of state.kids.values()) {
    const holds = kid.held > 0 || kid.parked > 0
    if (holds && kid.stage !== 'killed' && mayNotify(kid))
      effects.push({ type: 'pressure', kid: kid.number })
  }
}

/** The total milliseconds of overload, including the current period. */
export function timeOverloaded(state: State, now: number): number {
  const { began, total } = state.overload
  return began === undefined ? total : total + now - began
}

/**
 * How many connections at the head of a listener's backlog have waited longer than shedAfter. The
 * backlog is FIFO, so a connection that had arrived by some past sample and has not been taken has
 * waited at least since then. Connections of unanswered orders count as taken: shedding too few is
 * better than shedding the wrong ones. Call this once per turn with the current backlog length.
 */
export function waitedTooLong(step: Step, listener: ListenerState, depth: number): number {
  const { state, now } = step
  const { shedAfter } = state.settings
  if (shedAfter === Number.POSITIVE_INFINITY) return 0
  const { tail } = listener
  if (depth === 0) {
    tail.length = 0
    return 0
  }
  const every = shedAfter / 10
  const last = tail.at(-1)
  if (last === undefined || now - last.at >= every) {
    tail.push({ at: now, arrived: listener.taken + depth })
  }
  wake(step, (tail.at(-1)?.at ?? now) + every)
  while (tail[1] !== undefined && tail[1].at <= now - shedAfter) tail.shift()
  const oldest = tail[0]
  if (oldest === undefined) return 0
  if (oldest.at > now - shedAfter) {
    wake(step, oldest.at + shedAfter)
    return 0
  }
  return Math.max(0, oldest.arrived - listener.taken - unansweredOf(state, listener.number))
}

/** The few connections that have occupied a slot longest. */
export function oldestHeld(state: State, now: number): HeldConnection[] {
  return [...state.kids.values()]
    .flatMap(({ number, holds }) =>
      holds.map(({ since, label }) => ({ kid: number, age: now - since, label })),
    )
    .sort((a, b) => b.age - a.age)
    .slice(0, named)
}
