/** Builds records of kids and states directly, for tests of single functions. */

import { type Kid, newKid } from '../../../src/core/kids/kid-record.js'
import { newState, type State } from '../../../src/core/state.js'
import { settingsWith } from '../../support/harness/core-settings.js'

export const settings = settingsWith({ startsFirstKidAlone: true, backlog: 1_000 })

/** A kid that is up and idle, unless `changes` say otherwise. */
export function kidWith(changes: Partial<Kid> = {}, number = 1): Kid {
  return {
    ...newKid(number, 0, 1, settings, 0),
    stage: 'up',
    slots: 1,
    fullThreshold: 1,
    ...changes,
  }
}

/** The kids are numbered from 1. */
export function stateWith(...kids: Partial<Kid>[]): State {
  const state = newState(settings)
  for (const [index, changes] of kids.entries())
    state.kids.set(index + 1, kidWith(changes, index + 1))
  return state
}
