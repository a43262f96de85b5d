/** Tracks whether apps without clients have loaded or finished. See kid/clientless-app.ts. */

import type { KidNumber } from '../../../../core/id-types.js'
import { hasClients } from '../../../../options/listen-address.js'
import type { ParentFeature } from '../../../../parent/loop/features.js'
import type { StatusSource } from '../../../../parent/reporting/feature-stats.js'
import type { ServerView } from '../../../../parent/server/server-view.js'

interface AppProgress {
  readonly generation: number
  hasLoaded: boolean
  hasFinished: boolean
}

/** Sets `isExpectedToLoad` for the kids of a reload, and adds `finished` to a kid's status. */
export function trackAppProgress(server: ServerView): ParentFeature & StatusSource {
  const progressByKid = new Map<KidNumber, AppProgress>()
  /** The kid that came up last. It has usually exited when its successor is spawned. */
  let predecessor: AppProgress | undefined
  return {
    createKidResource({ options, identifiers: { number, generation, workerOf } }) {
      const isUnscheduledApp = options.serves.kind === 'app' && options.schedule === undefined
      if (!isUnscheduledApp || hasClients(options) || workerOf !== undefined) return undefined
      const progress: AppProgress = { generation, hasLoaded: false, hasFinished: false }
      progressByKid.set(number, progress)
      // A drain may end a top-level loop, and thereby the module.
      const record = (step: 'hasLoaded' | 'hasFinished') => (): void => {
        progress[step] ||= server.parent?.state.kids.get(number)?.isExitExpected === false
      }
      // A restart has nothing to roll back, and its predecessor may be a loop that has ended.
      const isExpectedToLoad =
        predecessor?.hasLoaded === true && predecessor.generation < generation
      return {
        notificationHandlers: {
          appLoaded: record('hasLoaded'),
          appFinished: record('hasFinished'),
        },
        settings: () => ({ isExpectedToLoad }),
      }
    },
    onEvent(event) {
      if (event.type === 'up') predecessor = progressByKid.get(event.kid) ?? predecessor
    },
    onKidExit: (kid) => void progressByKid.delete(kid),
    kidStats: ({ number }) => (progressByKid.get(number)?.hasFinished ? { finished: true } : {}),
  }
}
