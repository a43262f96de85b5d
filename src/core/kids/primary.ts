/** Decides which kid an app sees as the node:cluster primary. */

import type { State } from '../state.js'
import type { KidView, StateView } from '../state-view.js'
import { hasBeenUp } from './ending.js'
import { isPoolMember } from './pool-indexes.js'

/*
 * To an app, the kids look like a node:cluster whose primary is the first kid. Most apps
 * serve clients in that kid as in any other. An app that forks becomes a unit with its own
 * workers: see units.ts.
 */

/** Whether the next kid of the pool will be the primary. */
export function needsPrimaryKid({ kids, settings }: State): boolean {
  return (
    settings.startsFirstKidAlone &&
    ![...kids.values()].some((kid) => kid.isPrimary && isPoolMember(kid))
  )
}

/**
 * The pool's current primary, if any: the newest one that is up and has not forked. During a
 * reload, that is the old one until the new one is up. With `ofCanary`, returns the canary's
 * primary instead.
 */
export function findPrimaryKid({ kids }: StateView, ofCanary = false): KidView | undefined {
  const isUp = (kid: KidView) => kid.stage === 'up' || (kid.stage === 'leaving' && hasBeenUp(kid))
  const primaries = [...kids.values()].filter((kid) => kid.isPrimary && isUp(kid))
  return primaries.filter((kid) => kid.isCanary === ofCanary && kid.unit === undefined).at(-1)
}
