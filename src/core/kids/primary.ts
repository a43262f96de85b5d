/** Which kid is the primary of the cluster that a program sees. Asked before a spawn. */

import type { State } from '../scoreboard.js'
import { stays } from './indexes.js'
import type { Kid } from './kid-record.js'

/*
 * To a program that listens, all kids together are a cluster of node:cluster, and its first kid is the primary. Most programs serve
 * there as in the others. One that forks wants to look after those that it has forked: then the first kid stands apart, and the
 * pool has as many others as before.
 */

/** What the next kid will be. If the primary of this generation stands apart, its successor does so from its spawn on. */
export function roleOfNext({
  kids,
  generations,
  settings,
}: State): Pick<Kid, 'isPrimary' | 'isApart'> {
  const hasOne = [...kids.values()].some((kid) => kid.isPrimary && stays(kid))
  const isPrimary = settings.startsAlone && !hasOne
  return { isPrimary, isApart: isPrimary && generations.forking === generations.current }
}

/**
 * The kid that is the primary now: the newest that is up. In a reload that is the old one until the new one is up. undefined if
 * there is none. A canary has a primary of its own, which `ofCanary` asks for.
 */
export function primaryOf({ kids }: State, ofCanary = false): Kid | undefined {
  const isUp = ({ stage, slots }: Kid) => stage === 'up' || (stage === 'leaving' && slots > 0)
  const primaries = [...kids.values()].filter((kid) => kid.isPrimary && isUp(kid))
  return primaries.filter((kid) => kid.isCanary === ofCanary).at(-1)
}
