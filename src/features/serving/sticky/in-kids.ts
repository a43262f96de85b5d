/** The kid's side of sticky sessions. Nothing is mapped or opened before the first session. */

import type { KidFeature } from '../../../kid/lifecycle/feature.js'
import type { KidProcess } from '../../../kid/lifecycle/kid-process.js'
import { setCloseOnExec } from '../../../system/descriptors.js'
import { setRouter } from '../http/request-router.js'
import { serverHooks } from '../http/server/server-hooks.js'
import { isHttp2Server } from '../http/server/server-kinds.js'
import { SessionRouter } from './kid/router.js'
import { SessionRegistry } from './kid/sessions.js'

export function attach(kid: KidProcess): KidFeature {
  const { sessionsFd } = kid.startupInfo.settings
  if (sessionsFd !== undefined) setCloseOnExec(sessionsFd)
  const sessions = new SessionRegistry(kid)
  const router = new SessionRouter(kid, sessions)
  serverHooks.push((server, isHttp) => {
    if (isHttp) setRouter(server, router)
    if (isHttp2Server(server)) void router.loadHttp2Relay()
  })
  return {
    onHandlerLoaded: () => sessions.onLoaded(),
    flushBeforeExit: async () => sessions.tunnels?.close(),
  }
}
