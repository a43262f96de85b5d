/** A release: the paths, options and environment that all kids of one generation start from. */

import { dirname } from 'node:path'
import {
  linkedDirectory,
  resolveDirectories,
  statIfAny,
  workingDirectory,
} from '../../../directory.js'
import type { Options } from '../../../options/registry.js'
import type { Serves } from '../../../options/serves.js'
import { type NodeArguments, nodeArguments, nodeFlags, pinNodeOptions } from './node-arguments.js'
import { pinCommand } from './pinned-command.js'
import { type Pin, PinnedPaths } from './pinned-paths.js'

export interface Release {
  /** As they were given: their paths go through the symlinks. */
  readonly options: Options
  /** The directory of the code, with symlinks resolved. It tells one release from another. */
  readonly directory: string
  /** The same directory by the name that the user gave it. */
  readonly link: string
  readonly paths: PinnedPaths
  /** What serves, with its entry file resolved. */
  readonly serves: Serves
  /** Where kids are spawned, before `chdir`. Undefined: where the parent is. */
  readonly cwd: string | undefined
  /** The option `chdir`, resolved. */
  readonly chdir: string | undefined
  readonly nodeArguments: NodeArguments
  /** The parent's environment when the generation began. */
  readonly env: Readonly<NodeJS.ProcessEnv>
}

/** Resolves the symlinks of these options as they are now. */
export function pinRelease(options: Options, env: NodeJS.ProcessEnv = { ...process.env }): Release {
  const paths = new PinnedPaths()
  const { pin } = paths
  const linked = linkedDirectory()
  const cwd = linked && pin(linked)
  const chdir = options.chdir && pin(options.chdir)
  const kidsCwd = kidsDirectory({ cwd, chdir })
  const nodeOptions = options.env.NODE_OPTIONS ?? env.NODE_OPTIONS ?? ''
  pinNodeOptions(nodeOptions, kidsCwd, pin)

  // With these flags a program relies on being loaded through its symlinks.
  const preservesLinks = [nodeOptions, ...nodeFlags(options).map(({ name }) => name)].some((text) =>
    text.includes('--preserve-symlinks'),
  )
  const pinEntry: Pin = preservesLinks ? (path) => path : pin
  const entries: string[] = []
  const serves = pinServes(options.serves, kidsCwd, (path) => {
    entries.push(path)
    return pinEntry(path)
  })

  // The script of a command comes after its interpreter.
  const entryDirectories = entries.reverse().map(directoryOfEntry)
  const namedCwd = options.chdir ?? workingDirectory() ?? '/'
  const link =
    [...entryDirectories, namedCwd].find((each) => resolveDirectories(each) !== each) ??
    entryDirectories[0] ??
    namedCwd
  return {
    options,
    directory: pinEntry(link),
    link,
    paths,
    serves,
    cwd,
    chdir,
    nodeArguments: nodeArguments(options, kidsCwd, pin),
    env,
  }
}

/** The working directory of the kids. */
export function kidsDirectory({ cwd, chdir }: Pick<Release, 'cwd' | 'chdir'>): string {
  return chdir ?? cwd ?? resolveDirectories(workingDirectory() ?? '/')
}

/** The same thing to serve, with each entry file replaced by what `pin` makes of it. */
function pinServes(serves: Serves, cwd: string, pin: Pin): Serves {
  if ('path' in serves) return { ...serves, path: pin(serves.path) }
  return { ...serves, command: pinCommand(serves.command, cwd, pin) }
}

/** A program from a package, such as `next`, belongs to the project that has installed it. */
function directoryOfEntry(path: string): string {
  const packages = path.indexOf('/node_modules/')
  if (packages >= 0) return path.slice(0, packages) || '/'
  return statIfAny(path)?.isDirectory() ? path : dirname(path)
}
