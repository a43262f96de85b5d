/** Finds the kids that fail most of their work, for `preforkd status` and the status page. Pure. */

import { isKidUp } from './health.js'
import type { ShownKid } from './redact.js'

/** Fewer failures may be one client's bad luck. */
const minFailures = 3
const maxNamedKids = 5

/** Whether at least half of the kid's recent requests or connections have failed. */
export function isKidFailing(kid: ShownKid): boolean {
  const { failed = 0, total = 0 } = kid.recent ?? {}
  return isKidUp(kid) && failed >= minFailures && 2 * failed >= total
}

/** Names the failing kids. Undefined if none fails, or no other has shown that it does better. */
export function describeFailingKids(kids: readonly ShownKid[]): string | undefined {
  const failingKids = kids.filter(isKidFailing)
  const otherKids = kids.filter((kid) => isKidUp(kid) && !isKidFailing(kid))
  const [first] = failingKids
  if (first === undefined || !otherKids.some(hasSucceeded)) return undefined
  const numbers = failingKids.slice(0, maxNamedKids).map(({ number }) => number)
  const omittedCount = failingKids.length - numbers.length
  const subject =
    failingKids.length === 1
      ? `Kid ${first.number} is`
      : `Kids ${numbers.join(', ')}${omittedCount > 0 ? ` and ${omittedCount} more` : ''} are`
  const unit = first.requests ? 'requests' : 'connections'
  const others = otherKids.length === 1 ? 'the other kid' : 'the other kids'
  return `${subject} failing: ${formatFailures(failingKids)} ${unit} failed in the last 10 s, and ${formatFailures(otherKids)} in ${others}.`
}

function hasSucceeded({ recent }: ShownKid): boolean {
  return (recent?.total ?? 0) > (recent?.failed ?? 0)
}

function formatFailures(kids: readonly ShownKid[]): string {
  const sum = (name: 'failed' | 'total') =>
    kids.reduce((count, { recent }) => count + (recent?.[name] ?? 0), 0)
  return `${sum('failed')} of ${sum('total')}`
}
