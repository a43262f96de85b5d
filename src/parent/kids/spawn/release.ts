/** A release: the paths, options and environment that all kids of one generation start from. */

import { dirname, resolve } from 'node:path'
import {
  resolveDirectorySymlinks,
  symlinkedWorkingDirectory,
  tryStat,
  workingDirectory,
} from '../../../common/directory.js'
import { reservedEnvPattern } from '../../../options/definitions/processes.js'
import type { Options } from '../../../options/registry.js'
import type { Command, ServeTarget } from '../../../options/serve-target.js'
import type { FileTrust } from '../../../system/processes/file-trust.js'
import { quoteArg } from '../../../system/processes/resolve-app.js'
import { readEnvFiles } from './env-files.js'
import {
  buildNodeArguments,
  collectNodeFlags,
  type NodeArguments,
  pinNodeOptions,
} from './node-arguments.js'
import { type PinnedPathResolver, PinnedPaths } from './pinned-paths.js'

export interface Release {
  /** The original options, whose paths still go through the symlinks. */
  readonly options: Options
  /** The code directory with symlinks resolved. It identifies the release. */
  readonly directory: string
  /** The same directory as the user named it, which may be a symlink. */
  readonly symlinkPath: string
  readonly pinnedPaths: PinnedPaths
  /** What serves the connections, with the entry file resolved. */
  readonly serves: ServeTarget
  /** The directory in which kids are spawned, before `chdir`. Undefined for the parent's own. */
  readonly cwd: string | undefined
  /** The `chdir` option, resolved. */
  readonly chdir: string | undefined
  readonly nodeArguments: NodeArguments
  /** The parent's environment when the generation began. */
  readonly env: Readonly<NodeJS.ProcessEnv>
  /** The variables that `envFile` and `envFileIfExists` had then. */
  readonly envFileVariables: Readonly<Record<string, string>>
}

/**
 * Creates a release by resolving the symlinks in these options now.
 * @throws UsageError if an env file is unreadable
 */
export function pinRelease(
  options: Options,
  { env, envFileVariables }: Pick<Release, 'env' | 'envFileVariables'> = readEnvironment(options),
): Release {
  const pinnedPaths = new PinnedPaths()
  const { pinPath } = pinnedPaths
  const linked = symlinkedWorkingDirectory()
  const cwd = linked && pinPath(linked)
  const chdir = options.chdir && pinPath(options.chdir)
  const kidsCwd = kidWorkingDirectory({ cwd, chdir })
  const nodeOptions =
    options.env.NODE_OPTIONS ?? env.NODE_OPTIONS ?? envFileVariables.NODE_OPTIONS ?? ''
  pinNodeOptions(nodeOptions, kidsCwd, pinPath)

  // With these flags, an app expects to be loaded through its symlinks.
  const preservesLinks = [nodeOptions, ...collectNodeFlags(options).map(({ name }) => name)].some(
    (text) => text.includes('--preserve-symlinks'),
  )
  const pinEntry: PinnedPathResolver = preservesLinks ? (path) => path : pinPath
  const entries: string[] = []
  const serves = pinServeTarget(options.serves, kidsCwd, (path) => {
    entries.push(path)
    return pinEntry(path)
  })

  // Search from the end, because a command's script comes after its interpreter.
  const entryDirectories = entries.reverse().map(directoryOfEntry)
  const namedCwd = options.chdir ?? workingDirectory() ?? '/'
  const symlinkPath =
    [...entryDirectories, namedCwd].find((each) => resolveDirectorySymlinks(each) !== each) ??
    entryDirectories[0] ??
    namedCwd
  return {
    options,
    directory: pinEntry(symlinkPath),
    symlinkPath,
    pinnedPaths,
    serves,
    cwd,
    chdir,
    nodeArguments: buildNodeArguments(options, kidsCwd, pinPath),
    env,
    envFileVariables,
  }
}

/**
 * Reads the variables of a new release.
 * @throws UsageError like `readEnvFiles`
 */
export function readEnvironment(
  options: Options,
  trust?: FileTrust,
): Pick<Release, 'env' | 'envFileVariables'> {
  const { envFile = [], envFileIfExists = [] } = options
  const files = [
    ...envFile.map((name) => ({ name, isRequired: true })),
    ...envFileIfExists.map((name) => ({ name, isRequired: false })),
  ]
  const { variables } = readEnvFiles(files, '/', 'envFile', trust)
  const forKids = Object.entries(variables).filter(([name]) => !reservedEnvPattern.test(name))
  return { env: { ...process.env }, envFileVariables: Object.fromEntries(forKids) }
}

/** The working directory of the kids. */
export function kidWorkingDirectory({ cwd, chdir }: Pick<Release, 'cwd' | 'chdir'>): string {
  return chdir ?? cwd ?? resolveDirectorySymlinks(workingDirectory() ?? '/')
}

/** Returns a copy of `serves` with each entry file mapped through `pin`. */
function pinServeTarget(serves: ServeTarget, cwd: string, pin: PinnedPathResolver): ServeTarget {
  if ('path' in serves) return { ...serves, path: pin(serves.path) }
  return { ...serves, command: pinCommand(serves.command, cwd, pin) }
}

/**
 * The project directory of an entry file. A bin such as `next` belongs to the project that
 * installed it.
 */
function directoryOfEntry(path: string): string {
  const nodeModulesIndex = path.indexOf('/node_modules/')
  if (nodeModulesIndex >= 0) return path.slice(0, nodeModulesIndex) || '/'
  return tryStat(path)?.isDirectory() ? path : dirname(path)
}

/* Pins the paths of executables and scripts in a `program`, `kid` or `server` command. */

/** A word of a shell command, with its quotes. */
const shellWordPattern = /(?:'[^']*'|"(?:\\.|[^"\\])*"|\\.|[^\s'"\\])+/gs
/** A word that the shell does not expand. One of the capture groups holds its text. */
const literalWordPattern = /^(?:([\w./@+-]+)|'([^']*)'|"([^"$`\\]*)")$/
/** System symlinks, which a deploy never switches. */
const systemPathPattern = /^\/(s?bin|proc|dev)\//
const scriptNamePattern = /\.([cm]?[jt]s|py|rb|pl|php|lua|sh|jar)$/

/**
 * Pins the words that name an executable or a script. Other paths may be data, and are left alone.
 */
function pinCommand(command: Command, cwd: string, pin: PinnedPathResolver): Command {
  const changesDirectory = typeof command === 'string' && /\bcd\s/.test(command)
  const pinWord = (word: string): string => {
    if (!(changesDirectory ? word.startsWith('/') : word.includes('/'))) return word
    const path = resolve(cwd, word)
    const pinnedPath = isExecutableOrScript(path) ? pin(path) : path
    return pinnedPath === path ? word : pinnedPath
  }
  if (typeof command !== 'string') return command.map(pinWord)
  return command.replace(shellWordPattern, (word) => {
    const text = literalWordPattern.exec(word)?.slice(1).join('') ?? ''
    const pinnedText = pinWord(text)
    return pinnedText === text ? word : quoteArg(pinnedText)
  })
}

function isExecutableOrScript(path: string): boolean {
  const stats = systemPathPattern.test(path) ? undefined : tryStat(path)
  return stats?.isFile() === true && ((stats.mode & 0o111) !== 0 || scriptNamePattern.test(path))
}
