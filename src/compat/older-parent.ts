/** Adapts this kid to a parent of an earlier release. ../kid-settings.ts adapts its settings. */

import type { KidSettings } from '../protocol/kid-settings.js'
import type { OverloadLevel } from '../protocol/statuses.js'
import type { DecodedKidSettings } from './kid-settings.js'

/** How many addresses of one family the kids can share, if the parent does not send the number. */
export const defaultMaxSharedAddresses = 12

/** A parent that does not know the status `abandoned` would kill the kid for it. */
export function acceptsAbandonedStatus({ rejectsAbandonedStatus }: DecodedKidSettings): boolean {
  return !rejectsAbandonedStatus
}

/** The overload level to report, among those that the parent knows. */
export function reportableOverloadLevel(
  level: OverloadLevel,
  settings: KidSettings,
): OverloadLevel {
  return level === 'writes' && !settings.reportsWrites ? 'off' : level
}

/** The request that closes a listener at once. A parent without `free` can only do so later. */
export function immediateCloseRequest({
  knowsFree,
}: NonNullable<KidSettings['places']>): 'free' | 'close' {
  return knowsFree ? 'free' : 'close'
}

/** A parent that does not know the listen request `app` would kill the kid for it. */
export function acceptsAppRequest({ knowsApp }: NonNullable<KidSettings['places']>): boolean {
  return knowsApp === true
}

/** The same for the status `listens`. A parent that knows it always sends `mustListen`. */
export function acceptsListensStatus({ mustListen }: KidSettings): boolean {
  return mustListen !== undefined
}

/** The same for the status `failure`. */
export function acceptsFailureStatus({ knowsFailure }: KidSettings): boolean {
  return knowsFailure
}

/** If not, a signal to the kid's process group would also reach the parent and the other kids. */
export function hasOwnProcessGroup({ sharesGroup }: KidSettings): boolean {
  return !sharesGroup
}

/** The role of a kid whose parent assigns none. Such a parent relays no cluster messages either. */
export function legacyClusterRole(index: number): { id: number; isPrimary: false } {
  return { id: index + 1, isPrimary: false }
}

/** A parent without units cannot run workers, so its app must not take the branch that forks. */
export function mayBePrimary({ unitPipes }: KidSettings): boolean {
  return unitPipes !== undefined
}

/**
 * Records a response in the fields of the scoreboard entry from which a parent without outcome
 * records judges a reload.
 */
export function countStatusForOlderParent(
  fields: Float64Array,
  index: Readonly<Record<'history' | 'status500' | 'status503', number>>,
  status: number,
): void {
  fields[index.history] = (((fields[index.history] as number) << 1) | Number(status === 500)) >>> 0
  if (status === 500) fields[index.status500] = (fields[index.status500] as number) + 1
  else if (status === 503) fields[index.status503] = (fields[index.status503] as number) + 1
}
