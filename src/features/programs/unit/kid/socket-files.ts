/** Keeps a primary from removing a socket file at which the previous generation still serves. */

import fs, { type PathLike } from 'node:fs'
import { resolve } from 'node:path'
import type { KidListener } from '../../../../kid/runtime/handler/handler.js'

/*
 * Primaries remove a stale socket file before they fork. The parent links it back at the fork, but
 * clients that come until then would get ENOENT. So the removal succeeds without doing anything.
 * Nothing is patched unless the kid has inherited a Unix socket.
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
}
