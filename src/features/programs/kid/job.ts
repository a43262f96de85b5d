/** A program without clients (`listen: 'off'`) exits when its event loop is empty, as under `node`. */

import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import type { Socket } from 'node:net'
import type { OwnKid } from '../../../kid/life/own-kid.js'

/** A script has run to its end at load if its event loop then waited for less than this. */
const maxScriptIdleMs = 100

const isConnecting = /^GetAddrInfo|^QueryReq|ConnectWrap$/

/**
 * Call it before the program runs, and what it returns when the program's module has run. That says
 * whether a connection has been refused, or is still being made.
 */
export function watchConnects(): () => boolean {
  let unconnected = 0
  const onSocket = (message: unknown) => {
    unconnected++
    ;(message as { socket: Socket }).socket.once('connect', () => unconnected--)
  }
  subscribe('net.client.socket', onSocket)
  return () => {
    unsubscribe('net.client.socket', onSocket)
    // Node.js 20 publishes only the sockets of `net.connect()`.
    return unconnected > 0 || process.getActiveResourcesInfo().some((it) => isConnecting.test(it))
  }
}

/**
 * Call it when the program's module has run. Returns the function to call when the kid is up.
 * From then on a program that has nothing left to do exits, and the parent replaces it. The kid of
 * a script that is finished once it has loaded stays: its successor would run the script again.
 * `connects`: a consumer whose broker refuses the connection ends at once too, and must try again.
 */
export function exitWhenIdle(kid: OwnKid, connects: boolean, isNeeded: () => boolean): () => void {
  const { commands } = kid.loop
  const { signal } = kid.parts
  const idleAtLoad = performance.nodeTiming.idleTime
  const onEmptyLoop = () => {
    const isScript = !connects && performance.nodeTiming.idleTime - idleAtLoad < maxScriptIdleMs
    if (!isScript && !isNeeded()) return
    keepAlive()
    if (isNeeded()) return
    kid.handle.log.info('the program has run to its end, and runs again at the next reload')
  }
  const keepAlive = () => {
    process.off('beforeExit', onEmptyLoop)
    commands.ref()
  }
  return () => {
    if (signal.aborted) return
    // The command pipe would keep the event loop alive.
    commands.unref()
    process.on('beforeExit', onEmptyLoop)
    signal.addEventListener('abort', keepAlive)
  }
}
