/**
 * Marks the kids that start while no other kid serves. The parent keeps the port open meanwhile, so
 * such a kid must undo what that changes: it refuses its app's calls to that port, and skips the
 * requests whose clients have given up.
 */

import { mustKeepFirstIndex } from '../../../core/pool/pool.js'
import { canServe } from '../../../core/units/members.js'
import type { ParentFeature } from '../../../parent/loop/features.js'
import type { ServerView } from '../../../parent/server/server-view.js'

/** Sets `startsInOutage`. An on-demand pool without kids has no outage. */
export function markKidsInOutage(server: ServerView): ParentFeature {
  let isOldParentServing = false
  const isOutage = (): boolean => {
    const state = server.parent?.state
    if (state === undefined || !mustKeepFirstIndex(state.settings)) return false
    if (isOldParentServing && !state.pool.hasEverBeenUp) return false
    return ![...state.kids.values()].some((kid) => kid.stage === 'up' && canServe(kid))
  }
  return {
    async open(handover) {
      isOldParentServing = handover?.oldKids?.areServing === true
    },
    createKidResource: () => ({ settings: () => ({ startsInOutage: isOutage() }) }),
  }
}
