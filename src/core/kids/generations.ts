/** Generations: a reload starts new kids beside the old ones, or in their place. For each that comes up an old one leaves. */

import { kidsOfCanary } from '../canary/canary-kids.js'
import type { Canary } from '../canary/canary-record.js'
import { mostAtOnce } from '../pool/pace.js'
import { succeedsInPlace } from '../pool/places.js'
import type { Reload, State } from '../scoreboard.js'
import type { CoreSettings } from '../settings.js'
import { census, type Step } from '../step.js'
import { isWorker, noteForking } from '../units/members.js'
import { stays } from './indexes.js'
import type { Kid } from './kid-record.js'
import { isGoing } from './kid-states.js'
import { killKid, tellToEnd, tellToLeave } from './leaving.js'
import { compareLoad } from './load.js'
import { isOnItsLast, replaceSoon } from './recycling.js'

/** After so many new kids that did not come up, one after another, a reload counts as stuck. */
const mostFailures = 3

/**
 * Begins a reload, which spawns as many new kids as there are old ones. One that is under way goes on, unless its new kids have
 * begun to serve: then they are replaced too.
 */
export function beginReload(step: Step, settings: CoreSettings): void {
  const { state } = step
  if (state.phase === 'parked') state.phase = 'running'
  if (state.phase !== 'running' || state.generations.reload?.up === false) return
  beginGeneration(step, ++state.generations.last, settings)
}

/** Makes a generation the current one, and marks the kids of the pool for replacement. */
function beginGeneration(step: Step, generation: number, settings: CoreSettings): Reload {
  const { state, now } = step
  const pool = [...state.kids.values()].filter((kid) => !kid.isCanary && !isWorker(kid))
  const old = pool.filter((kid) => !isGoing(kid)).length
  // At least one, even if kids start on demand: a kid must show that the new handler loads.
  state.pool.firstKids = Math.min(settings.maxKids, Math.max(1, settings.startKids, old))
  const reload: Reload = {
    from: state.generations.current,
    settings: state.settings,
    up: false,
    most: mostAtOnce(settings, state.pool.firstKids),
    failures: 0,
    switchAt: undefined,
    isHalted: false,
  }
  state.generations.reload = reload
  state.settings = settings
  state.generations.current = generation
  // The new handler starts without the failures of the old one.
  for (const budget of [state.pool.budget, state.pool.faults]) {
    budget.rest = 0
    budget.restUntil = now
  }
  for (const kid of pool) replaceSoon(kid, 'reload')
  step.census = undefined
  return reload
}

/** A canary has passed beside the old kids. Begins the reload proper, with its kids in the pool. */
export function adoptCanary(step: Step, { generation, settings, durationMs }: Canary): void {
  const { kids, pool } = step.state
  beginGeneration(step, generation, settings).up = true
  const adopted = [...kids.values()].filter((kid) => kid.generation === generation)
  for (const kid of adopted) {
    kid.isCanary = false
    if (isWorker(kid)) continue
    // The index of a long canary has no place in the pool, so its kid is replaced like an old one.
    if (durationMs > 0) replaceSoon(kid, 'reload')
    else if (stays(kid)) pool.firstKids--
  }
  if (adopted.some(({ unit }) => unit !== undefined)) noteForking(step.state, generation)
  for (const kid of adopted) if (stays(kid) && kid.stage === 'up') takeOver(step, kid)
}

/** Whether old kids must stay: for the verdict of a reload in place, or because that has failed. */
function holdsOldKids({ state }: Step): boolean {
  const { reload, canary } = state.generations
  if (reload === undefined || !reload.up) return false
  if (reload.isHalted) return true
  if (canary === undefined || !succeedsInPlace(state.settings)) return false
  // If the new kid has died and its place is gone, an old one must make room for the next.
  return kidsOfCanary(state, canary).length > 0
}

/** Stops a reload that cannot be taken back. The remaining old kids stay until the next one. */
export function haltReload(step: Step): void {
  const { reload } = step.state.generations
  if (reload !== undefined) reload.isHalted = true
  endReload(step)
}

/** Whether a new kid waits until all of its generation are up. */
export function awaitsOthers({ generations, settings }: State, { generation }: Kid): boolean {
  const { reload, current } = generations
  return settings.reloadStep === 'all' && reload?.up === false && generation === current
}

/** A kid of the new generation is up. One old kid may leave. */
export function takeOver(step: Step, successor: Kid): void {
  if (successor.isCanary) return
  const { generations } = step.state
  const { reload, current } = generations
  if (successor.generation === current) {
    generations.proven = current
    if (reload !== undefined) {
      reload.up = true
      reload.failures = 0
    }
  }
  if (successor.outgoing === '') {
    if (successor.unit !== undefined) letAllGo(step)
    // In its place, an old one has gone already.
    else if (!succeedsInPlace(step.state.settings)) letOneGo(step)
  }
  endReload(step)
}

