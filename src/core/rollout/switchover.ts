/**
 * `reloadStep: 'all'`: new kids wait until all of them are up, then take over all clients in one
 * turn.
 */

import { sendUnparkCommand } from '../kids/keep-alive.js'
import { markKidUp } from '../statuses.js'
import { isDueOrScheduleTurn, type Step } from '../step.js'
import { isClusterWorker } from '../units/members.js'
import { drainReplacedKid, finishReloadIfDone, markRolloutServing } from './rollout.js'
import { switchesAtOnce } from './strategies.js'

/**
 * How long before the switch the old kids start closing keep-alive connections, on which clients
 * would otherwise keep using the old release.
 */
const closingNoticeMs = 1_000

/**
 * Switches to the new generation when it is time. Once the last new kid is up there is no rollback,
 * because connections are already being closed.
 */
export function switchToNewGeneration(step: Step): void {
  const { state, now, effects } = step
  const { rollout, pool } = state
  if (rollout?.phase !== 'starting' || !switchesAtOnce(rollout.settings)) return
  const current = rollout.generation
  const newKids = [...state.kids.values()].filter(
    (kid) => kid.generation === current && kid.stage === 'pending' && !isClusterWorker(kid),
  )
  const readyKids = newKids.filter(
    ({ readySlots, unit }) => readySlots > 0 && unit?.hasStarted !== false,
  )
  if (rollout.switchoverAt === undefined) {
    if (pool.initialKidsLeft > 0 || readyKids.length === 0 || readyKids.length < newKids.length)
      return
    const oldKids = [...state.kids.values()].filter(({ stage }) => stage === 'up')
    for (const { number } of oldKids) effects.push({ type: 'closing', kid: number })
    rollout.switchoverAt = oldKids.length === 0 ? now : now + closingNoticeMs
  }
  if (!isDueOrScheduleTurn(step, rollout.switchoverAt)) return
  if (readyKids.length === 0) {
    // All new kids have died in the meantime. Wait for their replacements.
    rollout.switchoverAt = undefined
    return
  }
  markRolloutServing(rollout)
  for (const kid of readyKids) markKidUp(step, kid, kid.readySlots)
  for (const kid of state.kids.values()) {
    if (kid.replaceReason === 'reload') drainReplacedKid(step, kid)
    if (kid.generation === current || kid.stage !== 'leaving' || kid.parked === 0) continue
    if (!kid.unparkSent) sendUnparkCommand(step, kid, 'stop')
  }
  finishReloadIfDone(step)
}
