/** `reloadStep: 'all'`: the new kids wait for the last of them, and then all clients go to them in one turn. Asked in every turn. */

import { comeUp } from '../statuses.js'
import { type Step, wake } from '../step.js'
import { isWorker } from '../units/members.js'
import { endReload, letGo } from './generations.js'
import { endParked } from './keeping.js'

/**
 * How long, in milliseconds, old kids announce the end of kept connections before the switch. On these, clients would go on with the
 * old release.
 */
const announcesFor = 1_000

/** Switches if the time has come. Once the last new kid is up there is no way back, because clients have been sent away. */
export function switchOver(step: Step): void {
  const { state, now, effects } = step
  const { generations, pool, settings } = state
  const { reload, current } = generations
  if (settings.reloadStep !== 'all' || reload === undefined || reload.up) return
  const fresh = [...state.kids.values()].filter(
    (kid) => kid.generation === current && kid.stage === 'pending' && !isWorker(kid),
  )
  const ready = fresh.filter(({ readySlots, unit }) => readySlots > 0 && unit?.hasStarted !== false)
  if (reload.switchAt === undefined) {
    if (pool.firstKids > 0 || ready.length === 0 || ready.length < fresh.length) return
    const old = [...state.kids.values()].filter(({ stage }) => stage === 'up')
    for (const { number } of old) effects.push({ type: 'closing', kid: number })
    reload.switchAt = old.length === 0 ? now : now + announcesFor
  }
  if (now < reload.switchAt) {
    wake(step, reload.switchAt)
    return
  }
  if (ready.length === 0) {
    // All have died meanwhile. Others will start.
    reload.switchAt = undefined
    return
  }
  reload.up = true
  for (const kid of ready) comeUp(step, kid, kid.readySlots)
  for (const kid of state.kids.values()) {
    if (kid.outgoing === 'reload') letGo(step, kid)
    if (kid.generation === current || kid.stage !== 'leaving' || kid.parked === 0) continue
    if (!kid.toldUnpark) endParked(step, kid, 'stop')
  }
  endReload(step)
}