/** Lets one outgoing kid leave: the one that holds least, and among those the oldest. */
export function letOneGo(step: Step): void {
  const outgoing = replaceableKids(step)
  // A promoted canary runs the new release already, so it goes last.
  const rank = (kid: Kid) => Number(isPromotedCanary(step.state, kid))
  const [first] = outgoing.sort((a, b) => rank(a) - rank(b) || compareLoad(a, b))
  if (first !== undefined) letGo(step, first)
}

/** A unit is up, and takes the place of a whole pool. */
export function letAllGo(step: Step): void {
  for (const kid of replaceableKids(step)) letGo(step, kid)
}

/** The outgoing kids that may leave now. */
function replaceableKids(step: Step): Kid[] {
  const { kids, generations, pool, settings } = step.state
  const isHeld = holdsOldKids(step)
  // A unit leaves as a whole, so it stays until all the kids that replace it are up.
  const mayUnitGo = () =>
    succeedsInPlace(settings) || (pool.firstKids === 0 && census(step).kept.pending === 0)
  const mayGo = (kid: Kid) =>
    !kid.isCanary &&
    !isWorker(kid) &&
    !(isHeld && kid.generation !== generations.current) &&
    (kid.unit === undefined || mayUnitGo())
  return [...kids.values()].filter(
    (kid) => kid.outgoing !== '' && !isOnItsLast(kid) && !isGoing(kid) && mayGo(kid),
  )
}

function isPromotedCanary({ generations }: State, { generation, outgoing }: Kid): boolean {
  return generation === generations.current && outgoing === 'reload'
}

/** Tells a kid to leave that is to be replaced, unless it is already leaving or killed. */
export function letGo(step: Step, kid: Kid): void {
  if (isGoing(kid)) return
  step.effects.push({ type: 'leaving', kid: kid.number, reason: kid.outgoing })
  if (succeedsInPlace(step.state.settings)) tellToEnd(step, kid)
  else tellToLeave(step, kid)
}

/** Ends a reload early. If no kid of the new generation was up yet, the old settings apply again. */
export function giveUpReload(state: State): void {
  const { reload } = state.generations
  state.pool.firstKids = 0
  state.generations.reload = undefined
  state.generations.canary = undefined
  if (reload === undefined || reload.up) return
  state.generations.current = reload.from
  state.settings = reload.settings
}

/**
 * A kid has died before it was up. If no kid of the new generation has been up yet, the reload has failed: the old
 * generation stays, and the new kids are killed. Otherwise old kids or their clients have left, so there is no way back.
 */
export function failReload(step: Step, dead: Kid): void {
  const { state, effects } = step
  const { reload } = state.generations
  const failed = state.generations.current
  if (reload === undefined || dead.generation !== failed) return
  if (reload.up || reload.switchAt !== undefined) {
    if (++reload.failures !== mostFailures || reload.isHalted) return
    state.generations.canary = undefined
    effects.push({ type: 'reloadStuck', generation: failed, kid: dead.number })
    return
  }
  giveUpReload(state)
  for (const kid of state.kids.values()) {
    if (kid.generation === failed) {
      const detail = 'another kid of its generation failed to start'
      if (!isGoing(kid)) killKid(step, kid, 'failed reload', detail)
    } else if (kid.outgoing === 'reload' && kid.generation === state.generations.current) {
      kid.outgoing = ''
      // The kid may have had another reason to be replaced. Check it again.
      if (kid.taken >= kid.successorAt) replaceSoon(kid, 'maxConnections')
    }
  }
  effects.push({ type: 'reloadFailed', generation: failed, kid: dead.number })
}

/** Ends a reload when the last old kid was told to leave. Call this whenever that may have happened. */
export function endReload(step: Step): void {
  const { state, effects } = step
  const { reload, canary } = state.generations
  if (reload === undefined || !reload.up || state.pool.firstKids > 0) return
  if (canary !== undefined) return
  // Kids that are pending do not matter: if kids do not live long, there is always one.
  const isOld = (kid: Kid) => !isGoing(kid) && kid.generation !== state.generations.current
  if ([...state.kids.values()].some(isOld)) return
  state.generations.reload = undefined
  if (reload.isHalted) return
  for (const kid of state.kids.values()) if (isPromotedCanary(state, kid)) letGo(step, kid)
  effects.push({ type: 'reloaded', generation: state.generations.current })
}
