/** The module that Node.js preloads to turn the process of an app into a kid. */

import { exitCodes } from '../../../common/errors.js'
import {
  commonJsEntryMark,
  primaryPidEnvName,
  startFailurePrefix,
} from '../../../protocol/kid-settings.js'
import { bundleParameters, codeCacheMarker } from '../../../system/processes/code-cache.js'
import { type PreloadSettings, preloadApp } from './app-preload.js'

/*
 * It is a `data:` URL for `--import`, because nothing else runs before an app without a file on
 * disk. `--require` resolves symlinks, so it cannot open /proc/self/fd/N of a memory file, and each
 * new thread would need the file again. Running the kid as the main script would change
 * `process.argv` for the user's own preloads, and `--eval` would break `util.parseArgs()`.
 *
 * But `--import` makes Node.js load the entry with the ESM loader, which ignores require hooks
 * (ts-node, Babel) and leaves `module.parent` undefined. So `preloadApp` undoes that.
 */

/** The loader for a kid that inherits its bundle as a descriptor, at this /proc/self/fd path. */
export function descriptorLoaderUrl(bundlePath: string): string {
  const message = `${startFailurePrefix}a kid must read its own code, which the permission model forbids: add --allow-fs-read=/proc/self/fd\n`
  return buildLoaderUrl({
    path: bundlePath,
    parameters: bundleParameters,
    codeCacheMarker,
    denied: { message, exitCode: exitCodes.kidsCannotStart },
  })
}

/** The loader for systems on which the kid bundle must be loaded by path. */
export function fileLoaderUrl(url: string): string {
  return buildLoaderUrl(url)
}

function buildLoaderUrl(bundle: PreloadSettings['bundle']): string {
  const settings: PreloadSettings = { bundle, primaryPidEnvName, commonJsEntryMark }
  const lines = [
    `const settings = ${JSON.stringify(settings)}`,
    `const preload = ${String(preloadApp).replace(/^ +/gm, '')}`,
    'await preload(settings, (url) => import(url))',
    // Otherwise the whole URL would be a line of the app's stack traces.
    '//# sourceURL=preforkd/dist/app-loader',
  ]
  return `data:text/javascript,${encodeURIComponent(lines.join('\n'))}`
}
