/** Warns that `preload` does not fork kids from one process, as it does in gunicorn. See warm-up.ts. */

import type { ParentFeature } from '../../../parent/loop/features.js'
import type { ServerView } from '../../../parent/server/server-view.js'

export function warnAboutPreload({ log, options }: ServerView): ParentFeature {
  return {
    onReady() {
      if (options.preload !== 'off')
        log.warn(
          { event: 'config.preload_changed' },
          'each kid loads the handler itself, even with preload',
        )
    },
  }
}
