/** With `reloadStep: 0` a kid has its place until its process has ended: an app may be able to run only once. Asked before a spawn. */

import type { CoreSettings } from '../settings.js'
import { census, type Step } from '../step.js'
import { isForking, isInUnit } from '../units/members.js'
import { needOf } from './pool.js'

/** Whether no successor may run beside the kid that it replaces. */
export function succeedsInPlace({ reloadStep }: Pick<CoreSettings, 'reloadStep'>): boolean {
  return reloadStep === 0
}

/** Whether there may be one more process: because an old one has ended, or because the pool may grow. */
export function hasPlace(step: Step, unserved: number): boolean {
  const { settings, pool, kids, generations } = step.state
  const { kept, staying, pending, idle } = census(step)
  const all = [...kids.values()].filter((kid) => !kid.isCanary)
  // A unit has the place of the whole pool.
  if (all.some(isInUnit)) return false
  if (isForking(step.state)) return all.length === 0
  const old = all.filter(({ generation }) => generation !== generations.current)
  const processes = {
    ...kept,
    staying: all.length,
    // Each that leaves makes room for a new one.
    pending: pending + all.length - staying,
    idle,
    hasZero: all.some(({ index }) => index === 0),
  }
  const demand = { unserved, first: Math.max(0, pool.firstKids - old.length) }
  return needOf(settings, processes, demand, pool.rhythm) === 'kid'
}
