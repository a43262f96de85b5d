/** The program of a kid, with its arguments. Used at each spawn. */

import { pathToFileURL } from 'node:url'
import { isOwn, type OwnServes } from '../../../options/serves.js'
import { builtFile } from '../../../package.js'
import { pathOfDescriptor, places } from '../../../system/processes/kid-files.js'
import { wordsOf } from '../../../system/processes/launcher.js'
import { loaderOfDescriptor, loaderOfFile } from './app-loader.js'
import { nameDescriptors } from './server-command.js'
import type { WantedKid } from './wanted-kid.js'

/**
 * The program of this kid, its arguments, and the files that it reads before it can report anything. `added` are further flags of
 * Node.js. Our own program is the kid's descriptor `fd`; undefined if this system needs a path.
 */
export function programOf(wanted: WantedKid, added: readonly string[], fd: number | undefined) {
  const { listeners, release } = wanted
  const { serves } = wanted.release
  if (!isOwn(serves)) {
    const { kind, command } = serves
    const [program, args] = wordsOf(
      kind === 'server' ? nameDescriptors(command, listeners) : command,
    )
    return { program, args, reads: [] }
  }
  const { words, modules } = release.nodeArguments
  const path = builtFile(serves.kind === 'app' ? 'kid/app.js' : 'kid/main.js')
  // What it reads before it can say anything: its addon, or else its program, which has the same owner as the addon.
  const readFirst = fd === undefined ? path : pathOfDescriptor(fd + places.addon)
  const handler = 'path' in serves ? [serves.path] : []
  return {
    program: process.execPath,
    args: [...words, ...added, ...ourArguments(serves, path, fd)],
    reads: [readFirst, ...modules, ...handler],
  }
}

/** What Node.js is to run: our program, or before a program that listens by itself what makes its process our kid. */
function ourArguments(serves: OwnServes, path: string, fd: number | undefined): readonly string[] {
  if (serves.kind === 'app') return [...preloadFlags(fd), serves.path, ...serves.args]
  // Node.js would look for the name of a file that may have none. The kid takes the flag away from its own processes.
  return fd === undefined ? [path] : ['--preserve-symlinks-main', pathOfDescriptor(fd), path]
}

/** The flags of Node.js that make the process of an app our kid. `fd` is as in `programOf`. */
export function preloadFlags(fd: number | undefined): readonly string[] {
  const loader =
    fd === undefined
      ? loaderOfFile(pathToFileURL(builtFile('kid/app.js')).href)
      : loaderOfDescriptor(pathOfDescriptor(fd))
  return ['--import', loader]
}
