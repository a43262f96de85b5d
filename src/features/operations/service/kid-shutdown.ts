/**
 * Lets kids stop the whole server, by a protocol line or by their exit code, if that is permitted.
 */

import { exitCodes, KidStopError } from '../../../common/errors.js'
import type { KidNumber } from '../../../core/id-types.js'
import { hasBeenUp } from '../../../core/kids/ending.js'
import type { Options } from '../../../options/registry.js'
import type { ParentFeature } from '../../../parent/loop/features.js'
import type { ServerView } from '../../../parent/server/server-view.js'
import { identityOf } from '../../../system/processes/identity.js'

/**
 * By default, kids may stop the server unless they run with fewer privileges than the parent.
 * `createKidShutdownFeature` overrides that.
 */
function mayKidsStopServer(options: Options): boolean {
  const { kidShutdown } = options
  return kidShutdown === undefined
    ? identityOf(options)?.differsFromParent !== true
    : kidShutdown === 'on'
}

export function createKidShutdownFeature(server: ServerView): ParentFeature {
  /** The `graceful` values that each kid has requested so far. */
  const requests = new Map<KidNumber, boolean[]>()
  return {
    /** Handles a kid's shutdown request. Repeated requests are ignored and not logged. */
    onEvent(event) {
      if (event.type !== 'shutdownAsked') return
      const { kid, graceful } = event
      const previousRequests = requests.get(kid) ?? []
      if (previousRequests.includes(graceful)) return
      requests.set(kid, [...previousRequests, graceful])
      const message = `kid ${kid} asks the server to stop ${graceful ? 'gracefully' : 'at once'}`
      if (!mayKidsStopServer(server.options)) {
        server.log.warn(
          { event: 'kid.shutdown_refused', kid },
          `${message}, which kids may not: see kidShutdown`,
        )
        return
      }
      server.log.info({ event: 'kid.shutdown_requested', kid }, message)
      // Deferred, to avoid re-entering the state machine from the step that reported the request.
      setImmediate(() => void server.stop({ graceful }).catch(() => {}))
    },
    /** Exit code 125 means that any other kid would fail in the same way. */
    onKidExit(kid, { code }) {
      requests.delete(kid)
      // A run is never restarted, and its failure must not end the schedule.
      if (code !== exitCodes.doNotRestart || server.options.schedule !== undefined) return
      // No client can have influenced a kid that was never up, so its exit code can be trusted.
      const record = server.parent?.state.kids.get(kid)
      const wasUp = record === undefined || hasBeenUp(record)
      if (wasUp && !mayKidsStopServer(server.options)) return
      const reason = `kid ${kid} ended with exit code ${code}, which asks for no restart: the server is stopping`
      server.stopWithError(new KidStopError(reason))
      if (record?.stage !== 'leaving' || record.isExitExpected) return
      // A successor is spawned when the pipes close, just before the exit code is known. A graceful
      // stop would let it load the app.
      for (const { number, stage, since } of server.parent?.state.kids.values() ?? []) {
        if (stage === 'pending' && since >= record.since)
          server.parent?.signalKid(number, 'SIGTERM')
      }
    },
  }
}
