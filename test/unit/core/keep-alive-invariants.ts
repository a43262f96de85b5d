/** The invariants of every step for parked connections. Checked together with invariants.ts. */

import type { Effect, Event } from '../../../src/core/events.js'
import type { Kid } from '../../../src/core/kids/kid-record.js'
import { isBlocked, isIdle } from '../../../src/core/kids/kid-states.js'
import type { State } from '../../../src/core/state.js'

/**
 * How long another kid must have had a free slot, and the minimum time between two `room` notices.
 */
const roomNoticeDelayMs = 5
/** The maximum number of notices to a silent kid. */
const maxUnreadNotices = 100
const roomNoticeIntervalMs = 100
/** How long kids keep idle connections during a stop. */
const stopGraceMs = 1_000

/** Checks that `room` and `unpark` are sent when they are due, and not otherwise. */
export function keepAliveViolations(
  before: State,
  event: Event,
  now: number,
  effects: readonly Effect[],
  after: State,
): string[] {
  const violations: string[] = []
  const recipientsOf = (type: 'room' | 'unpark') =>
    new Set(effects.flatMap((effect) => (effect.type === type ? [effect.kid] : [])))
  const roomRecipients = recipientsOf('room')
  const unparkRecipients = recipientsOf('unpark')
  if (event.type !== 'turn') {
    return roomRecipients.size + unparkRecipients.size > 0
      ? ['room or unpark is sent outside a turn']
      : []
  }
  const idleSince = Math.min(
    ...[...after.kids.values()]
      .filter(
        (kid) => isIdle(kid) && kid.replaceReason === '' && !kid.isOnStandby && kid.waiting === 0,
      )
      .map(({ since }) => since),
  )
  let kidsInGrace = 0
  for (const kid of after.kids.values()) {
    const lastRoomSentAt = before.kids.get(kid.number)?.roomSentAt ?? Number.NEGATIVE_INFINITY
    const isOrdered = kid.order !== undefined && !kid.order.isStanding
    const isResponsive = kid.stage === 'up' && !isOrdered && !isBlocked(kid)
    const isRoomWanted = isResponsive && (kid.held >= kid.fullThreshold || kid.waiting > 0)
    const isAtNoticeLimit = before.kids.get(kid.number)?.unreadNotices === maxUnreadNotices
    const canBeNotified =
      after.phase === 'running' && isRoomWanted && kid.parked > 0 && !isAtNoticeLimit
    const since = Math.max(kid.waiting > 0 ? Number.NEGATIVE_INFINITY : kid.since, idleSince)
    const due = canBeNotified
      ? Math.max(since + roomNoticeDelayMs, lastRoomSentAt + roomNoticeIntervalMs)
      : Number.POSITIVE_INFINITY
    const wasNotified = roomRecipients.has(kid.number)
    if (wasNotified && due > now)
      violations.push(`kid ${kid.number} gets a room notice that is not due`)
    // A kid that has had room for a long time is only noticed at the next scheduled turn.
    if (!wasNotified && due + roomNoticeDelayMs <= now) {
      violations.push(`kid ${kid.number} does not get a room notice that is due`)
    }
    if (isGraceShort(after) && kid.stage === 'leaving' && kid.since + stopGraceMs <= now) {
      const isKeepingParked = kid.parked > 0 && !kid.unparkSent
      if (isKeepingParked) violations.push(`kid ${kid.number} keeps connections in a stop`)
    } else if (unparkRecipients.has(kid.number)) {
      const isOld = kid.generation !== after.generations.current
      const isSwitched = after.settings.reloadStep === 'all' && isOld
      if (!isSwitched && !hasOnlyParked(kid))
        violations.push(`kid ${kid.number} is to unpark and holds something else`)
      if (before.kids.get(kid.number)?.unparkSent)
        violations.push(`kid ${kid.number} gets unpark twice`)
    } else if (hasOnlyParked(kid) && !kid.unparkSent) kidsInGrace++
  }
  if (kidsInGrace > after.settings.maxKids)
    violations.push(`${kidsInGrace} leaving kids only keep connections`)
  return violations
}

/**
 * Whether idle connections are closed early, because the server stops or a successor waits for the
 * exit.
 */
function isGraceShort({ phase, shutdown, settings }: State): boolean {
  const isStopping = phase === 'leaving' && !shutdown.handedOver
  return (isStopping || settings.reloadStep === 0) && !settings.waitsFullDrainGrace
}

/** Whether a kid is draining, and has nothing left but idle parked connections. */
function hasOnlyParked({ stage, held, parked, waiting, detached, order }: Kid): boolean {
  const hasWork = held + waiting + detached > 0 || order !== undefined
  return stage === 'leaving' && parked > 0 && !hasWork
}
