/** The invariants of every step for parked connections. Checked together with invariants.ts. */

import type { Effect, Event } from '../../src/core/events.js'
import type { Kid } from '../../src/core/kids/kid-record.js'
import { isBlocked, isIdle } from '../../src/core/kids/kid-states.js'
import type { State } from '../../src/core/scoreboard.js'

/**
 * How long another kid must have had a free slot, and the minimum time between two `room` notices.
 */
const roomAfter = 5
/** The maximum number of notices to a silent kid. */
const mostUnheard = 100
const roomGap = 100
/** How long kids keep idle connections during a stop. */
const stopGrace = 1_000

/** Checks that `room` and `unpark` are sent when they are due, and not otherwise. */
export function keepingFaults(
  before: State,
  event: Event,
  now: number,
  effects: readonly Effect[],
  after: State,
): string[] {
  const faults: string[] = []
  const told = (type: 'room' | 'unpark') =>
    new Set(effects.flatMap((effect) => (effect.type === type ? [effect.kid] : [])))
  const room = told('room')
  const unpark = told('unpark')
  if (event.type !== 'turn') {
    return room.size + unpark.size > 0 ? ['kids are told of room, or to unpark, in a turn'] : []
  }
  const idleSince = Math.min(
    ...[...after.kids.values()]
      .filter((kid) => isIdle(kid) && kid.outgoing === '' && kid.waiting === 0)
      .map(({ since }) => since),
  )
  let graced = 0
  for (const kid of after.kids.values()) {
    const last = before.kids.get(kid.number)?.toldRoomAt ?? Number.NEGATIVE_INFINITY
    const isOrdered = kid.order !== undefined && !kid.order.isStanding
    const isAsked = kid.stage === 'up' && !isOrdered && !isBlocked(kid)
    const wants = isAsked && (kid.held >= kid.fullAt || kid.waiting > 0)
    const isDeaf = before.kids.get(kid.number)?.unheard === mostUnheard
    const mayHear = after.phase === 'running' && wants && kid.parked > 0 && !isDeaf
    const since = Math.max(kid.waiting > 0 ? Number.NEGATIVE_INFINITY : kid.since, idleSince)
    const due = mayHear ? Math.max(since + roomAfter, last + roomGap) : Number.POSITIVE_INFINITY
    const isTold = room.has(kid.number)
    if (isTold && due > now) faults.push(`kid ${kid.number} is told of room elsewhere`)
    // A kid that has had room for a long time is only noticed at the next scheduled turn.
    if (!isTold && due + roomAfter <= now) {
      faults.push(`kid ${kid.number} is not told of room elsewhere`)
    }
    if (isGraceShort(after) && kid.stage === 'leaving' && kid.since + stopGrace <= now) {
      const keeps = kid.parked > 0 && !kid.toldUnpark
      if (keeps) faults.push(`kid ${kid.number} keeps connections in a stop`)
    } else if (unpark.has(kid.number)) {
      const isOld = kid.generation !== after.generations.current
      const isSwitched = after.settings.reloadStep === 'all' && isOld
      if (!isSwitched && !onlyParks(kid))
        faults.push(`kid ${kid.number} is to unpark and holds something else`)
      if (before.kids.get(kid.number)?.toldUnpark) faults.push(`${kid.number} is told once`)
    } else if (onlyParks(kid) && !kid.toldUnpark) graced++
  }
  if (graced > after.settings.maxKids) faults.push(`${graced} leaving kids only keep connections`)
  return faults
}

/**
 * Whether idle connections are closed early, because the server stops or a successor waits for the
 * exit.
 */
function isGraceShort({ phase, ending, settings }: State): boolean {
  const stops = phase === 'leaving' && !ending.handedOver
  return (stops || settings.reloadStep === 0) && !settings.graceGiven
}

/** Whether a kid is draining, and has nothing left but idle parked connections. */
function onlyParks({ stage, held, parked, waiting, detached, order }: Kid): boolean {
  const works = held + waiting + detached > 0 || order !== undefined
  return stage === 'leaving' && parked > 0 && !works
}
