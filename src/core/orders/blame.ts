/** Kills the kids whose answers show that they cannot accept from a working listener. */

import { killKid } from '../kids/termination.js'
import type { ListenerState } from '../listeners/listener-record.js'
import type { OpenOrders } from '../pool-snapshot.js'
import { poolSnapshot, type Step } from '../step.js'
import { countUnansweredForListener } from './orders.js'

/** Judges the answers since the last turn. `depth` is negative if the listener was shut down. */
export function blameKidsForAnswers(step: Step, listener: ListenerState, depth: number): void {
  const { findings } = listener
  for (const suspect of findings.gotEinval) {
    // If the listener itself was shut down, these kids are not to blame.
    const kid = depth < 0 ? undefined : step.state.kids.get(suspect)
    if (kid !== undefined) killKid(step, kid, 'bad listener', 'its accept failed with EINVAL')
  }
  findings.gotEinval.length = 0
  if (depth >= 0 && findings.answeredEmpty.length > 0) countEmptyAnswers(step, listener, depth)
}

/*
 * Counts answers of 0 that came while connections were waiting. One may be bad luck. After three in
 * a row, with other kids accepting from the same backlog in between, the kid is at fault. If no kid
 * accepts, none is blamed.
 */
function countEmptyAnswers(step: Step, listener: ListenerState, depth: number): void {
  const { number, findings, accepted } = listener
  const { reservedConnections } = poolSnapshot(step).orders[number] as OpenOrders
  for (const kidNumber of findings.answeredEmpty) {
    const kid = step.state.kids.get(kidNumber)
    if (kid === undefined || depth === 0) continue
    const emptyAnswersBefore = kid.emptyAnswers[number] ?? 0
    if (emptyAnswersBefore > 0 && accepted === kid.acceptedAtLastEmpty[number]) continue
    const emptyAnswerCount = emptyAnswersBefore + 1
    kid.emptyAnswers[number] = emptyAnswerCount
    kid.acceptedAtLastEmpty[number] = accepted
    listener.hasSuspects = true
    if (emptyAnswerCount < 3) continue
    // Kids with late or standing orders may have taken these connections without reporting it yet.
    if (emptyAnswerCount < 3 + countUnansweredForListener(step.state, number) - reservedConnections)
      continue
    const detail = `accepted nothing ${emptyAnswerCount} times in a row while other kids accepted connections`
    killKid(step, kid, 'accepts nothing', detail)
  }
  findings.answeredEmpty.length = 0
}
