/** Builds the command line of a kid. */

import { pathToFileURL } from 'node:url'
import { distFilePath } from '../../../common/package.js'
import { type BuiltinKidTarget, usesBuiltinKid } from '../../../options/serve-target.js'
import { kidFileOffsets } from '../../../system/processes/kid-files.js'
import { splitCommand } from '../../../system/processes/launcher.js'
import { fdPath } from '../../../system/processes/proc.js'
import { descriptorLoaderUrl, fileLoaderUrl } from './app-loader.js'
import type { KidSpec } from './kid-spec.js'
import { expandSocketPlaceholders } from './server-command.js'

/**
 * A kid's executable, its arguments, and the files that it must read before it can report an error.
 * `extraFlags` are additional Node.js flags. `fd` is the kid's descriptor of the kid bundle;
 * undefined if this system needs a path. `stubFd` is its descriptor of an entry stub, if any.
 */
export function buildKidCommand(
  spec: KidSpec,
  extraFlags: readonly string[],
  fd: number | undefined,
  stubFd?: number,
) {
  const { listeners, release } = spec
  const { serves } = spec.release
  if (!usesBuiltinKid(serves)) {
    const { kind, command } = serves
    const [program, args] = splitCommand(
      kind === 'server' ? expandSocketPlaceholders(command, listeners) : command,
    )
    return { program, args, filesToRead: [] }
  }
  const { args: words, preloadedModules } = release.nodeArguments
  const path = distFilePath(serves.kind === 'app' ? 'kid/app.js' : 'kid/main.js')
  // The first file that the kid reads: the addon, or else the bundle, which has the same owner.
  const readFirst = fd === undefined ? path : fdPath(fd + kidFileOffsets.addon)
  const handler = 'path' in serves ? [serves.path] : []
  return {
    program: process.execPath,
    args: [...words, ...extraFlags, ...entryArguments(serves, path, stubFd ?? fd)],
    filesToRead: [readFirst, ...preloadedModules, ...handler],
  }
}

/**
 * The entry arguments for Node.js: the kid bundle or, for an `app`, the bundle as a preload before
 * the app's script.
 */
function entryArguments(
  serves: BuiltinKidTarget,
  path: string,
  fd: number | undefined,
): readonly string[] {
  if (serves.kind === 'app') return [...preloadFlags(fd), serves.path, ...serves.args]
  // Without this flag, Node.js would resolve the path of a file that may be unlinked. The kid hides
  // the flag from its child processes.
  return fd === undefined ? [path] : ['--preserve-symlinks-main', fdPath(fd), path]
}

/** The Node.js flags that turn an app's process into a kid. `fd` is as in `buildKidCommand`. */
export function preloadFlags(fd: number | undefined): readonly string[] {
  const loader =
    fd === undefined
      ? fileLoaderUrl(pathToFileURL(distFilePath('kid/app.js')).href)
      : descriptorLoaderUrl(fdPath(fd))
  return ['--import', loader]
}
