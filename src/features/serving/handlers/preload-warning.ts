/** Warns that the option `preload` no longer forks kids from one process. See warm-up.ts. */

import type { ParentFeature } from '../../../parent/loop/features.js'
import type { ServerView } from '../../../parent/server/server-view.js'

const preloadNoLongerForksWarning =
  'kids are not copies of one process any more: each kid loads the handler itself, even with preload'

export function warnAboutPreload({ log, options }: ServerView): ParentFeature {
  return {
    onReady() {
      if (options.preload !== 'off')
        log.warn({ event: 'config.preload_changed' }, preloadNoLongerForksWarning)
    },
  }
}
