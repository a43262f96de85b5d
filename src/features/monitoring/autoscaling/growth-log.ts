/** Logs that the pool has grown, at most once per second, or why it does not. */

import { pluralize } from '../../../common/format.js'
import type { PoolLoad } from '../../../core/pool/load.js'
import type { ParentFeature } from '../../../parent/loop/features.js'
import type { ServerView } from '../../../parent/server/server-view.js'

export function logPoolGrowth(server: ServerView): ParentFeature {
  let logged: object | undefined
  return {
    onEvent(event) {
      if (event.type !== 'waitingRequests') return
      server.log.warn(
        { event: 'pool.held_back', kids: event.kids },
        `the pool stays at ${pluralize(event.kids, 'kid')} although many requests are open, because they mostly wait; if they wait for a limit that each kid has for itself, such as its database pool, raise minSpare to the number of kids that you need, or set slots to that limit`,
      )
    },
    onTick() {
      const growth = server.parent?.state.pool.lastGrowth
      if (growth === undefined || growth === logged) return
      logged = growth
      server.log.info(
        { event: 'pool.grown', kids: growth.size },
        `the pool has grown to ${pluralize(growth.size, 'kid')}: ${describeGrowthCause(growth.load)}`,
      )
    },
  }
}

/** `load` is undefined if it has played no part in the decision. */
export function describeGrowthCause(load: PoolLoad | undefined): string {
  const { computing = 0, blocking = 0, stuck = 0, shortOfDescriptors = 0 } = load ?? {}
  const causes = [
    computing >= 0.5 && `${computing.toFixed(1)} computing`,
    blocking >= 0.5 && `${blocking.toFixed(1)} blocked in synchronous calls`,
    stuck > 0 && `${stuck} stuck in a long event loop iteration`,
    shortOfDescriptors > 0 && `${shortOfDescriptors} short of file descriptors`,
  ].filter((cause) => cause !== false)
  return `too few kids were idle${causes.length === 0 ? '' : `, with ${causes.join(', ')}`}`
}
