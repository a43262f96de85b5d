/** Sticky sessions: kids relay each request to the kid that created its session. */

import { replacesInPlace, switchesAtOnce } from '../../../core/rollout/strategies.js'
import type { ParentFeature } from '../../../parent/loop/features.js'
import { SharedFiles } from './parent/shared-files.js'

/** The parent only provides the files that kids share. It never sees a request or a session id. */
export function stickySessions(): ParentFeature {
  const files = new SharedFiles()
  return {
    createKidResource({ options, identifiers }) {
      const { serves, sticky } = options
      const mayServeHttp =
        serves.kind === 'app' || (serves.kind === 'handler' && serves.protocol === 'http')
      // An app that forks distributes its clients itself.
      if (sticky === 'off' || !mayServeHttp || identifiers.workerOf !== undefined) return undefined
      // These reloads promise that two releases never serve together.
      const isIsolated = replacesInPlace(options) || switchesAtOnce(options)
      return files.createKidResource(identifiers.number, isIsolated ? identifiers.generation : 0)
    },
    close: () => files.close(),
  }
}
