/** Finds kids whose event loop does not turn: pings those that are silent. Asked once a second. */

import type { Status } from '../../protocol/statuses.js'
import type { State } from '../scoreboard.js'
import type { Step } from '../step.js'
import { canServe, leaderOf } from '../units/members.js'
import { standStill } from './clock.js'
import type { Kid, Ping } from './kid-record.js'
import { killKid } from './leaving.js'
import { replaceSoon } from './recycling.js'

/** How often the parent looks at its kids, in milliseconds: with each event `awake`. */
const lookEvery = 1_000
/** A kid that has not answered for this long, in milliseconds, is blocked. It is found out at the next look after its ping. */
const blockedAfter = lookEvery / 2
/**
 * How often, in milliseconds, a kid is pinged that has no connections and no order. If it blocks, nobody waits for it. But a ping
 * wakes it, and an idle server should be idle.
 */
const restEvery = 10_000

/*
 * A kid that is blocked is not broken: it computes, and finishes what it has. Meanwhile it gets no orders, and its free slots
 * are no room for anybody. Only after hangTimeout it is killed, so that its clients come to another kid; or the log names it,
 * if it may block as long as it likes.
 *
 * A kid has one ping at a time, so its command pipe does not fill up. Every line from it shows that it goes on.
 *
 * A kid that knows no pings is asked for a report instead. To write one may cost it much, so it is asked only while connections
 * wait and every slot is taken.
 */

/**
 * Pings the kids that are silent, and judges those that have not answered. Call this once a second. `isRollCall`: call it when
 * somebody asks how kids are; then also those are pinged that have nothing to do.
 */
export function lookAtLoops(step: Step, isRollCall = false): void {
  const { state, now } = step
  const lookedAt = Math.min(now, state.nextLook) - lookEvery
  for (const kid of state.kids.values()) {
    // A kid that starts or leaves has a deadline for that.
    if (kid.stage !== 'up') continue
    const hasClients = kid.held + kid.parked + kid.detached > 0 || kid.order !== undefined
    if (kid.inspectedAt !== undefined || !mayPing(state, kid)) kid.ping = undefined
    else if (kid.ping !== undefined) judge(step, kid)
    else if (kid.heardAt < (hasClients || isRollCall ? lookedAt : now - restEvery)) ping(step, kid)
  }
  if (!isRollCall) state.nextLook = now + lookEvery
}

/** Pings a kid, unless it still owes an answer. */
export function ping({ now, effects }: Step, kid: Kid): void {
  if (kid.ping !== undefined) return
  kid.ping = { sentAt: now, since: now, isLate: false, isNamed: false }
  if (kid.takesPings) effects.push({ type: 'ping', kid: kid.number })
  else askForReport(effects, kid)
}

/** A kid that owes an answer to a ping has said something: perhaps that. */
export function hearPinged(kid: Kid, ping: Ping, { type }: Status, now: number): void {
  if (type === (kid.takesPings ? 'pong' : 'reported')) {
    kid.answeredPing = ping.sentAt
    kid.ping = undefined
  } else kid.ping = { ...ping, since: now, isLate: false, isNamed: false }
}

/**
 * Somebody looks into a kid, which takes seconds in which its event loop does not turn; or has ended that. Meanwhile it gets no
 * orders, and is killed for nothing that it does not do.
 */
export function setInspected(step: Step, kid: Kid, isInspected: boolean): void {
  const { now } = step
  if (kid.inspectedAt !== undefined) standStill(step.state, kid, now - kid.inspectedAt, now)
  kid.inspectedAt = isInspected ? now : undefined
  kid.ping = undefined
  step.census = undefined
  step.effects.push({ type: 'again' })
}

/** Asks a kid for a report, unless one is on its way. */
export function askForReport(effects: Step['effects'], kid: Kid): void {
  if (kid.reporting !== undefined) return
  kid.reporting = { named: 0 }
  effects.push({ type: 'report', kid: kid.number })
}

function mayPing({ overload }: State, { takesPings, tellsClients, held, patience }: Kid): boolean {
  if (takesPings) return true
  return tellsClients && held > 0 && !patience.mayHang && overload.announced !== undefined
}

function replaceUnit(step: Step, primary: Kid, reason: string): void {
  replaceSoon(primary, reason)
  step.census = undefined
  step.effects.push({ type: 'again' })
}

function judge(step: Step, kid: Kid): void {
  const { ping, patience } = kid
  if (ping === undefined) return
  const stood = step.now - ping.since
  // No client waits for a process that listens nowhere. It may be there to compute.
  const mayHang = patience.mayHang || (!canServe(kid) && !step.state.settings.hangGiven)
  if (stood >= patience.hang && !mayHang) {
    const leader = leaderOf(step.state, kid)
    if (leader?.unit !== undefined) replaceUnit(step, leader, `kid ${kid.number} is blocked`)
    if (kid.unit === undefined) {
      killKid(step, kid, 'hangs', `its event loop was blocked for ${Math.round(stood)} ms`)
      return
    }
    // The workers would die with their primary, so they drain first.
    kid.unit.isHung = true
  }
  if (stood >= blockedAfter && !ping.isLate) {
    ping.isLate = true
    kid.since = step.now
    step.census = undefined
    // The pool may need another kid.
    step.effects.push({ type: 'again' })
  }
  if (stood >= patience.hang && !ping.isNamed) {
    ping.isNamed = true
    step.effects.push({ type: 'blocked', kid: kid.number, lasted: stood })
  }
}
