/** Loads a native addon. binding.ts loads preforkd's own with it, the lab its own. */

import { PreforkdError, UsageError } from '../errors.js'
import { nativeFailure, nativeFile } from './native-files.js'

/**
 * Loads the addon that is called `name` now. If that fails, its functions throw the reason: one sentence that says what to do. So
 * importing preforkd never fails, and the user sees no stack trace of the module loader.
 */
export function loadAddon<Addon extends object>(name: string, folder?: string): Addon {
  try {
    const module = { exports: {} }
    // Not by `require`, which looks for the name of a file that may have none.
    process.dlopen(module, nativeFile(`${name}.node`, folder))
    return module.exports as Addon
  } catch (cause) {
    const error = explainFailure(cause, folder)
    const fail = () => {
      throw error
    }
    return new Proxy({} as Addon, { get: () => fail })
  }
}

function explainFailure(cause: unknown, folder: string | undefined): PreforkdError {
  if (cause instanceof PreforkdError) return cause
  const { code = 'an error' } = cause as NodeJS.ErrnoException
  if (code !== 'ERR_DLOPEN_DISABLED') return nativeFailure(code, cause, folder)
  return new UsageError(
    process.permission === undefined
      ? 'preforkd needs its native addon: remove --no-addons'
      : 'preforkd needs its native addon, which the permission model forbids: add --allow-addons',
  )
}
