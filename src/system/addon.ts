/** Loads a native addon: preforkd's own (binding.ts) or the lab's. */

import { PreforkdError, UsageError } from '../common/errors.js'
import { createNativeLoadError, nativeFilePath } from './native-files.js'

/**
 * Loads an addon now. On failure, returns a proxy whose functions throw an error with a remedy. So
 * importing preforkd never fails, and the user sees no stack trace of the module loader.
 */
export function loadAddon<Addon extends object>(name: string, folder?: string): Addon {
  try {
    const module = { exports: {} }
    // Not `require`, which resolves the real path, and the file may have been unlinked.
    process.dlopen(module, nativeFilePath(`${name}.node`, folder))
    return module.exports as Addon
  } catch (cause) {
    const error = explainLoadFailure(cause, folder)
    const throwError = () => {
      throw error
    }
    return new Proxy({} as Addon, { get: () => throwError })
  }
}

function explainLoadFailure(cause: unknown, folder: string | undefined): PreforkdError {
  if (cause instanceof PreforkdError) return cause
  const { code = 'an error' } = cause as NodeJS.ErrnoException
  if (code !== 'ERR_DLOPEN_DISABLED') return createNativeLoadError(code, cause, folder)
  return new UsageError(
    process.permission === undefined
      ? 'preforkd needs its native addon: remove --no-addons'
      : 'preforkd needs its native addon, which the permission model forbids: add --allow-addons',
  )
}
