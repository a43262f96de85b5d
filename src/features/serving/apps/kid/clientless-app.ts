/**
 * An app without clients (`listen: 'off'`) exits when its event loop is empty, as under `node`.
 */

import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import type { Socket } from 'node:net'
import type { KidProcess } from '../../../../kid/lifecycle/kid-process.js'

/**
 * An app counts as a one-off script if its event loop idles for less than this after loading.
 */
const maxScriptIdleMs = 100

const connectResourcePattern = /^GetAddrInfo|^QueryReq|ConnectWrap$/

/**
 * Call this before the app runs, and the returned function after its module has been evaluated.
 * That function returns whether an outbound connection was refused or is still pending.
 */
export function watchOutboundConnects(): () => boolean {
  let unconnectedCount = 0
  const onSocket = (message: unknown) => {
    unconnectedCount++
    ;(message as { socket: Socket }).socket.once('connect', () => unconnectedCount--)
  }
  subscribe('net.client.socket', onSocket)
  return () => {
    unsubscribe('net.client.socket', onSocket)
    // Node.js 20 publishes only the sockets of `net.connect()`.
    return (
      unconnectedCount > 0 ||
      process.getActiveResourcesInfo().some((it) => connectResourcePattern.test(it))
    )
  }
}

/**
 * Call this after the app's module has been evaluated, and the returned function when the kid
 * is up. From then on an app with an empty event loop exits, and the parent replaces it. A
 * one-off script keeps its kid alive instead, because a replacement would run it again. That is
 * not needed if `autoRestart` is off.
 *
 * `isConnectPending` marks a consumer whose broker refused the connection: it also finishes at
 * once, but must be restarted.
 */
export function exitWhenIdle(
  kid: KidProcess,
  isConnectPending: boolean,
  isNeeded: () => boolean,
): () => void {
  const { commandWatcher } = kid.loop
  const { signal } = kid.handleDependencies
  const isReplaced = kid.startupInfo.settings.autoRestart !== 'off'
  const idleAtLoad = performance.nodeTiming.idleTime
  const onEmptyLoop = () => {
    const isScript =
      isReplaced &&
      !isConnectPending &&
      performance.nodeTiming.idleTime - idleAtLoad < maxScriptIdleMs
    if (!isScript && !isNeeded()) return
    keepAlive()
    if (isNeeded()) return
    kid.handle.log.info(
      { event: 'preforkd.app.finished' },
      'the program has run to its end, and runs again at the next reload: the app has nothing left to do, so its kid stays idle',
    )
  }
  const keepAlive = () => {
    process.off('beforeExit', onEmptyLoop)
    commandWatcher.ref()
  }
  return () => {
    if (signal.aborted) return
    // The command pipe would keep the event loop alive.
    commandWatcher.unref()
    process.on('beforeExit', onEmptyLoop)
    signal.addEventListener('abort', keepAlive)
  }
}
