/** Locates the addons and the launcher, preferring a local build to the prebuilt binaries. */

import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { SystemError } from '../common/errors.js'
import { packageFolder } from '../common/package.js'
import { assertNotWindows } from '../common/platform.js'

const platformAndArch = `${process.platform}-${process.arch}`

/**
 * A kid's script is loaded from a descriptor, and its native files have the next descriptors, in
 * the order below. See kid-files.ts.
 */
const [, fdText] = /^file:\/\/\/proc\/self\/fd\/(\d+)$/.exec(import.meta.url) ?? []
/** The descriptor from which this bundle was loaded; undefined if it was loaded by path. */
export const bundleFd = fdText === undefined ? undefined : Number(fdText)
const filesAfterBundle = ['preforkd.node', 'launch']

/**
 * The warning for systems other than Linux. It is logged at startup, because there is no install
 * script to print it.
 */
export function untestedPlatformWarning(system: string = process.platform): string | undefined {
  return system === 'linux' ? undefined : `preforkd has not been tested on ${system}`
}

/**
 * The path of a native binary.
 * @throws SystemError, UsageError with a remedy
 */
export function nativeFilePath(name: string, folder?: string): string {
  assertNotWindows()
  if (bundleFd !== undefined) {
    return `/proc/self/fd/${bundleFd + 1 + filesAfterBundle.indexOf(name)}`
  }
  const home = folder ?? packageFolder()
  const builtPath = join(home, 'src/native/build/Release', name)
  if (existsSync(builtPath)) return builtPath
  const prebuiltPath = join(home, 'prebuilds', platformAndArch, name)
  if (existsSync(prebuiltPath)) return prebuiltPath
  throw createNativeLoadError('no build found', undefined, home)
}

/** dlopen's errors for a file system that is mounted with noexec. */
const noExecPattern = /failed to map segment|Operation not permitted/

/**
 * Creates the error for native code that is missing or does not load. Its rebuild command works
 * with every package manager.
 */
export function createNativeLoadError(
  code: string,
  cause: unknown,
  folder = packageFolder(),
): SystemError {
  const sources = join(folder, 'src/native')
  const remedy = noExecPattern.test(String((cause as Error | undefined)?.message))
    ? 'its file system is mounted with noexec: install preforkd elsewhere'
    : existsSync(sources)
      ? `build it with \`npx --yes node-gyp rebuild -C ${sources}\`, which needs a C compiler, make and python3`
      : 'preforkd cannot find its files: if it was bundled, mark it as external, as in `esbuild --external:preforkd`'
  const error = new SystemError(`loading native code for ${platformAndArch}`, code, remedy)
  error.cause = cause
  return error
}
