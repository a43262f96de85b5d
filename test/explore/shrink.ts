/**
 * Shrinks a failing plan for as long as it still fails: fewer kinds of faults, fewer clients, less
 * time.
 */

import type { Plan } from './plan.js'

export function shrink(plan: Plan, isWrong: (plan: Plan) => boolean): Plan {
  let smallest = plan
  for (let isSmaller = true; isSmaller; ) {
    isSmaller = false
    for (const next of smallerThan(smallest)) {
      if (!isWrong(next)) continue
      smallest = next
      isSmaller = true
      break
    }
  }
  return smallest
}

function* smallerThan(plan: Plan): Generator<Plan> {
  const { faults, clients, lasts } = plan
  for (const left of faults) yield { ...plan, faults: faults.filter((fault) => fault !== left) }
  for (const part of [0.1, 0.5, 0.9]) {
    if (clients > 1) yield { ...plan, clients: Math.floor(clients * part) }
    if (lasts > 1) yield { ...plan, lasts: Math.floor(lasts * part) }
  }
}
