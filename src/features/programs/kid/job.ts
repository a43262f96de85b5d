/** A program without clients (`listen: 'off'`) exits when its event loop is empty, as under `node`. */

import type { OwnKid } from '../../../kid/life/own-kid.js'

/** A script has run to its end at load if its event loop then waited for less than this. */
const maxScriptIdleMs = 100

const isConnecting = /^GetAddrInfo|^QueryReq|ConnectWrap$/

/**
 * Call it when the program's module has run. Returns the function to call when the kid is up.
 * From then on a program that has nothing left to do exits, and the parent replaces it. The kid of
 * a script that is finished once it has loaded stays: its successor would run the script again.
 */
export function exitWhenIdle(kid: OwnKid, isNeeded: () => boolean): () => void {
  const { commands } = kid.loop
  const { signal } = kid.parts
  const idleAtLoad = performance.nodeTiming.idleTime
  // A consumer whose broker refuses the connection ends at once too, and must try again.
  const connects = process.getActiveResourcesInfo().some((kind) => isConnecting.test(kind))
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
