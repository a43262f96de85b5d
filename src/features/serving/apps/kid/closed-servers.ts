/**
 * Waits for an app that has closed its last server. It may be about to exit, or be migrating its
 * database between a setup page and its real server.
 */

import type { KidProcess } from '../../../../kid/lifecycle/kid-process.js'
import type { ConnectionRouter } from './connection-router.js'

/**
 * The callback of `server.close()` runs after the last connection, and may start the work. But a
 * WebSocket may never close, so connections count only this long. Then the log explains the wait.
 */
const maxQuietWaitMs = 10_000

/**
 * Resolves with true once the app is idle without a server, and with false if it listens again or
 * its kid drains.
 */
export async function waitUntilIdle(kid: KidProcess, router: ConnectionRouter): Promise<boolean> {
  const quietUntil = performance.now() + maxQuietWaitMs
  let hasWarned = false
  while (!(await router.waitForRelisten()) && !kid.drain.hasStarted) {
    if (!canWaitWithoutServer(kid)) return true
    const isLate = performance.now() >= quietUntil
    const hasConnections = kid.connections.openConnections.size + kid.detached.count > 0
    if (hasConnections) kid.connections.parking.closeAllIdle()
    const isBusy = (hasConnections && !isLate) || (await isWorking(kid))
    if (router.hasServers) return false
    if (!isBusy) return true
    if (!isLate || hasWarned) continue
    hasWarned = true
    kid.handle.log.warn(
      { event: 'preforkd.app.not_listening' },
      `the app closed its last server ${maxQuietWaitMs / 1_000} s ago, and serves no clients: its kid is replaced once its pending work has ended; if it cannot go on, call process.exit()`,
    )
  }
  return false
}

/** With the option `listen`, the kid would go on getting clients that other kids could serve. */
function canWaitWithoutServer({ startupInfo: { settings } }: KidProcess): boolean {
  return settings.dynamicListeners !== undefined || settings.maxKids === 1
}

/** If the check fails, the drain logs that. */
async function isWorking({ service }: KidProcess): Promise<boolean> {
  return (await service?.isWorking?.().catch(() => false)) === true
}
