/** What the wait of one copy promises, whatever happens during it. */

import type { Effect, Event } from '../../../src/core/events.js'
import { isBlocked } from '../../../src/core/kids/kid-states.js'
import type { State } from '../../../src/core/state.js'

/** The invariants that a step from `before` to `after` violates. */
export function predrainViolations(
  before: State,
  event: Event,
  now: number,
  effects: readonly Effect[],
  after: State,
): string[] {
  const violations: string[] = []
  const expect = (holds: boolean, message: string) => {
    if (!holds) violations.push(message)
  }
  const has = (type: Effect['type']) => effects.some((effect) => effect.type === type)
  if (has('predrain')) {
    const { runsApp, maxKids, reloadStep, hasClients } = after.settings
    const copies = [...after.kids.values()].filter(({ workerOf }) => workerOf === undefined)
    expect(before.predrain === undefined, 'a wait begins once')
    expect(after.phase === 'running', 'a wait begins only while the server runs')
    expect(runsApp && hasClients, 'only an app with clients waits')
    expect(maxKids === 1 && reloadStep === 0 && copies.length === 1, 'only one copy waits')
  }
  if (before.predrain !== undefined) {
    const { kid, endsAt } = before.predrain
    const copy = after.kids.get(kid)
    const isOver = after.predrain?.kid !== kid
    expect(!isOver || copy?.stage !== 'up', 'a wait ends in a drain')
    expect(isOver || after.predrain?.endsAt === endsAt, 'a wait is never extended')
    const isLast =
      event.type === 'status' && event.status.type === 'predrained' && event.kid === kid
    expect(!isLast || copy?.unit !== undefined || copy?.stage !== 'up', 'predrained drains at once')
  }
  if (event.type === 'turn' && before.isParkPending) {
    const isWaiting = after.predrain !== undefined
    expect(!has('spawn'), 'only the new parent replaces the copy of an upgrade')
    expect(isWaiting || after.phase !== 'running', 'an upgrade parks after its wait')
  }
  if (event.type === 'turn' && after.predrain !== undefined) {
    const { kid, endsAt } = after.predrain
    const copy = after.kids.get(kid)
    expect(now < endsAt && after.nextTurnAt <= endsAt, 'a wait ends in time')
    const wasBlocked = copy !== undefined && copy.unit === undefined && isBlocked(copy)
    expect(copy?.mayPredrain === true && !wasBlocked, 'an urgent or blocked kid does not wait')
  }
  return violations
}
