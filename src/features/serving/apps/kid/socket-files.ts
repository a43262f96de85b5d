/** Keeps an app from unlinking a socket file that the parent has opened for all kids. */

import fs, { type PathLike } from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { resolve } from 'node:path'
import type { KidListener } from '../../../../kid/runtime/handler/handler.js'

/*
 * Apps remove a stale socket file before they listen or fork, and their own when they exit. The
 * clients of all kids would then get ENOENT. So the removal becomes a no-op. Nothing is patched
 * unless the kid has inherited a Unix socket.
 */
export function protectSocketFiles(listeners: readonly KidListener[]): void {
  const paths = listeners.flatMap(({ address }) => /^unix:(\/.*)/s.exec(address)?.[1] ?? [])
  if (paths.length === 0) return
  const skip = (owner: object, names: readonly string[], instead: (last: unknown) => unknown) => {
    for (const name of names) {
      const remove = Reflect.get(owner, name)
      Reflect.set(owner, name, function (this: unknown, path: PathLike, ...rest: unknown[]) {
        const isOurs = typeof path === 'string' && paths.includes(resolve(path))
        return isOurs ? instead(rest.at(-1)) : remove.call(this, path, ...rest)
      })
    }
  }
  skip(fs, ['unlinkSync', 'rmSync'], () => {})
  skip(fs, ['unlink', 'rm'], (callback) => process.nextTick(callback as () => void, null))
  skip(fs.promises, ['unlink', 'rm'], async () => {})
  syncBuiltinESMExports()
}
