/**
 * Builds the Node.js flags of our own kids from the parent's `execArgv` and the `nodeArgs` option.
 */

import { execFileSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { isAbsolute, join, resolve } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { resolveDirectorySymlinks, workingDirectory } from '../../../common/directory.js'
import {
  importFlags,
  type NodeFlag,
  parseExecArgv,
  parseNodeFlags,
  parseNodeOptions,
  pathFlags,
  requireFlags,
  unsupportedFlagReason,
} from '../../../options/node-flags.js'
import type { Options } from '../../../options/registry.js'
import { nodeExecutable } from '../../../system/processes/start-process.js'
import type { PinnedPathResolver } from './pinned-paths.js'

/**
 * The directory against which this process's flags were resolved. If it was deleted, any other will
 * do.
 */
const startupDirectory = workingDirectory() ?? '/'

/**
 * Kids inherit the variables from these files, and their user may not be allowed to read the files.
 */
const envFileFlags = new Set(['--env-file', '--env-file-if-exists'])

export interface NodeArguments {
  /** The command-line arguments before the script. */
  readonly args: readonly string[]
  /** The paths of the modules that these flags preload. */
  readonly preloadedModules: readonly string[]
}

/** The flags for kids with these options, with their paths unresolved. */
export function collectNodeFlags({ nodeArgs }: Options): NodeFlag[] {
  return mergeFlags(process.execArgv, nodeArgs)
}

/** The flags for kids that start in `cwd`, with their paths resolved. */
export function buildNodeArguments(
  { nodeArgs }: Options,
  cwd: string,
  pin: PinnedPathResolver,
): NodeArguments {
  return resolveNodeArguments(
    process.execArgv,
    [...nodeArgs, ...flagsForPermissionAudit(nodeArgs)],
    resolveDirectorySymlinks(startupDirectory),
    cwd,
    pin,
  )
}

/**
 * `--permission-audit` is meant to deny nothing, even with `--permission`. But before Node.js 26 it
 * disables addons, and a kid needs one.
 */
function flagsForPermissionAudit(nodeArgs: readonly string[]): string[] {
  const isAudited = parseNodeFlags(nodeArgs).some(({ name }) => name === '--permission-audit')
  const disablesAddons = isAudited && Number.parseInt(process.versions.node, 10) < 26
  return disablesAddons ? ['--allow-addons', '--disable-warning=PERM0001'] : []
}

function mergeFlags(inheritedFlags: readonly string[], explicit: readonly string[]): NodeFlag[] {
  const usableFlags = parseExecArgv(inheritedFlags).filter(
    (flag) => unsupportedFlagReason(flag) === undefined && !envFileFlags.has(flag.name),
  )
  return [...usableFlags, ...parseNodeFlags(explicit)]
}

/**
 * Merges flags and resolves their paths. `inheritedFlags` are those of a parent that was started in
 * `from`; kids start in `to`.
 */
export function resolveNodeArguments(
  inheritedFlags: readonly string[],
  explicit: readonly string[],
  from: string,
  to: string,
  pin: PinnedPathResolver = (path) => path,
): NodeArguments {
  const flags = mergeFlags(inheritedFlags, explicit)
  const conditions = flags.filter(({ name }) => name === '-C' || name === '--conditions')
  const args = flags.flatMap((flag) => {
    const value = pinFlagValue(
      { ...flag, value: resolveFlagValue(flag, from, to, conditions) },
      from,
      pin,
    )
    if (value === undefined || value === flag.value) return flag.originalArgs
    const [first = ''] = flag.originalArgs
    return flag.originalArgs.length === 2 ? [first, value] : [`${first.split('=', 1)[0]}=${value}`]
  })
  return {
    args,
    preloadedModules: parseNodeFlags(args)
      .flatMap(preloadedFile)
      .filter((file) => existsSync(file)),
  }
}

/** Pins the paths of the preloads in NODE_OPTIONS, for kids that start in `cwd`. */
export function pinNodeOptions(nodeOptions: string, cwd: string, pin: PinnedPathResolver): string {
  let hasChanged = false
  const texts = parseNodeOptions(nodeOptions).map((flag) => {
    const value = pinFlagValue(flag, cwd, pin)
    if (value === undefined || value === flag.value) return flag.text
    hasChanged = true
    return `${flag.name} "${value.replace(/["\\]/g, '\\$&')}"`
  })
  return hasChanged ? texts.join(' ') : nodeOptions
}

/** A flag's value, with the path of a preload or an env file pinned. */
function pinFlagValue(
  { name, value }: NodeFlag,
  cwd: string,
  pin: PinnedPathResolver,
): string | undefined {
  if (value === undefined) return undefined
  if (envFileFlags.has(name) || (requireFlags.has(name) && /^\.{0,2}\//.test(value))) {
    const path = resolve(cwd, value)
    return pin(path) === path ? value : pin(path)
  }
  if (!importFlags.has(name) || !/^(\.{0,2}\/|file:)/.test(value)) return value
  try {
    const url = new URL(value, pathToFileURL(join(cwd, '/')))
    const path = fileURLToPath(url)
    return pin(path) === path ? value : `${pathToFileURL(pin(path))}${url.search}${url.hash}`
  } catch {
    // Not a valid file URL. Node.js will report that.
    return value
  }
}

/**
 * Resolves a flag's relative path or package name, so that it is valid in any working directory.
 */
function resolveFlagValue(
  { name, value }: NodeFlag,
  from: string,
  to: string,
  conditions: readonly NodeFlag[],
): string | undefined {
  if (value === undefined) return undefined
  if (pathFlags.has(name)) return resolve(from, value)
  const isImported = importFlags.has(name)
  if (!isImported && !requireFlags.has(name)) return value
  if (/^\.\.?(\/|$)/.test(value)) {
    return isImported ? new URL(value, pathToFileURL(join(from, '/'))).href : resolve(from, value)
  }
  const isPackage = !isAbsolute(value) && !/^[a-z][a-z\d+.-]*:/i.test(value)
  if (!isPackage || from === to) return value
  try {
    return resolvePackage(from, value, isImported, conditions)
  } catch {
    // The package was not found. Node.js will report that when the kid starts.
    return value
  }
}

/**
 * Resolves a package as `import` or `require` would in `from`. This process's resolver would answer
 * from its cache, so this runs another Node.js. That takes 50 ms, once per generation, and only if
 * kids start in a different directory than the parent. Throws if the package is not found.
 */
function resolvePackage(
  from: string,
  name: string,
  isImported: boolean,
  conditions: readonly NodeFlag[],
): string {
  const [type, resolver] = isImported ? ['module', 'import.meta'] : ['commonjs', 'require']
  const script = `process.stdout.write(${resolver}.resolve(process.argv[1]))`
  const flags = conditions.flatMap(({ originalArgs }) => originalArgs)
  const { NODE_OPTIONS: _, ...env } = process.env
  return execFileSync(
    nodeExecutable(),
    [...flags, `--input-type=${type}`, '--eval', script, '--', name],
    { cwd: from, env, encoding: 'utf8', stdio: ['ignore', 'pipe', 'ignore'], timeout: 5_000 },
  )
}

/** The file that a flag preloads, if its value is a path. */
function preloadedFile({ name, value = '' }: NodeFlag): string[] {
  if (!requireFlags.has(name) && !importFlags.has(name)) return []
  if (isAbsolute(value)) return [value]
  return importFlags.has(name) && value.startsWith('file:') ? [fileURLToPath(value)] : []
}
