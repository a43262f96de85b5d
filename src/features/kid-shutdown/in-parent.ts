/** Kids that stop the whole server, by a line or by their exit code, if they may. */

import type { KidNumber } from '../../core/numbers.js'
import { exitCodes, KidStopError } from '../../errors.js'
import type { Options } from '../../options/registry.js'
import { attachToServers } from '../../parent/server/preforker.js'
import { identityOf } from '../../system/processes/identity.js'

/**
 * Whether kids may stop the server. If they have fewer rights than the parent, they may not, unless `kidShutdown` allows
 * it.
 */
function kidsMayStop(options: Options): boolean {
  const { kidShutdown } = options
  return kidShutdown === undefined ? identityOf(options)?.changes !== true : kidShutdown === 'on'
}

attachToServers((server) => {
  /** What each kid has asked for so far. */
  const asked = new Map<KidNumber, boolean[]>()
  return {
    /** A kid asks by a line. If it repeats that, only the first time counts and is logged. */
    hear(news) {
      if (news.type !== 'shutdownAsked') return
      const { kid, graceful } = news
      const before = asked.get(kid) ?? []
      if (before.includes(graceful)) return
      asked.set(kid, [...before, graceful])
      const asks = `kid ${kid} asks the server to stop ${graceful ? 'gracefully' : 'at once'}`
      if (!kidsMayStop(server.options)) {
        server.log.warn({ kid }, `${asks}, which kids may not: see kidShutdown`)
        return
      }
      server.log.info({ kid }, asks)
      // Later, not within the step that asks for it.
      setImmediate(() => void server.stop({ graceful }).catch(() => {}))
    },
    /** The exit code of a kid may say that another kid would fail in the same way. */
    ended(kid, { code }) {
      asked.delete(kid)
      if (code !== exitCodes.doNotRestart) return
      // Until a kid is up, no client can have influenced it. So its exit code is the handler's own.
      const wasUp = server.parent?.state.kids.get(kid)?.slots !== 0
      if (wasUp && !kidsMayStop(server.options)) return
      const why = `kid ${kid} ended with exit code ${code}, which asks for no restart: the server is stopping`
      server.life.fail(new KidStopError(why))
    },
  }
})
