/** Which kid is the primary of the cluster that a program sees. Asked before a spawn. */

import type { State } from '../state.js'
import { isPoolMember } from './indexes.js'
import type { Kid } from './kid-record.js'

/*
 * To a program that listens, all kids together are a cluster of node:cluster, and its first kid is
 * the primary. Most programs serve there as in the others. One that forks becomes a unit with
 * workers of its own: see units.ts.
 */

/** Whether the next kid of the pool will be the primary. */
export function needsPrimary({ kids, settings }: State): boolean {
  return (
    settings.startsAlone && ![...kids.values()].some((kid) => kid.isPrimary && isPoolMember(kid))
  )
}

/**
 * The kid that is the primary of the pool now: the newest that is up and has not forked. In a
 * reload that is the old one until the new one is up. undefined if there is none. A canary has a
 * primary of its own, which `ofCanary` asks for.
 */
export function primaryOf({ kids }: State, ofCanary = false): Kid | undefined {
  const isUp = ({ stage, slots }: Kid) => stage === 'up' || (stage === 'leaving' && slots > 0)
  const primaries = [...kids.values()].filter((kid) => kid.isPrimary && isUp(kid))
  return primaries.filter((kid) => kid.isCanary === ofCanary && kid.unit === undefined).at(-1)
}
