/**
 * Shrinks a failing plan for as long as it still fails: fewer kinds of faults, fewer clients, less
 * time.
 */

import type { Plan } from './plan.js'

export function shrink(plan: Plan, fails: (plan: Plan) => boolean): Plan {
  let smallest = plan
  for (let isSmaller = true; isSmaller; ) {
    isSmaller = false
    for (const next of smallerThan(smallest)) {
      if (!fails(next)) continue
      smallest = next
      isSmaller = true
      break
    }
  }
  return smallest
}

function* smallerThan(plan: Plan): Generator<Plan> {
  const { faults, clients, durationMs } = plan
  for (const omitted of faults)
    yield { ...plan, faults: faults.filter((fault) => fault !== omitted) }
  for (const fraction of [0.1, 0.5, 0.9]) {
    if (clients > 1) yield { ...plan, clients: Math.floor(clients * fraction) }
    if (durationMs > 1) yield { ...plan, durationMs: Math.floor(durationMs * fraction) }
  }
}
