/**
 * Shrinks a failing plan for as long as it still fails: fewer kinds of faults, fewer clients, less
 * time.
 */

import type { Plan } from './plan.js'

export function shrink(plan: Plan, fails: (plan: Plan) => boolean): Plan {
  let smallestPlan = plan
  for (let isSmaller = true; isSmaller; ) {
    isSmaller = false
    for (const smallerPlan of smallerThan(smallestPlan)) {
      if (!fails(smallerPlan)) continue
      smallestPlan = smallerPlan
      isSmaller = true
      break
    }
  }
  return smallestPlan
}

function* smallerThan(plan: Plan): Generator<Plan> {
  const { faults, clients, durationMs } = plan
  for (const omittedFault of faults)
    yield { ...plan, faults: faults.filter((fault) => fault !== omittedFault) }
  for (const fraction of [0.1, 0.5, 0.9]) {
    if (clients > 1) yield { ...plan, clients: Math.floor(clients * fraction) }
    if (durationMs > 1) yield { ...plan, durationMs: Math.floor(durationMs * fraction) }
  }
}
