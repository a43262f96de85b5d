/** Hooks: event callbacks from the configuration, which a reload may replace. */

import { attachToServers } from '../../parent/server/preforker.js'
import { attachHooks } from './hooks.js'

attachToServers((server) => {
  const attach = () => attachHooks(server, server.options.hooks, server.log)
  let detach = attach()
  return {
    reloaded(hasSucceeded) {
      if (!hasSucceeded) return
      detach()
      detach = attach()
    },
  }
})
