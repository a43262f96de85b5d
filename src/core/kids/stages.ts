/**
 * A kid's lifecycle stages and their one-way transitions. See the diagram in docs/dev/design.md.
 */

import { InternalError } from '../../common/errors.js'
import { listDelayedRestarts } from '../pool/delayed-restarts.js'
import type { CoreSettings } from '../settings.js'
import type { Step } from '../step.js'
import { type Kid, type KidStage, newKid } from './kid-record.js'
import { lowestFreeIndex } from './pool-indexes.js'
import { needsPrimaryKid } from './primary.js'

/** The allowed transitions. A kid can also die in any stage. */
export const allowedNextStages: Record<KidStage, readonly KidStage[]> = {
  pending: ['up', 'leaving', 'killed'],
  up: ['leaving', 'killed'],
  leaving: ['killed'],
  killed: [],
}

/** The parameters for spawning a kid. */
interface KidSpawnPlan {
  readonly index: number
  readonly generation: number
  readonly settings: CoreSettings
  readonly isPrimary: boolean
}

function planNextPoolKid(step: Step): KidSpawnPlan {
  const { state } = step
  const delayed = listDelayedRestarts(step)
  const reservedIndexes = [...state.pool.finished.indexes, ...delayed.map(({ index }) => index)]
  return {
    index: lowestFreeIndex(state.kids.values(), 0, reservedIndexes),
    generation: state.generations.current,
    settings: state.settings,
    isPrimary: needsPrimaryKid(state) && !delayed.some(({ isPrimary }) => isPrimary),
  }
}

/** Adds the record of a kid that is about to be spawned, by default as the next pool member. */
export function addKid(step: Step, plan: KidSpawnPlan = planNextPoolKid(step)): Kid {
  const { state, now } = step
  const { index, generation, settings, isPrimary } = plan
  const number = state.numbers.nextKid++
  const kid = newKid(number, index, generation, settings, now, isPrimary)
  state.kids.set(kid.number, kid)
  state.counters.spawns++
  state.pool.lastSpawnAt = now
  step.cachedSnapshot = undefined
  return kid
}

/**
 * Moves a kid to another stage. An invalid transition is a bug in preforkd, because status lines
 * are validated first.
 */
export function enterStage(step: Step, kid: Kid, stage: KidStage): void {
  if (!allowedNextStages[kid.stage].includes(stage)) {
    throw new InternalError(`a kid that is ${kid.stage} cannot become ${stage}`)
  }
  kid.stage = stage
  kid.since = step.now
  step.cachedSnapshot = undefined
}
