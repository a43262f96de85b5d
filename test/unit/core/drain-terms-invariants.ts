/** What a kid may assume about the terms of its drain. */

import type { Effect, Event } from '../../../src/core/events.js'
import { drainTermsOf, isDrainingOrStopping } from '../../../src/core/kids/drain-terms.js'
import type { State } from '../../../src/core/state.js'
import { drainFlags } from '../../../src/protocol/commands.js'

/** The invariants that a step from `before` to `after` violates. */
export function drainTermsViolations(
  before: State,
  event: Event,
  effects: readonly Effect[],
  after: State,
): string[] {
  const violations: string[] = []
  for (const [number, kid] of after.kids) {
    const earlierKid = before.kids.get(number)
    if (earlierKid === undefined || kid.stage === 'killed') continue
    const [earlier, terms] = [drainTermsOf(before, earlierKid), drainTermsOf(after, kid)]
    for (const flag of drainFlags)
      if (earlier?.[flag] && !terms?.[flag]) violations.push(`${flag} of kid ${number} stays on`)
    if (terms?.deadline !== undefined && kid.stage !== 'leaving')
      violations.push(`kid ${number} is sent a deadline only for its drain`)
    if (event.type === 'turn' && kid.stage === 'leaving' && !isDrainingOrStopping(after))
      violations.push(`the terms of draining kid ${number} are checked after each turn`)
    const isAskedToLeave = effects.some((each) => each.type === 'leave' && each.kid === number)
    const needsDeadline = isAskedToLeave && earlierKid.stage === 'up'
    if (needsDeadline && terms?.deadline === undefined && kid.deadlineReason !== 'quick stop')
      violations.push(`kid ${number} has its deadline when it is sent leave`)
  }
  return violations
}
